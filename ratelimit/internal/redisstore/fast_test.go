package redisstore

import (
	"context"
	"io/fs"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/internal/script"
	"github.com/redispatterns/redispatterns/ratelimit/internal/meter"
	"github.com/redispatterns/redispatterns/ratelimit/internal/quota"
)

// twins are one algorithm twice, on keys of their own: with its fast path, and without.
type twins struct {
	t             *testing.T
	rdb           *redis.Client
	fast, general Algorithm
}

// newTwins returns twins that run the script with the given name. The fast one counts in the key
// "missed" how often its fast path falls through.
func newTwins(t *testing.T, s *redistest.Server, name string, build func(*Store) Algorithm) twins {
	twin := func(prefix string, editFastPath func(string) string) Algorithm {
		rdb := s.Client(t)
		sha, err := rdb.ScriptLoad(t.Context(), editedSource(t, name, editFastPath)).Result()
		require.NoError(t, err)
		rdb.AddHook(redistest.Around(func(cmds []redis.Cmder, send func() error) error {
			if cmds[0].Name() == "evalsha" {
				cmds[0].Args()[1] = sha
			}
			return send()
		}))
		store, err := New(rdb, name, prefix, time.Minute)
		require.NoError(t, err)
		return build(store)
	}
	return twins{
		t: t, rdb: s.Client(t),
		fast:    twin("fast:", func(code string) string { return code + "redis.call('INCR', 'missed')\n" }),
		general: twin("general:", func(string) string { return "" }),
	}
}

// editedSource returns a script whose files from lua/fast have been edited.
func editedSource(t *testing.T, name string, edit func(string) string) string {
	files := fstest.MapFS{}
	require.NoError(t, fs.WalkDir(luaFiles, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		code, err := luaFiles.ReadFile(path)
		if strings.HasPrefix(path, "lua/fast/") {
			code = []byte(edit(string(code)))
		}
		files[path] = &fstest.MapFile{Data: code}
		return err
	}))
	source := script.Source(files, name)
	require.NotEqual(t, script.Source(luaFiles, name), source, "%s has no fast path", name)
	return source
}

// decide requires that both twins decide and store alike. It reports whether the fast path has decided.
func (tw twins) decide(req meter.Request) (d meter.Decision, wasFast bool) {
	tw.t.Helper()
	ctx := tw.t.Context()
	require.NoError(tw.t, tw.rdb.Del(ctx, "missed").Err())
	want, err := tw.general.Decide(ctx, req)
	require.NoError(tw.t, err)
	got, err := tw.fast.Decide(ctx, req)
	require.NoError(tw.t, err)
	require.Equal(tw.t, want, got, "%+v", req)
	tw.requireSameState(req)
	return got, tw.rdb.Exists(ctx, "missed").Val() == 0
}

func (tw twins) correct(c meter.Correction) {
	tw.t.Helper()
	require.NoError(tw.t, tw.general.Correct(tw.t.Context(), c))
	require.NoError(tw.t, tw.fast.Correct(tw.t.Context(), c))
	tw.requireSameState(c)
}

// requireSameState compares all keys. Their TTLs may differ by the rounding to milliseconds.
func (tw twins) requireSameState(after any) {
	tw.t.Helper()
	want, wantTTLs := stateOf(tw.t.Context(), tw.rdb, "general:")
	got, gotTTLs := stateOf(tw.t.Context(), tw.rdb, "fast:")
	require.Equal(tw.t, want, got, "after %+v", after)
	require.InDeltaMapValues(tw.t, wantTTLs, gotTTLs, 1, "after %+v", after)
}

// stateOf returns the values of the keys with a prefix, and their TTLs in milliseconds.
func stateOf(ctx context.Context, rdb *redis.Client, prefix string) (values map[string]any, ttls map[string]int64) {
	values, ttls = map[string]any{}, map[string]int64{}
	for _, key := range rdb.Keys(ctx, prefix+"*").Val() {
		name := strings.ReplaceAll(key, prefix, "")
		values[name], ttls[name] = rdb.HGetAll(ctx, key).Val(), rdb.PTTL(ctx, key).Val().Milliseconds()
		if text, err := rdb.Get(ctx, key).Result(); err == nil {
			values[name] = text
		}
	}
	return values, ttls
}

