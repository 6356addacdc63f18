package lock_test

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

// A node is one of several independent servers.
type node struct {
	*breakable
	mini *miniredis.Miniredis
}

// nodes runs fn in virtual time with n independent servers. The function mutexes returns the
// mutexes x of a new process.
func nodes(t *testing.T, n int, fn func(t *testing.T, nodes []*node, mutexes func() []*lock.Mutex)) {
	t.Helper()
	redistest.Virtual(t, func(t *testing.T, _ *redistest.Server) {
		var all []*node
		var lockers []*lock.Locker
		for range n {
			mini := miniredis.NewMiniRedis()
			mini.ClockTTL(true)
			defer mini.Close()
			c := redis.NewClient(&redis.Options{
				Addr: "127.0.0.1:6379", PoolSize: 100,
				Dialer: func(context.Context, string, string) (net.Conn, error) { return mini.Dial() },
			})
			defer c.Close()
			all = append(all, &node{breakable: &breakable{Client: c}, mini: mini})
		}
		defer redistest.Sleep(time.Minute) // for what a lease has left to the background
		defer func() {
			for _, l := range lockers {
				_ = l.Close()
			}
		}()
		fn(t, all, func() (mutexes []*lock.Mutex) {
			for _, node := range all {
				l, err := lock.New(node.breakable, nil)
				require.NoError(t, err)
				lockers = append(lockers, l)
				mutexes = append(mutexes, l.Mutex("x"))
			}
			return mutexes
		})
	})
}

// holding returns how many servers have the lock.
func holding(nodes []*node) (n int) {
	for _, node := range nodes {
		if node.mini.Exists("lock:x") {
			n++
		}
	}
	return n
}

func TestMajority(t *testing.T) {
	t.Parallel()
	nodes(t, 5, func(t *testing.T, nodes []*node, mutexes func() []*lock.Mutex) {
		acquire, other := lock.Majority(mutexes()...), lock.Majority(mutexes()...)
		lease := must(t)(acquire(ctx))
		require.Equal(t, "x", lease.Name())
		redistest.Sleep(time.Millisecond)
		require.Equal(t, 5, holding(nodes))
		requireNotAcquired(t, lock.Within(0, other))
		require.NoError(t, lease.Extend(ctx, 12*time.Second))
		require.Greater(t, time.Until(lease.Deadline()), 11*time.Second)
		got := make(chan *lock.Lease)
		go func() { got <- must(t)(other(ctx)) }()
		redistest.Sleep(15 * time.Second)
		require.True(t, lease.Held())
		require.NoError(t, lease.Release(ctx))
		require.NoError(t, (<-got).Release(ctx))
		redistest.Sleep(time.Second)
		require.Zero(t, holding(nodes))
	})
}

func TestMajorityWhileServersFail(t *testing.T) {
	t.Parallel()
	for kind, fault := range map[string]*func(context.Context) error{"down": &down, "silent": &silent} {
		nodes(t, 5, func(t *testing.T, nodes []*node, mutexes func() []*lock.Mutex) {
			acquire := lock.Majority(mutexes()...)
			nodes[0].fault.Store(fault)
			nodes[1].fault.Store(fault)
			began := time.Now()
			lease := must(t)(acquire(ctx))
			require.NoError(t, lease.Extend(ctx, time.Minute))
			require.Zero(t, time.Since(began), "%s: Majority does not wait for them", kind)
			redistest.Sleep(5 * time.Minute)
			require.True(t, lease.Held())
			began = time.Now()
			require.NoError(t, lease.Release(ctx))
			require.Zero(t, time.Since(began), kind)

			nodes[2].fault.Store(fault)
			_, err := acquire(ctx)
			require.Error(t, err)
			require.NotErrorIs(t, err, lock.ErrNotAcquired, "nobody knows if it is held")
			require.NotErrorIs(t, err, context.DeadlineExceeded, "the context of the caller has not ended")
			redistest.OneLine(t, err)
			require.Equal(t, 1, strings.Count(err.Error(), `acquire "x"`), err.Error())
			if kind == "down" {
				require.ErrorIs(t, err, syscall.ECONNREFUSED)
			} else {
				require.ErrorContains(t, err, "no reply from Redis within 1s")
				soon := short(t, 100*time.Millisecond)
				_, err = acquire(soon)
				require.ErrorIs(t, err, context.DeadlineExceeded)
				require.NotErrorIs(t, err, lock.ErrNotAcquired)
			}
			for _, node := range nodes {
				node.fault.Store(nil)
			}
			redistest.Sleep(time.Minute)
			require.Zero(t, holding(nodes))
		})
	}
}

