package memredis_test

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/memredis"
	"github.com/redispatterns/redispatterns/ranking"
	"github.com/redispatterns/redispatterns/ratelimit"
	"github.com/redispatterns/redispatterns/session"
)

type user struct {
	Name string `redis:"name"`
}

func TestNewIsEmptyAndSeparate(t *testing.T) {
	a, b := memredis.New(), memredis.New()
	defer a.Close()
	defer b.Close()
	require.NoError(t, a.Set(t.Context(), "k", "v", 0).Err())
	require.Equal(t, []string{"k"}, a.Keys(t.Context(), "*").Val())
	require.ErrorIs(t, b.Get(t.Context(), "k").Err(), redis.Nil)
}

func TestNewOpensNoSocket(t *testing.T) {
	files, _ := filepath.Glob("/proc/self/fd/*")
	if len(files) == 0 {
		t.Skip("needs /proc")
	}
	sockets := func() (found []string) {
		files, _ := filepath.Glob("/proc/self/fd/*")
		for _, file := range files {
			if target, _ := os.Readlink(file); strings.HasPrefix(target, "socket:") {
				found = append(found, target)
			}
		}
		return found
	}
	before := sockets()
	rdb := memredis.New()
	defer rdb.Close()
	require.NoError(t, rdb.Ping(t.Context()).Err())
	require.Subset(t, before, sockets())
}

func TestLongPipeline(t *testing.T) {
	inBubble(t, func(t *testing.T, rdb *memredis.Client) {
		value := strings.Repeat("x", 1000)
		replies, err := rdb.Pipelined(t.Context(), func(p redis.Pipeliner) error {
			for i := range 500 {
				p.Echo(t.Context(), value+strconv.Itoa(i))
			}
			return nil
		})
		require.NoError(t, err)
		for i, reply := range replies {
			require.Equal(t, value+strconv.Itoa(i), reply.(*redis.StringCmd).Val())
		}
	})
}

func TestHundredsOfCallers(t *testing.T) {
	for _, batch := range []bool{false, true} {
		inBubble(t, func(t *testing.T, rdb *memredis.Client) {
			if batch {
				require.NoError(t, redispatterns.Batch(rdb))
			}
			limiter, err := ratelimit.NewFixedWindow(rdb, "api", ratelimit.PerHour(50), nil)
			require.NoError(t, err)
			var allowed atomic.Int32
			var callers sync.WaitGroup
			for range 200 {
				callers.Go(func() {
					result, err := limiter.Allow(t.Context(), "alice")
					if assert.NoError(t, err) && result.Allowed {
						allowed.Add(1)
					}
				})
			}
			callers.Wait()
			require.EqualValues(t, 50, allowed.Load())
		})
	}
}

func TestSessionsTimeOut(t *testing.T) {
	inBubble(t, func(t *testing.T, rdb *memredis.Client) {
		store, err := session.New[user](rdb, &session.Options{UserField: "name", IdleTimeout: time.Hour})
		require.NoError(t, err)
		_, err = store.Start(t.Context(), user{"alice"})
		require.NoError(t, err)
		for _, want := range []int{1, 0} {
			time.Sleep(59 * time.Minute)
			sessions, err := store.List(t.Context(), "alice")
			require.NoError(t, err)
			require.Len(t, sessions, want)
		}
	})
}

func TestLeaderboard(t *testing.T) {
	inBubble(t, func(t *testing.T, rdb *memredis.Client) {
		board, err := ranking.New(rdb, "game", &ranking.Options{Ties: ranking.EarliestFirst})
		require.NoError(t, err)
		for i, member := range []string{"bob", "alice", "carol"} {
			update, err := board.Increment(t.Context(), member, 10)
			require.NoError(t, err)
			require.EqualValues(t, i+1, update.Rank)
			time.Sleep(time.Hour)
		}
	})
}

func TestLockIsHandedOver(t *testing.T) {
	inBubble(t, func(t *testing.T, rdb *memredis.Client) {
		began := time.Now()
		var processes sync.WaitGroup
		for range 3 {
			locks, err := lock.New(rdb, nil)
			require.NoError(t, err)
			defer locks.Close()
			processes.Go(func() {
				assert.NoError(t, lock.Do(t.Context(), locks.Mutex("report").Lock, func(context.Context, *lock.Lease) error {
					time.Sleep(1234 * time.Millisecond)
					return nil
				}))
			})
		}
		processes.Wait()
		require.Equal(t, 3*1234*time.Millisecond, time.Since(began), "one at a time, and no waiter had to poll")
	})
}

