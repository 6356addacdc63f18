package upgrade

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/ranking"
	"github.com/redispatterns/redispatterns/ratelimit"
)

func TestOneServer(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		if !s.IsReal() {
			redistest.Slow(t)
		}
		testCases(t, newDatabase(t, s))
	})
}

func TestKilled(t *testing.T) {
	t.Parallel()
	for _, name := range slices.Sorted(maps.Keys(conversions)) {
		t.Run(name, func(t *testing.T) {
			if name != "earliest first" && name != "bucket" {
				redistest.Slow(t)
			}
			testKilled(t, newDatabase(t, redistest.Real(t)), name)
		})
	}
}

func TestCluster(t *testing.T) {
	t.Parallel()
	redistest.Slow(t)
	d := newCluster(t)
	testCases(t, d)
	testKilled(t, d, "shards", "bucket, odd braces", "rules", "earliest first")
}

func testCases(t *testing.T, d database) {
	planOnly := testOptions()
	planOnly.Apply = false
	for name, c := range conversions {
		t.Run("converts "+name, func(t *testing.T) {
			after, before := d.load(t, c.after), d.load(t, c.before)
			plan := d.run(t, planOnly)
			require.NotEmpty(t, plan)
			require.Equal(t, before, d.dump(t), "a plan changes nothing")
			require.Equal(t, plan, d.run(t, testOptions()))
			require.Equal(t, after, d.dump(t))
			require.Empty(t, d.run(t, testOptions()), "the second run")
			require.Equal(t, after, d.dump(t))
		})
	}
	for name, c := range ambiguities {
		t.Run("leaves "+name, func(t *testing.T) {
			before := d.load(t, c.content)
			outcomes := d.run(t, testOptions())
			require.Equal(t, before, d.dump(t))
			require.NotEmpty(t, outcomes)
			require.True(t, outcomes[0].Ambiguous)
			require.Equal(t, c.key, outcomes[0].Key)
			require.Contains(t, outcomes[0].Detail, c.reason)
			require.Equal(t, outcomes, d.run(t, planOnly))
		})
	}
	t.Run("ignores other keys", func(t *testing.T) {
		before := d.load(t, bystanders)
		require.Empty(t, d.run(t, testOptions()))
		require.Equal(t, before, d.dump(t))
	})
}

// testKilled ends a run after each of its commands. The next run must reach the same data.
func testKilled(t *testing.T, d database, names ...string) {
	for _, name := range names {
		c := conversions[name]
		t.Run("resumes "+name, func(t *testing.T) {
			want := d.load(t, c.after)
			for allowed := 1; ; allowed++ {
				d.load(t, c.before)
				sent := 0
				d.spy.set(func(redis.Cmder) error {
					if sent++; sent > allowed {
						return errKilled
					}
					return nil
				})
				_, err := Run(t.Context(), d.client, testOptions())
				d.spy.set(nil)
				if sent <= allowed {
					require.NoError(t, err)
					require.Greater(t, allowed, 5, "the spy sees the commands")
					return
				}
				require.ErrorIs(t, err, errKilled)
				for _, outcome := range d.run(t, testOptions()) {
					require.False(t, outcome.Ambiguous, "killed after %d commands: %v", allowed, outcome)
				}
				require.Equal(t, want, d.dump(t), "killed after %d commands", allowed)
			}
		})
	}
}

// interleave calls disturb before each command of a run in turn, and then check.
func interleave(t *testing.T, d database, content data, disturb, check func()) {
	for at, sent := 1, 1; at <= sent; at++ {
		d.load(t, content)
		sent = 0
		d.spy.set(func(redis.Cmder) error {
			if sent++; sent == at {
				disturb()
			}
			return nil
		})
		d.run(t, testOptions())
		d.spy.set(nil)
		if at <= sent {
			check()
		}
	}
}