// A server that has lost its data gets the lock back while the others confirm it.
func TestMajorityRegainsServer(t *testing.T) {
	t.Parallel()
	nodes(t, 3, func(t *testing.T, nodes []*node, mutexes func() []*lock.Mutex) {
		lease, thief := must(t)(lock.Majority(mutexes()...)(ctx)), lock.Within(0, lock.Majority(mutexes()...))
		held := lease.Context(ctx)
		for i := range nodes {
			redistest.Sleep(time.Second)
			nodes[i].mini.FlushAll()
			for range 20 {
				requireNotAcquired(t, thief)
				redistest.Sleep(500 * time.Millisecond)
			}
			require.NoError(t, held.Err())
			require.Equal(t, 3, holding(nodes))
		}
		for _, node := range nodes[:2] {
			require.NoError(t, node.mini.Set("lock:x", "another"))
		}
		<-held.Done()
		require.ErrorIs(t, context.Cause(held), lock.ErrLost)
		require.ErrorIs(t, lease.Release(ctx), lock.ErrLost)
		redistest.Sleep(time.Second)
		require.Equal(t, 2, holding(nodes))
	})
}

// The result depends on how many servers reply, not on the order of the replies.
func TestSplitVote(t *testing.T) {
	t.Parallel()
	for servers, notAcquired := range map[string]bool{ // n: another holds it, y: it is free, f: it fails
		"nyf": true, "nff": false, "nyyf": true, "nyff": false, "nyyff": true, "nyfff": false, "nnnff": true,
	} {
		for _, order := range []time.Duration{time.Millisecond, -time.Millisecond} {
			nodes(t, len(servers), func(t *testing.T, nodes []*node, mutexes func() []*lock.Mutex) {
				for i, node := range nodes {
					switch servers[i] {
					case 'n':
						require.NoError(t, node.mini.Set("lock:x", "another"))
					case 'f':
						fault := func(context.Context) error {
							time.Sleep(10*time.Millisecond + time.Duration(i)*order)
							return errors.New("unreachable")
						}
						node.fault.Store(&fault)
					}
				}
				_, err := lock.Within(0, lock.Majority(mutexes()...))(ctx)
				require.Equal(t, notAcquired, errors.Is(err, lock.ErrNotAcquired), "%s: %v", servers, err)
				for _, node := range nodes {
					node.fault.Store(nil)
				}
			})
		}
	}
}

// With one server of three down, callers need both others, and can block each other.
func TestContendedMajority(t *testing.T) {
	t.Parallel()
	nodes(t, 3, func(t *testing.T, nodes []*node, mutexes func() []*lock.Mutex) {
		nodes[2].fault.Store(&down)
		var inside atomic.Int32
		var all sync.WaitGroup
		for range 4 {
			acquire := lock.Majority(mutexes()...)
			all.Go(func() {
				for range 10 {
					lease := must(t)(acquire(ctx))
					if inside.Add(1) > 1 {
						t.Error("two holders")
					}
					time.Sleep(time.Millisecond)
					inside.Add(-1)
					_ = lease.Release(ctx)
				}
			})
		}
		all.Wait()
		nodes[2].fault.Store(nil)
	})
}