func TestSetDown(t *testing.T) {
	inBubble(t, func(t *testing.T, rdb *memredis.Client) {
		ctx := t.Context()
		require.NoError(t, rdb.Set(ctx, "k", "1", time.Hour).Err())
		var callers sync.WaitGroup
		for range 20 { // leaves idle connections in the pool
			callers.Go(func() { assert.ErrorIs(t, rdb.BLPop(ctx, time.Second, "empty").Err(), redis.Nil) })
		}
		callers.Wait()

		rdb.SetDown(true)
		rdb.SetDown(true)
		began := time.Now()
		for range rdb.Options().PoolSize + 1 { // after that many failed dials, go-redis would stop dialing
			if err := rdb.Incr(ctx, "k").Err(); err == nil {
				t.Fatal("a command succeeded")
			}
		}
		_, err := rdb.Pipelined(ctx, func(p redis.Pipeliner) error { return p.Incr(ctx, "k").Err() })
		require.ErrorIs(t, err, syscall.ECONNREFUSED)
		require.Zero(t, time.Since(began))
		time.Sleep(time.Minute)

		rdb.SetDown(false)
		require.Equal(t, "1", rdb.Get(ctx, "k").Val())
		require.Equal(t, 59*time.Minute-time.Second, rdb.PTTL(ctx, "k").Val())
		for range 40 { // needs every idle connection, and new ones
			callers.Go(func() { assert.ErrorIs(t, rdb.BLPop(ctx, time.Second, "empty").Err(), redis.Nil) })
		}
		callers.Wait()
	})
}

func TestSetDownBreaksConnectionsThatWait(t *testing.T) {
	inBubble(t, func(t *testing.T, rdb *memredis.Client) {
		ctx := t.Context()
		subscription := rdb.Subscribe(ctx, "news")
		defer subscription.Close()
		failures := make(chan error, 2)
		go func() { failures <- rdb.BLPop(ctx, 0, "jobs").Err() }()
		go func() {
			_, err := subscription.ReceiveMessage(ctx)
			failures <- err
		}()
		synctest.Wait()

		rdb.SetDown(true)
		require.Error(t, <-failures)
		require.Error(t, <-failures)
		_, err := subscription.Receive(ctx)
		require.ErrorIs(t, err, syscall.ECONNREFUSED)

		rdb.SetDown(false)
		synctest.Wait()
		require.NoError(t, rdb.LPush(ctx, "jobs", "job").Err())
		_, err = subscription.Receive(ctx) // the confirmation of the new subscription
		require.NoError(t, err)
		require.EqualValues(t, 1, rdb.Publish(ctx, "news", "back").Val())
		require.Equal(t, "job", rdb.LPop(ctx, "jobs").Val(), "the broken BLPOP takes nothing")
	})
}

func TestSetDownIsAnOutageForThePackages(t *testing.T) {
	inBubble(t, func(t *testing.T, rdb *memredis.Client) {
		ctx := t.Context()
		limiter, err := ratelimit.NewTokenBucket(rdb, "api", ratelimit.PerHour(10), nil)
		require.NoError(t, err)
		locks, err := lock.New(rdb, nil)
		require.NoError(t, err)
		defer locks.Close()
		store, err := session.New[user](rdb, nil)
		require.NoError(t, err)
		board, err := ranking.New(rdb, "game", nil)
		require.NoError(t, err)
		use := func() (errs [4]error) {
			_, errs[0] = limiter.Allow(ctx, "alice")
			errs[1] = lock.Do(ctx, locks.Mutex("report").TryLock, func(context.Context, *lock.Lease) error { return nil })
			_, errs[2] = store.Start(ctx, user{"alice"})
			_, errs[3] = board.Increment(ctx, "alice", 1)
			return errs
		}
		require.Zero(t, use())

		rdb.SetDown(true)
		errs := use()
		for _, err := range errs {
			require.ErrorIs(t, err, syscall.ECONNREFUSED)
		}
		require.ErrorIs(t, errs[0], ratelimit.ErrUnavailable)
		rdb.SetDown(false)
		require.Zero(t, use())

		rdb.SetDown(true)
		for range 10 { // in a real outage, these would open the limiter's circuit breaker
			use()
		}
		rdb.SetDown(false)
		require.Zero(t, use())

		rdb.SetDown(true)
		for range 10 { // synctest fails the test if a probe or a clean-up outlives Close
			use()
		}
	})
}