func TestDisturbed(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, redistest.Real(t))
	for name, c := range map[string]struct{ before, meanwhile, after data }{
		"a late score":       {packedGame, "zadd ranking:game 1747 late", unpackedGame + "\n zadd ranking:game 1 late"},
		"the copy is gone":   {packedGame, "del ranking:~upgrade:{ranking:game}", unpackedGame},
		"its hash is gone":   {packedGame, "del ranking:~upgradenumbers:{ranking:game}", unpackedGame},
		"a logout":           {conversions["session"].before, "del session:ABCDEFGHIJKLMNOPQRST", ""},
		"the fence expires":  {conversions["fence"].before, "del {lock:x}~f", ""},
		"the readers expire": {conversions["readers"].before, "del lock:x", ""},
	} {
		t.Run(name, func(t *testing.T) {
			if name != "a late score" {
				redistest.Slow(t)
			}
			want := d.load(t, c.after)
			interleave(t, d, c.before, func() { d.write(t, c.meanwhile) }, func() { require.Equal(t, want, d.dump(t)) })
		})
	}
	t.Run("a second run", func(t *testing.T) {
		redistest.Slow(t)
		for _, name := range []string{"earliest first", "shards", "rules"} {
			want := d.load(t, conversions[name].after)
			interleave(t, d, conversions[name].before, func() { database{client: d.admin}.run(t, testOptions()) }, func() {
				require.Subset(t, d.dump(t), want) // the loser's copy may remain until it expires
			})
		}
	})
	for _, key := range []string{"ratelimit:api:u~b", "ratelimit:api:u"} {
		t.Run("a write to "+key, func(t *testing.T) {
			interleave(t, d, conversions["bucket"].before, func() { d.write(t, data("set "+key+" 1900000000000000 @")) }, func() {
				require.Contains(t, fmt.Sprint(d.dump(t)), "1900000000000000")
			})
		})
	}
}

func TestLargeBoard(t *testing.T) {
	t.Parallel()
	redistest.Slow(t)
	const members, bits = 5000, 13 // a tie of more than 64² members carries twice
	for name, order := range map[string]ranking.Order{"game": ranking.HighestFirst, "laps": ranking.LowestFirst} {
		d, ctx := newDatabase(t, redistest.Real(t)), t.Context()
		var rows []redis.Z
		var want []ranking.Entry
		for tick, id := range rand.New(rand.NewPCG(1, 2)).Perm(members) {
			want = append(want, ranking.Entry{Rank: tick + 1, Member: fmt.Sprint(id), Score: -1 << 39})
			if order == ranking.HighestFirst {
				tick = 1<<bits - 1 - tick
			}
			rows = append(rows, redis.Z{Member: id, Score: -1<<(39+bits) + float64(tick)})
		}
		require.NoError(t, d.admin.ZAdd(ctx, "ranking:"+name, rows...).Err())
		d.write(t, data(fmt.Sprintf("set {ranking:%s}~e 0:%d:1:%d", name, members, bits)))

		opts, longest := testOptions(), 0
		var progress []string
		opts.chunk, opts.Progress = 0, func(line string) { progress = append(progress, line) }
		d.spy.set(func(cmd redis.Cmder) error { longest = max(longest, len(cmd.Args())); return nil })
		d.run(t, opts)
		require.Less(t, longest, 4*defaultChunk)
		require.Contains(t, progress, `"ranking:`+name+`": converted 2000 of 5000 members`)

		board := redistest.Must[*ranking.Leaderboard](t)(ranking.New(d.admin, name, &ranking.Options{Order: order, Ties: ranking.EarliestFirst}))
		require.True(t, slices.Equal(want, redistest.Must[[]ranking.Entry](t)(board.Top(ctx, members))))
		require.Equal(t, 4500, redistest.Must[ranking.Standing](t)(board.Get(ctx, want[4499].Member)).Rank)
		require.Equal(t, members+1, redistest.Must[ranking.Update](t)(board.Set(ctx, "new", -1<<39)).Rank)
	}
}