// The servers of a Majority restart one after the other, without their data.
func TestLimitOfMajority(t *testing.T) {
	t.Parallel()
	for _, opts := range []lock.Options{{MaxHold: time.Minute}, {TTL: time.Minute, NoRenew: true}} {
		nodes(t, 3, func(t *testing.T, nodes []*node, _ func() []*lock.Mutex) {
			var mutexes []*lock.Mutex
			for _, node := range nodes {
				l, err := lock.New(node.breakable, &opts)
				require.NoError(t, err)
				defer l.Close()
				mutexes = append(mutexes, l.Mutex("x"))
			}
			lease := must(t)(lock.Majority(mutexes...)(ctx))
			for _, node := range nodes[:2] {
				redistest.Sleep(15 * time.Second)
				node.mini.FlushAll()
			}
			redistest.Sleep(50 * time.Second)
			require.False(t, lease.Held(), "%+v", opts)
		})
	}
}

// A caller that holds one of two healthy servers must not wait for the third, because it blocks the others.
func TestSplitVoteWaitsOnlyForServersThatAnswer(t *testing.T) {
	t.Parallel()
	nodes(t, 3, func(t *testing.T, nodes []*node, mutexes func() []*lock.Mutex) {
		acquire := lock.Within(0, lock.Majority(mutexes()...))
		require.NoError(t, nodes[0].mini.Set("lock:x", "another"))
		nodes[2].fault.Store(&silent)
		for _, want := range []time.Duration{time.Second, 0, 0} {
			began := time.Now()
			requireNotAcquired(t, acquire)
			require.Equal(t, want, time.Since(began))
			redistest.Sleep(100 * time.Millisecond)
		}
		nodes[2].fault.Store(nil)
	})
}

func TestDistantServerVotesAfterARefusal(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		n := s.Network(t)
		n.SetLatency(150 * time.Millisecond)
		distant := newLocker(t, n.Client(t, redistest.ObeyContext), nil)
		require.NoError(t, s.Client(t).Set(ctx, "lock:refuses", "another", 0).Err())
		majority := lock.Majority(locks.Mutex("refuses"), locks.Mutex("near"), distant.Mutex("far"))
		acquire := lock.Within(0, majority)
		for range 3 {
			require.NoError(t, must(t)(acquire(ctx)).Release(ctx))
		}

		n.Begin(redistest.Stall)
		requireNotAcquired(t, acquire)
		n.End()
		redistest.Sleep(5 * time.Second)
		require.NoError(t, must(t)(lock.Within(3*time.Second, majority)(ctx)).Release(ctx), "it votes again after an outage")
	})
}

func TestFailedVoteNamesItsServer(t *testing.T) {
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		log := redistest.CaptureLog(t)
		refusing := redis.NewClient(&redis.Options{Addr: "127.0.0.1:7002", Password: "hunter2", Dialer: s.Client(t).Options().Dialer})
		defer refusing.Close()
		refusing.AddHook(redistest.Around(func([]redis.Cmder, func() error) error { return broken(ctx) }))
		wrapped := &breakable{Client: s.Client(t)}
		wrapped.fault.Store(&silent)
		_, err := lock.Majority(
			newLocker(t, s.Client(t), &lock.Options{Prefix: "c:"}).Mutex("x"),
			newLocker(t, refusing, &lock.Options{Prefix: "b:"}).Mutex("x"),
			newLocker(t, wrapped, &lock.Options{Prefix: "a:"}).Mutex("x"),
		)(ctx)
		for _, want := range []string{"server 2 (127.0.0.1:7002): ERR out of order", "server 3: no reply from Redis within 1s"} {
			require.ErrorContains(t, err, want)
			require.Equal(t, 1, logged(log, want), log.Lines())
		}
		require.NotContains(t, err.Error(), "hunter2")
		redistest.Sleep(time.Minute)
	})
}