// A loop that relied on the pauses between retries would spin here, and time would stand still.
func TestWaitersOutliveSetDown(t *testing.T) {
	inBubble(t, func(t *testing.T, rdb *memredis.Client) {
		ctx := t.Context()
		limiter, err := ratelimit.NewTokenBucket(rdb, "api", ratelimit.PerSecond(1), nil)
		require.NoError(t, err)
		locks, err := lock.New(rdb, nil)
		require.NoError(t, err)
		defer locks.Close()
		lease, err := locks.Mutex("report").Lock(ctx)
		require.NoError(t, err)

		var waiters sync.WaitGroup
		for range 5 {
			waiters.Go(func() {
				_, err := limiter.Wait(ctx, "partner")
				assert.NoError(t, err)
			})
		}
		waiters.Go(func() {
			assert.NoError(t, lock.Do(ctx, locks.Mutex("report").Lock, func(context.Context, *lock.Lease) error { return nil }))
		})
		time.Sleep(500 * time.Millisecond)
		rdb.SetDown(true)
		time.Sleep(2 * time.Second)
		rdb.SetDown(false)
		require.NoError(t, lease.Release(ctx))
		waiters.Wait()
	})
}

func TestClose(t *testing.T) {
	before := goleak.IgnoreCurrent()
	rdb, ctx := memredis.New(), t.Context()
	require.NoError(t, rdb.Set(ctx, "k", "v", time.Hour).Err())
	_, err := rdb.Subscribe(ctx, "news").Receive(ctx)
	require.NoError(t, err)
	blocked := make(chan error)
	go func() { blocked <- rdb.BLPop(ctx, 0, "jobs").Err() }()
	redistest.Eventually(t, func() bool { return rdb.PoolStats().IdleConns == 0 }, "BLPOP has a connection")

	require.NoError(t, rdb.Close())
	require.Error(t, <-blocked)
	require.ErrorIs(t, rdb.Ping(ctx).Err(), redis.ErrClosed)
	require.ErrorIs(t, rdb.Close(), redis.ErrClosed)
	rdb.SetDown(true)
	redistest.Eventually(t, func() bool { return goleak.Find(before) == nil }, "no goroutine is left")
}

func TestCloseDuringAnOutageEndsBackgroundWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // fails if a goroutine is left
		rdb, ctx := memredis.New(), t.Context()
		rdb.AddHook(outageAtIncrBy{rdb})
		limiter, err := ratelimit.NewFixedWindow(rdb, "api", ratelimit.PerHour(10), nil)
		require.NoError(t, err)
		_, err = limiter.Allow(ctx, "alice")
		require.NoError(t, err)
		_, err = limiter.Allow(ctx, "alice")
		require.ErrorIs(t, err, ratelimit.ErrNoReply, "the limiter now tries to repair the counter's TTL")
		synctest.Wait()

		require.NoError(t, rdb.Close())
		require.ErrorIs(t, rdb.Ping(ctx).Err(), redis.ErrClosed, "whoever retries must learn that the client is closed")
	})
}

// outageAtIncrBy is a hook that begins an outage during INCRBY, and loses its reply.
type outageAtIncrBy struct{ rdb *memredis.Client }

func (outageAtIncrBy) DialHook(next redis.DialHook) redis.DialHook { return next }

func (outageAtIncrBy) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

func (h outageAtIncrBy) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		err := next(ctx, cmd)
		if cmd.Name() != "incrby" {
			return err
		}
		h.rdb.SetDown(true)
		return io.EOF
	}
}

// BenchmarkAllow alternates between the servers, so that load on the machine leaves the ratios intact.
func BenchmarkAllow(b *testing.B) {
	empty, full := memredis.New(), memredis.New()
	defer empty.Close()
	defer full.Close()
	_, err := full.Pipelined(b.Context(), func(p redis.Pipeliner) error {
		for i := range 20_000 {
			p.Set(b.Context(), strconv.Itoa(i), "v", time.Hour)
		}
		return nil
	})
	require.NoError(b, err)
	var limiters [3]*ratelimit.Limiter
	for i, rdb := range []redispatterns.Client{empty, full, redistest.Real(b).Client(b, redistest.ObeyContext)} {
		limiters[i], err = ratelimit.NewTokenBucket(rdb, "api", ratelimit.PerHour(1e6), &ratelimit.Options{Timeout: time.Minute})
		require.NoError(b, err)
	}
	var took [3]time.Duration
	for b.Loop() {
		for i, limiter := range limiters {
			began := time.Now()
			for range 100 {
				if _, err := limiter.Allow(b.Context(), "alice"); err != nil {
					b.Fatal(err)
				}
			}
			took[i] += time.Since(began)
		}
	}
	b.ReportMetric(float64(took[0].Microseconds())/float64(100*b.N), "µs/call")
	b.ReportMetric(float64(took[1])/float64(took[0]), "20000keys/empty")
	b.ReportMetric(float64(took[0])/float64(took[2]), "memredis/redis")
}