// The library accepts names that end like the keys of format 1.
func TestLibraryDataIsUntouched(t *testing.T) {
	t.Parallel()
	redistest.Slow(t)
	d, ctx := newDatabase(t, redistest.Real(t)), t.Context()
	limit, opts := ratelimit.Limit{Events: 7, Per: 24000 * time.Hour}, &ratelimit.Options{Timeout: redistest.Patience}
	must := redistest.Must[*ratelimit.Limiter](t)
	limiters := []*ratelimit.Limiter{
		must(ratelimit.NewFixedWindow(d.admin, "fixed", limit, opts)),
		must(ratelimit.NewSlidingWindow(d.admin, "window", limit, opts)),
		must(ratelimit.NewSlidingCounter(d.admin, "counter", limit, opts)),
		must(ratelimit.NewTokenBucket(d.admin, "bucket", limit, opts)),
		must(ratelimit.NewTokenBucket(d.admin, "even", ratelimit.PerHour(1), opts)),
		must(ratelimit.NewRules(d.admin, "rules", []ratelimit.Rule{
			{Name: "counter", Limit: limit}, {Name: "bucket", Limit: limit, Algorithm: ratelimit.TokenBucket},
		}, opts)),
	}
	locker := redistest.Must[*lock.Locker](t)(lock.New(d.admin, &lock.Options{TTL: time.Hour, NoRenew: true}))
	defer locker.Close()
	for _, suffix := range []string{"", "~b", "~c", "~m", ":2026-12-25T06/6h", "~f", "~r", "~e", "~n", "~o0", "~d:2026-12-25"} {
		for _, name := range []string{"x" + suffix, "{t}x" + suffix} {
			for _, limiter := range limiters {
				redistest.Must[ratelimit.Result](t)(limiter.Allow(ctx, name))
			}
			redistest.Must[int64](t)(redistest.Must[*lock.Lease](t)(locker.Mutex(name).TryLock(ctx)).Fence(ctx))
			redistest.Must[*lock.Lease](t)(locker.RWMutex("rw" + name).TryRLock(ctx))
			for _, ties := range []ranking.Ties{ranking.ByName, ranking.Dense, ranking.EarliestFirst} {
				for _, prefix := range []string{"ranking:", "ranking:unlisted:"} {
					board, err := ranking.New(d.admin, fmt.Sprint(int(ties), name), &ranking.Options{Ties: ties, Prefix: prefix})
					require.NoError(t, err)
					require.NoError(t, board.SetMany(ctx, map[string]float64{"a": 1, "b": 1}))
				}
			}
		}
	}
	before := d.dump(t)
	// The Locker writes its label in the background.
	maps.DeleteFunc(before, func(key, _ string) bool { return strings.HasPrefix(key, "lock:~label:") })
	require.Empty(t, d.run(t, testOptions()))
	require.Subset(t, d.dump(t), before)
}

func TestUnmixed(t *testing.T) {
	t.Parallel()
	d, opts := newDatabase(t, redistest.Mini(t)), testOptions()
	want := d.load(t, "zadd ranking:laps 5 z 0 new")
	d.load(t, ambiguities["plain score, ascending"].content)
	opts.Unmixed = regexp.MustCompile("laps")
	d.run(t, opts)
	require.Equal(t, want, d.dump(t))

	opts.Unmixed = regexp.MustCompile(`^x:|^\{t\}g$`)
	for _, name := range []string{"buckets of a new limiter", "board or window"} {
		d.load(t, ambiguities[name].content)
		require.False(t, d.run(t, opts)[0].Ambiguous, name)
		require.NotContains(t, d.dump(t), ambiguities[name].key)
	}
}

// The buckets that the first run has converted are no reason to doubt the one that it left alone.
func TestResolvedBucket(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, redistest.Mini(t))
	want := d.load(t, "set ratelimit:a 1800000000000000 @\n set ratelimit:b 1800000000000000 @")
	d.load(t, "set ratelimit:a~b 1800000000000000 @\n set ratelimit:b~b 1800000000000000 @\n set ratelimit:b 1800000000000000 @")
	require.Contains(t, d.run(t, testOptions())[1].Detail, "exists")
	d.write(t, "del ratelimit:b")
	d.run(t, testOptions())
	require.Equal(t, want, d.dump(t))
}

func TestPrefixWithoutItsColon(t *testing.T) {
	t.Parallel()
	d := newDatabase(t, redistest.Mini(t))
	before := d.load(t, packedGame)
	require.Contains(t, d.run(t, Options{Boards: []string{"ranking"}, Apply: true})[0].Detail, `probably "ranking:"`)
	require.Equal(t, before, d.dump(t))
}