// step lets a random time pass, and makes a random request. It sometimes corrects the cost afterwards.
func (tw twins) step(random *rand.Rand, limits []quota.Limit) (d meter.Decision, wasFast bool) {
	pause := []time.Duration{0, 200 * time.Millisecond, 200 * time.Millisecond, 3 * time.Second}[random.IntN(4)]
	time.Sleep(time.Duration(random.ExpFloat64() * float64(pause)).Truncate(time.Microsecond))
	req := meter.Request{Key: "u", Limits: limits, N: 1 + random.IntN(4)}
	switch random.IntN(10) {
	case 0:
		req = req.AsPeek()
	case 1:
		req.Purpose, req.MaxWait = meter.Waiting, time.Duration(random.IntN(3))*time.Second
	}
	if req.Purpose != meter.Allowing && random.IntN(2) == 0 {
		req.NotBefore = time.Now().Add(time.Duration(random.IntN(3)-1) * time.Second).UnixMicro()
	}
	d, wasFast = tw.decide(req)
	if d.Counted && random.IntN(8) == 0 {
		tw.correct(meter.Correction{Key: req.Key, Limits: limits, Record: d.Record, Cost: req.N, To: random.IntN(3) * random.IntN(8)})
	}
	return d, wasFast
}

func TestFastPathsAgreeWithTheGeneralScripts(t *testing.T) {
	t.Parallel()
	bucket := func(random *rand.Rand) quota.Limit {
		return quota.Limit{Events: 4 + random.IntN(6), Per: time.Duration(2+random.IntN(5)/4) * time.Second, Burst: []int{0, 4, 12}[random.IntN(3)]}
	}
	window := func(random *rand.Rand) quota.Limit {
		return quota.Limit{Events: 4 + random.IntN(9), Per: time.Duration(2+random.IntN(5)/4) * time.Second}
	}
	day := func(*rand.Rand) quota.Limit { return quota.Calendar(100_000, quota.Daily, nil) }
	rules := []meter.Rule{
		{Name: "bucket", Algorithm: meter.TokenBucket}, {Name: "sliding"}, {Name: "fixed", Algorithm: meter.FixedWindow}, {Name: "day"},
	}
	type pick = func(*rand.Rand) quota.Limit
	for name, tt := range map[string]struct {
		build func(*Store) Algorithm
		picks []pick // There is one for each rule.
	}{
		"tokenbucket":    {NewTokenBucket, []pick{bucket}},
		"slidingcounter": {NewSlidingCounter, []pick{window}},
		"rules":          {func(s *Store) Algorithm { return NewRules(s, rules) }, []pick{bucket, window, window, day}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
				tw, random := newTwins(t, s, name, tt.build), rand.New(rand.NewPCG(redistest.FirstSeed(), 0))
				type outcome struct{ counted, fast bool }
				outcomes, limits := map[outcome]int{}, make([]quota.Limit, len(tt.picks))
				for step := range 100 * int(redistest.Long().Seconds()) {
					if step%20 == 0 {
						for i, pick := range tt.picks {
							limits[i] = pick(random)
						}
					}
					if step%60 == 0 { // A sibling may outlive the main key.
						require.NoError(t, tw.rdb.Del(t.Context(), "fast:u", "general:u").Err())
					}
					d, wasFast := tw.step(random, limits)
					outcomes[outcome{d.Counted, wasFast}]++
				}
				require.Len(t, outcomes, 4, "both paths must have counted and denied: %v", outcomes)
			})
		})
	}
}

// Each of these requests costs Redis twice as much if it misses the fast path.
func TestOrdinaryRequestsTakeTheFastPath(t *testing.T) {
	t.Parallel()
	perMinute, withBurst := quota.Limit{Events: 7, Per: time.Minute}, quota.Limit{Events: 1, Per: time.Minute, Burst: 100}
	for name, tt := range map[string]struct {
		script string
		build  func(*Store) Algorithm
		limit  quota.Limit
		req    meter.Request
		pause  time.Duration
	}{
		"first call of a window":  {"slidingcounter", NewSlidingCounter, perMinute, meter.Request{}, time.Minute},
		"a debt of many periods":  {"tokenbucket", NewTokenBucket, withBurst, meter.Request{}, time.Second},
		"Wait that need not wait": {"tokenbucket", NewTokenBucket, perMinute, meter.Request{Purpose: meter.Waiting, MaxWait: time.Second}, time.Second},
		"Peek":                    {"tokenbucket", NewTokenBucket, perMinute, meter.Request{Purpose: meter.Peeking}, time.Second},
	} {
		t.Run(name, func(t *testing.T) {
			redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
				tw, req := newTwins(t, s, tt.script, tt.build), tt.req
				req.Key, req.Limits, req.N = "u", []quota.Limit{tt.limit}, 1
				tw.decide(meter.Request{Key: req.Key, Limits: req.Limits, N: 3})
				for range 3 {
					time.Sleep(tt.pause)
					d, wasFast := tw.decide(req)
					require.True(t, wasFast)
					require.Zero(t, d.Wait)
				}
			})
		})
	}
}
