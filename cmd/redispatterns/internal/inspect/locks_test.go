package inspect_test

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/cmd/redispatterns/internal/inspect"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

// onLockServers runs fn on miniredis, Redis and a Cluster. The prefix is unique, and has characters
// that are special in a pattern.
func onLockServers(t *testing.T, fn func(t *testing.T, c redis.UniversalClient, prefix string)) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) { fn(t, s.Client(t), redistest.ID()+"[*]:") })
	t.Run("cluster", func(t *testing.T) {
		redistest.Slow(t)
		fn(t, redistest.ThreeMasters(t).Client(t), redistest.ID()+"[*]:")
	})
}

func lockerWith(t *testing.T, c redis.UniversalClient, prefix string) *lock.Locker {
	t.Helper()
	l, err := lock.New(c, &lock.Options{Prefix: prefix, NoPrefix: prefix == "", TTL: time.Hour, Label: "web-3:4711"})
	require.NoError(t, err)
	t.Cleanup(func() { _ = l.Close() })
	return l
}

func TestLocksAreListed(t *testing.T) {
	onLockServers(t, func(t *testing.T, c redis.UniversalClient, prefix string) {
		ctx, must := t.Context(), redistest.Must[*lock.Lease](t)
		in, locks := &inspect.Inspector{Client: c}, lockerWith(t, c, prefix)
		none, err := in.Locks(ctx, prefix)
		require.NoError(t, err)
		require.Equal(t, []inspect.Lock{}, none.Locks)

		order := must(locks.Mutex("order:{1}").Lock(ctx))
		redistest.Must[int64](t)(order.Fence(ctx))
		go func() { _, _ = locks.Mutex("order:{1}").Lock(ctx) }()
		for range 2 {
			must(locks.RWMutex("catalog").RLock(ctx))
		}
		must(locks.Semaphore("geocoder", 5).Acquire(ctx))
		reports := locks.Once("report", time.Hour)
		_, _, err = reports.Result(ctx, "finished", func(context.Context) ([]byte, error) { return []byte("x"), nil })
		require.NoError(t, err)
		go func() {
			_, _ = reports.Do(ctx, "03:00", func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() })
		}()
		nested := must(lockerWith(t, c, prefix+"app:").Mutex("x").Lock(ctx)) // Its fence is no lock.
		redistest.Must[int64](t)(nested.Fence(ctx))
		require.NoError(t, nested.Release(ctx))

		var got []inspect.Lock
		redistest.Eventually(t, func() bool {
			got = redistest.Must[inspect.LockList](t)(in.Locks(ctx, prefix)).Locks
			return len(got) == 4 && got[2].Waiters == 1 && got[2].Label != "" && got[3].Label != ""
		}, "the waiter, the work and the label are there")
		require.NotContains(t, string(redistest.Must[[]byte](t)(json.Marshal(got))), order.Token()[:18])
		require.NotEmpty(t, got[3].Lease)
		got[3].Lease = ""
		for i := range got {
			require.InDelta(t, time.Hour.Milliseconds(), got[i].TTLMillis, float64(5*time.Minute.Milliseconds()))
			got[i].TTLMillis = 0
		}
		require.Equal(t, []inspect.Lock{
			{Kind: inspect.LockReaders, Name: "catalog", Holders: 2},
			{Kind: inspect.LockSemaphore, Name: "geocoder", Holders: 1},
			{Kind: inspect.LockMutex, Name: "order:{1}", Label: "web-3:4711", Lease: order.ID(), Holders: 1, Waiters: 1},
			{Kind: inspect.LockOnce, Name: "report", ID: "03:00", Label: "web-3:4711", Holders: 1},
		}, got)

		_, err = in.Locks(ctx, "")
		require.ErrorContains(t, err, "the prefix is empty")
	})
}

func TestLockIsReleased(t *testing.T) {
	onLockServers(t, func(t *testing.T, c redis.UniversalClient, unique string) {
		ctx, must, in := t.Context(), redistest.Must[*lock.Lease](t), &inspect.Inspector{Client: c}
		for prefix, name := range map[string]string{unique: "job", "": unique + "bare"} {
			locks := lockerWith(t, c, prefix)
			stuck, neighbor := must(locks.Mutex(name).Lock(ctx)), must(locks.Mutex(name+"0").Lock(ctx))
			for _, absent := range []string{name + "*", name[:len(name)-1]} {
				_, err := in.ReleaseLock(ctx, prefix, absent, true)
				require.ErrorIs(t, err, inspect.ErrNotFound)
			}
			for _, apply := range []bool{false, true} {
				require.NoError(t, stuck.Extend(ctx, time.Hour))
				held, err := in.ReleaseLock(ctx, prefix, name, apply)
				require.NoError(t, err)
				require.Equal(t, stuck.ID(), held.Lease)
			}
			redistest.Eventually(t, func() bool { return !stuck.Held() }, "the holder is told")
			_, err := in.Lock(ctx, prefix, name)
			require.ErrorIs(t, err, inspect.ErrNotFound)
			require.NoError(t, neighbor.Release(ctx))

			require.NoError(t, c.Set(ctx, prefix+name, "q83vEjRWeJCrze8SNFZ4kA==", time.Hour).Err()) // as redsync does
			_, err = in.ReleaseLock(ctx, prefix, name, true)
			require.NoError(t, err)
			require.Zero(t, c.Exists(ctx, prefix+name).Val())
		}
	})
}

func TestKeyThatIsNoLockIsRefused(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	ctx, in := t.Context(), &inspect.Inspector{Client: c}
	c.Set(ctx, "config", "0f8fad5b-d9cb-469f-a165-70867728950e", 0)
	c.Set(ctx, "cache", `{"price": 1}`, time.Hour)
	c.Set(ctx, "page", strings.Repeat("x", 5000), time.Hour)
	c.Set(ctx, "ratelimit:api:user42", "7", time.Hour)
	c.Set(ctx, "~fence:{job}", "1798203224192145", time.Hour)
	c.HSet(ctx, "session:abc", "user", "42")
	c.Expire(ctx, "session:abc", time.Hour)
	for key, reason := range map[string]string{
		"config": "no TTL", "cache": "not a holder's token", "page": "not a holder's token",
		"ratelimit:api:user42": "not a holder's token", "~fence:{job}": "begins with ~", "session:abc": "not a string",
	} {
		_, err := in.ReleaseLock(ctx, "", key, true)
		require.ErrorContains(t, err, reason)
		require.NotErrorIs(t, err, inspect.ErrNotFound)
		require.NotContains(t, fmt.Sprint(err), "0f8fad5b")
		require.EqualValues(t, 1, c.Exists(ctx, key).Val(), key)
	}
}

func TestLockOutageIsNotAbsence(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	s.Mini.SetError("ERR out of order")
	_, err := (&inspect.Inspector{Client: s.Client(t)}).Lock(t.Context(), "lock:", "job")
	require.ErrorContains(t, err, "out of order")
	require.NotErrorIs(t, err, inspect.ErrNotFound)
}
