package script_test

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/internal/script"
)

func TestMain(m *testing.M) { redistest.Main(m) }

var (
	four  = script.New("return {1, 2, 3, tonumber(ARGV[1])}")
	count = script.New("local n = redis.call('INCR', KEYS[1])", "redis.call('PEXPIRE', KEYS[1], 60000); return n")
)

func client(t testing.TB, c redispatterns.Client) *rediscall.Client {
	t.Helper()
	client, err := rediscall.NewClient(c, time.Minute)
	require.NoError(t, err)
	return client
}

func TestTypedReplies(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c, ctx := client(t, s.Client(t)), context.Background()
		keys := script.Keys{redistest.ID()}

		ints, err := four.Ints(ctx, c, 4, keys, 1<<53-1)
		require.NoError(t, err)
		require.Equal(t, []int64{1, 2, 3, 1<<53 - 1}, ints)

		_, err = four.Ints(ctx, c, 3, keys, 4)
		require.EqualError(t, err, "the script returned 4 values, not 3")
		ints, err = four.Ints(ctx, c, script.AnyLength, keys, 4)
		require.NoError(t, err)
		require.Len(t, ints, 4)

		texts, err := script.New("return {'a', 1, false, ARGV[1]}").Strings(ctx, c, 4, keys, "\x00\xff")
		require.NoError(t, err)
		require.Equal(t, []string{"a", "1", "", "\x00\xff"}, texts)

		n, err := script.New("return #KEYS + #ARGV").Int(ctx, c, keys, "x", "y")
		require.NoError(t, err)
		require.EqualValues(t, 3, n)

		value, err := script.New("return {1, 'a'}").Value(ctx, c, keys)
		require.NoError(t, err)
		require.Equal(t, []any{int64(1), "a"}, value)

		_, err = four.Int(ctx, c, keys, 1)
		require.Error(t, err, "a table is not an integer")
		_, err = script.New("return redis.error_reply('MINE x')").Int(ctx, c, keys)
		require.True(t, redis.HasErrorPrefix(err, "MINE"), "%v", err)
	})
}

func TestScriptFlush(t *testing.T) {
	t.Parallel()
	own, _ := redistest.Own(t) // a shared server has the scripts of other tests
	for name, s := range map[string]*redistest.Server{"miniredis": redistest.Mini(t), "redis": own} {
		t.Run(name, func(t *testing.T) {
			redisClient, ctx, key := s.Client(t), context.Background(), redistest.ID()
			c, n := client(t, redisClient), redistest.Count(redisClient)
			for i := range 3 {
				require.NoError(t, redisClient.ScriptFlush(ctx).Err())
				n.Reset()
				got, err := count.NoRetry().Int(ctx, c, script.Keys{key})
				require.NoError(t, err)
				require.EqualValues(t, i+1, got)
				require.Equal(t, []string{"evalsha", "eval"}, n.Commands())
			}
		})
	}
}

func TestNoWait(t *testing.T) {
	t.Parallel()
	// The script answers its first call as a moving slot does, and returns the number of calls.
	moving := script.New(`local calls = redis.call('INCR', KEYS[1])
		redis.call('PEXPIRE', KEYS[1], 60000)
		return calls == 1 and redis.error_reply('TRYAGAIN the slot is moving') or calls`)
	never := func(error) bool { return false }
	for name, tt := range map[string]struct {
		script  *script.Script
		keys    int
		refused bool
	}{
		"without the option": {moving, 2, false},
		"several keys":       {moving.NoWait(redis.IsTryAgainError), 2, true},
		"before NoRetry":     {moving.NoWait(redis.IsTryAgainError).NoRetry(), 2, true},
		"after NoRetry":      {moving.NoRetry().NoWait(redis.IsTryAgainError), 2, true},
		"one key":            {moving.NoWait(redis.IsTryAgainError), 1, false},
		"another error":      {moving.NoWait(never), 2, false},
	} {
		t.Run(name, func(t *testing.T) {
			c, ctx := client(t, redistest.Real(t).Client(t)), context.Background()
			keys := script.Keys{redistest.ID(), redistest.ID()}[:tt.keys]
			if tt.refused {
				_, err := tt.script.Int(ctx, c, keys)
				require.True(t, redis.IsTryAgainError(err), "%v", err)
				require.False(t, rediscall.MayHaveExecuted(err))
			}
			calls, err := tt.script.Int(ctx, c, keys)
			require.NoError(t, err)
			require.EqualValues(t, 2, calls)
		})
	}
}

func TestEveryClient(t *testing.T) {
	t.Parallel()
	ctx := context.Background()
	for name, redisClient := range redistest.Clients(t) {
		t.Run(name, func(t *testing.T) {
			c := client(t, redisClient)
			for range 30 { // over all masters
				key := script.Keys{redistest.ID()}
				n, err := count.Int(ctx, c, key)
				require.NoError(t, err)
				require.EqualValues(t, 1, n)
				n, err = count.NoRetry().Int(ctx, c, key)
				require.NoError(t, err)
				require.EqualValues(t, 2, n)
			}
		})
	}
}

func TestAllocations(t *testing.T) {
	if redistest.Race {
		t.Skip("allocations are not counted under the race detector")
	}
	obeys := func(o *redis.Options) { o.ContextTimeoutEnabled = true }
	c, key := client(t, redistest.Real(t).Client(t, obeys)), redistest.ID()
	keys, counting := script.Keys{key}, count.NoRetry()
	texts := script.New("return {'a', 'b'}")
	for name, tt := range map[string]struct {
		run    func(context.Context) error
		allocs float64
	}{
		"Ints":    {func(ctx context.Context) error { _, err := four.Ints(ctx, c, 4, keys, "4"); return err }, 22},
		"Strings": {func(ctx context.Context) error { _, err := texts.Strings(ctx, c, 2, keys); return err }, 24},
		"Int":     {func(ctx context.Context) error { _, err := count.Int(ctx, c, keys); return err }, 21},
		"NoRetry": {func(ctx context.Context) error { _, err := counting.Int(ctx, c, keys); return err }, 21},
	} {
		allocs := redistest.Allocs(t, func() error { return redistest.Fresh(tt.run) })
		t.Logf("%s: %v allocations", name, allocs)
		require.LessOrEqual(t, allocs, tt.allocs, name)
	}
}

// BenchmarkOverhead alternates between a Script and the same call by go-redis alone, so that both meet
// the same noise. The metric "ratio" is the speed of the Script relative to go-redis, by their medians.
func BenchmarkOverhead(b *testing.B) {
	const source = "return 1"
	ours, theirs, key := script.New(source), redis.NewScript(source), redistest.ID()
	for _, obeys := range []bool{true, false} {
		rdb := redistest.Real(b).Client(b, func(o *redis.Options) { o.ContextTimeoutEnabled = obeys })
		c := client(b, rdb)
		calls := [2]func(context.Context) error{
			func(ctx context.Context) error { return theirs.Run(ctx, rdb, []string{key}).Err() },
			func(ctx context.Context) error { _, err := ours.Int(ctx, c, script.Keys{key}); return err },
		}
		b.Run(fmt.Sprintf("ContextTimeoutEnabled=%v", obeys), func(b *testing.B) {
			var took [2][]time.Duration
			for b.Loop() {
				for i, call := range calls {
					began := time.Now()
					err := redistest.Fresh(call)
					took[i] = append(took[i], time.Since(began))
					require.NoError(b, err)
				}
			}
			slices.Sort(took[0])
			slices.Sort(took[1])
			b.ReportMetric(float64(took[0][b.N/2])/float64(took[1][b.N/2]), "ratio")
		})
	}
}
