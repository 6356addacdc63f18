package lock_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

func TestFirstComeFirstServed(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c, name := s.Client(t), redistest.ID()
		mustLock(t, newLocker(t, c, nil).Mutex(name))
		callers := []string{"mutex 1", "reader 2", "reader 3", "mutex 4", "permit 5", "permit 6", "mutex 7"}
		order := make(chan string, len(callers))
		var all sync.WaitGroup
		for i, caller := range callers {
			acquire := kinds(newLocker(t, c, nil), name)[caller[:len(caller)-2]]
			all.Go(func() {
				lease := must(t)(acquire(ctx))
				order <- caller
				_ = lease.Release(ctx)
			})
			redistest.Eventually(t, func() bool { return queued(c, name) == i+1 }, "%s waits", caller)
		}
		require.NoError(t, c.Del(ctx, key(name)).Err()) // as if the holder had crashed
		all.Wait()
		close(order)
		var got []string
		for caller := range order {
			got = append(got, caller)
		}
		slices.Sort(got[1:3])
		slices.Sort(got[4:6])
		require.Equal(t, callers, got)
		require.Zero(t, c.Exists(ctx, key(name), queueKey(name)).Val())
	})
}

// Callers of all kinds contend for one lock, and each tries again at once. A request takes up to a
// millisecond of virtual time, and a message none.
func TestContendedLock(t *testing.T) {
	t.Parallel()
	type caller func(l *lock.Locker) lock.AcquireFunc
	write := func(l *lock.Locker) lock.AcquireFunc { return l.Mutex("x").Lock }
	read := func(l *lock.Locker) lock.AcquireFunc { return l.RWMutex("x").RLock }
	permit := func(l *lock.Locker) lock.AcquireFunc { return l.Semaphore("x", 3).Acquire }
	both := func(l *lock.Locker) lock.AcquireFunc { return lock.All(l.Mutex("x"), l.Mutex("y")) }
	opposite := func(l *lock.Locker) lock.AcquireFunc { return lock.All(l.Mutex("y"), l.Mutex("x")) }
	for name, callers := range map[string][]caller{
		"writers":                  slices.Repeat([]caller{write}, 10),
		"permits":                  slices.Repeat([]caller{permit}, 10),
		"readers and busy writers": append(slices.Repeat([]caller{write}, 2), slices.Repeat([]caller{read}, 10)...),
		"all kinds":                slices.Repeat([]caller{write, read, permit, both, opposite}, 2),
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
				var mu sync.Mutex
				var counters []*redistest.Counter
				acquired, passed, pause, released := 0, 0, time.Duration(0), time.Now()
				end := time.Now().Add(200 * time.Millisecond)
				var all sync.WaitGroup
				for i, c := range callers {
					client := s.Client(t)
					counters = append(counters, redistest.Count(client))
					acquire := c(newLocker(t, redistest.NewChaos(client, uint64(i), 0), nil))
					all.Go(func() {
						for time.Now().Before(end) {
							mu.Lock()
							before := acquired
							mu.Unlock()
							lease := must(t)(acquire(short(t, time.Minute)))
							mu.Lock()
							acquired++
							passed = max(passed, acquired-before-1)
							pause = max(pause, time.Since(released))
							mu.Unlock()
							time.Sleep(5 * time.Millisecond)
							mu.Lock()
							released = time.Now()
							mu.Unlock()
							_ = lease.Release(ctx)
						}
					})
				}
				all.Wait()
				commands := 0
				for _, n := range counters {
					commands += len(n.Commands())
				}
				t.Logf("%d acquisitions with %d commands; passed by up to %d; pauses of up to %v", acquired, commands, passed, pause)
				require.LessOrEqual(t, passed, len(callers)*3/2, "others that passed a waiter")
				if name == "writers" {
					require.LessOrEqual(t, pause, 3*time.Millisecond, "between two holders")
					require.Less(t, commands, 4*acquired, "a poll, an extension and a release")
				}
			})
		})
	}
}

// subscriber is a client with its own Subscribe.
type subscriber struct {
	redispatterns.Client
	subscribe func(ctx context.Context, channel string) *redis.PubSub
}

func (s *subscriber) Subscribe(ctx context.Context, channels ...string) *redis.PubSub {
	return s.subscribe(ctx, channels[0])
}

// The lock is released while a new process subscribes and polls for the first time.
func TestFirstWaitOfProcess(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		c := s.Client(t)
		for seed := range uint64(50) {
			lease := must(t)(locks.Mutex("x").Lock(ctx))
			next := newLocker(t, &subscriber{redistest.NewChaos(c, seed, 0), func(ctx context.Context, channel string) *redis.PubSub {
				time.Sleep(rand.N(5 * time.Millisecond))
				return c.Subscribe(ctx, channel)
			}}, nil)
			pause := rand.N(5 * time.Millisecond)
			released := time.Now().Add(pause)
			time.AfterFunc(pause, func() { _ = lease.Release(ctx) })
			got := must(t)(next.Mutex("x").Lock(ctx))
			require.Less(t, time.Since(released), 10*time.Millisecond)
			require.NoError(t, got.Release(ctx))
			require.NoError(t, next.Close())
		}
	})
}

// A message arrives after its lease has expired, and another caller holds the lock.
func TestLateMessage(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, others *lock.Locker) {
		c := s.Client(t)
		lease := mustLock(t, others.Mutex("x"))
		cutOff := &breakable{Client: c}
		locks := newLocker(t, &subscriber{cutOff, func(ctx context.Context, _ string) *redis.PubSub { return c.Subscribe(ctx, "late") }}, nil)
		got := waiting(t, c, locks.Mutex("x").Lock, "x", 1)
		redistest.Sleep(100 * time.Millisecond)
		messages := c.PSubscribe(ctx, "lock:~wakeups:*")
		_, err := messages.Receive(ctx)
		require.NoError(t, err)

		cutOff.fault.Store(&down)
		require.NoError(t, lease.Release(ctx))
		m, err := messages.ReceiveMessage(ctx)
		require.NoError(t, err)
		require.NoError(t, messages.Close())
		require.Regexp(t, `^\d+ `+owner(t, c, "x")+" lock:x$", m.Payload, "the waiter has the lock")
		other := must(t)(others.Mutex("x").Lock(ctx))
		require.NoError(t, c.Publish(ctx, "late", m.Payload).Err())
		redistest.Sleep(time.Second)
		require.Empty(t, got, "there would be two holders")

		cutOff.fault.Store(nil)
		require.NoError(t, other.Release(ctx))
		require.NoError(t, (<-got).Release(ctx))
	})
}

// ForceUnlock takes the lock away from a waiter between its poll and the reply.
func TestForceUnlockBeforeReplyToPoll(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		c, unlocked := s.Client(t), false
		require.NoError(t, c.Set(ctx, key("x"), "another", 1500*time.Millisecond).Err())
		waiter := newLocker(t, between(t, s.Client(t), func(_ context.Context, _ redis.Cmder, send func() error) error {
			err := send()
			if value := owner(t, c, "x"); !unlocked && value != "" && value != "another" {
				unlocked = true
				require.NoError(t, locks.Mutex("x").ForceUnlock(ctx))
				time.Sleep(100 * time.Millisecond)
			}
			return err
		}), nil)
		lease := must(t)(waiter.Mutex("x").Lock(ctx))
		require.True(t, unlocked)
		require.Equal(t, lease.Token(), owner(t, c, "x"))
	})
}

// A late request can put a holder into the queue, before the waiters.
func TestReleaseOfQueuedHolder(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		c := s.Client(t)
		lease := mustLock(t, locks.Mutex("x"))
		waiter := waiting(t, c, newLocker(t, s.Client(t), nil).Mutex("x").Lock, "x", 1)
		require.NoError(t, c.ZAdd(ctx, queueKey("x"), redis.Z{Member: lease.Token()}).Err())
		alive := time.Now().Add(time.Minute).UnixMilli()
		require.NoError(t, c.HSet(ctx, "lock:~waiters:{lock:x}", lease.Token(), fmt.Sprintf("mutex 1 2000 %d 1", alive)).Err())
		began := time.Now()
		require.NoError(t, lease.Release(ctx))
		<-waiter
		require.Less(t, time.Since(began), 10*time.Millisecond)
	})
}

// A waiter that has crashed can get the lock for two seconds. After three seconds without a poll,
// it has lost its place.
func TestCrashedWaiters(t *testing.T) {
	t.Parallel()
	for crashed, most := range map[int]time.Duration{1: 2 * time.Second, 5: 4 * time.Second} {
		breaking(t, func(t *testing.T, c *breakable, locks, others *lock.Locker) {
			direct, lease := c.Client.(*redis.Client), mustLock(t, others.Mutex("x"))
			for i := range crashed {
				go func() { _, _ = locks.Mutex("x").Lock(ctx) }()
				redistest.Eventually(t, func() bool { return queued(direct, "x") == i+1 }, "one more waits")
			}
			next := waiting(t, direct, others.Mutex("x").Lock, "x", crashed+1)
			c.fault.Store(&down)
			began := time.Now()
			require.NoError(t, lease.Release(ctx))
			require.NoError(t, (<-next).Release(ctx))
			require.LessOrEqual(t, time.Since(began), most+10*time.Millisecond)
			c.fault.Store(nil)
			require.NoError(t, locks.Close())
			redistest.Sleep(time.Second)
		})
	}
}

// If the lease of a crashed holder expires just before its process counts as dead, Redis hands the
// lock to a waiter of that process.
func TestCrashedHolderThatAlsoWaited(t *testing.T) {
	t.Parallel()
	breaking(t, func(t *testing.T, c *breakable, _, others *lock.Locker) {
		direct, locks := c.Client.(*redis.Client), newLocker(t, c, &lock.Options{TTL: 2900 * time.Millisecond})
		mustLock(t, locks.Mutex("x"))
		go func() { _, _ = locks.Mutex("x").Lock(ctx) }()
		redistest.Eventually(t, func() bool { return queued(direct, "x") == 1 }, "it waits")
		next := waiting(t, direct, others.Mutex("x").Lock, "x", 2)
		c.fault.Store(&down)
		began := time.Now()
		require.NoError(t, (<-next).Release(ctx))
		require.InDelta(t, 4900*time.Millisecond, time.Since(began), float64(100*time.Millisecond))
		c.fault.Store(nil)
		require.NoError(t, locks.Close())
		redistest.Sleep(time.Second)
	})
}

// Redis must not hand the lock to callers that have given up.
func TestManyCallersGiveUpAtOnce(t *testing.T) {
	t.Parallel()
	const callers, latency = 2500, time.Millisecond
	virtual(t, nil, func(t *testing.T, s *redistest.Server, others *lock.Locker) {
		c, direct := s.Client(t), s.Client(t)
		// Without latency, the scheduler would decide how many callers share a request.
		c.AddHook(redistest.Around(func(_ []redis.Cmder, send func() error) error {
			time.Sleep(latency)
			return send()
		}))
		locks, lease := newLocker(t, c, nil), mustLock(t, others.Mutex("x"))
		sent, end := redistest.Count(c), time.Now().Add(100*latency)
		var all sync.WaitGroup
		waitUntil := func(end time.Time) {
			all.Go(func() {
				if _, err := lock.Within(time.Until(end), locks.Mutex("x").Lock)(ctx); !errors.Is(err, lock.ErrNotAcquired) {
					t.Error(err)
				}
			})
		}
		waitUntil(end.Add(latency / 2)) // the first in the queue is the last to give up
		redistest.Sleep(10 * latency)
		for range callers {
			waitUntil(end)
		}
		redistest.Sleep(50 * latency)
		sent.Reset()
		all.Wait()
		redistest.Sleep(20 * latency)
		require.Less(t, sent.Trips(), 10)
		require.Zero(t, queued(direct, "x"))
		require.NoError(t, lease.Release(ctx))
		mustLock(t, others.Mutex("x"))
	})
}

func TestOutageSoonAfterAWait(t *testing.T) {
	t.Parallel()
	breaking(t, func(t *testing.T, c *breakable, locks, others *lock.Locker) {
		held := mustLock(t, others.Mutex("x"))
		time.AfterFunc(time.Second, func() { _ = held.Release(ctx) })
		lease := must(t)(locks.Mutex("x").Lock(ctx))
		c.fault.Store(&down)
		redistest.Sleep(8 * time.Second)
		require.True(t, lease.Held())
	})
}

func TestQueueIsDeletedUnderItsWaiters(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c, name := s.Client(t), redistest.ID()
		last, got := mustLock(t, newLocker(t, c, nil).Mutex(name)), make(chan *lock.Lease, 2)
		for i := range cap(got) {
			one := waiting(t, c, newLocker(t, c, nil).Mutex(name).Lock, name, i+1)
			go func() { got <- <-one }()
		}
		require.NoError(t, c.Del(ctx, queueKey(name)).Err())
		require.NoError(t, last.Release(ctx))
		for range cap(got) {
			next := <-got
			require.Equal(t, next.Token(), owner(t, c, name))
			require.Empty(t, got, "no other caller has it")
			require.NoError(t, next.Release(ctx))
		}
	})
}

// In the last millisecond of a key, Redis says that 0 ms are left. Some of these locks are polled
// then.
func TestPollInLastMillisecond(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		c := s.Client(t)
		const left = 950 * time.Millisecond // the second poll comes after 0.9 to 1 seconds
		for range 100 {
			require.NoError(t, c.Set(ctx, key("x"), "another", left).Err())
			began := time.Now()
			lease := must(t)(locks.Mutex("x").Lock(ctx))
			require.LessOrEqual(t, time.Since(began), left+5*time.Millisecond)
			require.NoError(t, lease.Release(ctx))
		}
	})
}

// Processes that began to wait together, as after a restart, must not poll together forever.
func TestLongWait(t *testing.T) {
	redistest.Slow(t)
	t.Parallel()
	virtual(t, &lock.Options{TTL: time.Hour}, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		const processes = 20
		lease := mustLock(t, locks.Mutex("x"))
		var mu sync.Mutex
		var polls []time.Time
		var all sync.WaitGroup
		for range processes {
			waiter := newLocker(t, between(t, s.Client(t), func(_ context.Context, _ redis.Cmder, send func() error) error {
				mu.Lock()
				polls = append(polls, time.Now())
				mu.Unlock()
				return send()
			}), nil)
			all.Go(func() { require.NoError(t, must(t)(waiter.Mutex("x").Lock(ctx)).Release(ctx)) })
		}
		redistest.Sleep(30 * time.Second)
		mu.Lock()
		polls = nil
		mu.Unlock()
		redistest.Sleep(10 * time.Second)
		mu.Lock()
		most := 0
		for i, at := range polls {
			n, _ := slices.BinarySearchFunc(polls[i:], at.Add(5*time.Millisecond), time.Time.Compare)
			most = max(most, n)
		}
		t.Logf("%d polls, at most %d within 5ms", len(polls), most)
		require.InDelta(t, 10*processes, len(polls), 2*processes, "one poll a second")
		require.Less(t, most, processes/2)
		mu.Unlock()
		require.NoError(t, lease.Release(ctx))
		all.Wait()
	})
}

// The process of the first waiter has died. It keeps the readers behind it out for as long as it
// counts as alive, and no longer.
func TestReaderBehindADeadWriter(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		c, ctx := s.Client(t), context.Background()
		must(t)(locks.RWMutex("x").TryRLock(ctx))
		end := time.Now().Add(1500 * time.Millisecond)
		require.NoError(t, c.ZAdd(ctx, queueKey("x"), redis.Z{Member: "dead"}).Err())
		require.NoError(t, c.HSet(ctx, "lock:~waiters:{lock:x}", "dead", fmt.Sprintf("mutex 1 2000 %d 1", end.UnixMilli())).Err())
		must(t)(locks.RWMutex("x").RLock(ctx))
		require.WithinDuration(t, end, time.Now(), 10*time.Millisecond)
	})
}

// A stalling context makes its user stand still for a while, once.
type stalling struct {
	context.Context
	once atomic.Bool
}

func (c *stalling) Err() error {
	if c.once.Swap(false) {
		time.Sleep(3 * time.Second)
	}
	return nil
}

func TestWaiterStandsStillWhenItIsItsTurn(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		c, ctx := s.Client(t), &stalling{Context: context.Background()}
		held := mustLock(t, locks.Mutex("x"))
		got := waiting(t, c, func(context.Context) (*lock.Lease, error) { return locks.Mutex("x").Lock(ctx) }, "x", 1)
		ctx.once.Store(true)
		require.NoError(t, held.Release(context.Background()))
		lease := <-got
		require.False(t, ctx.once.Load())
		require.Equal(t, lease.Token(), owner(t, c, "x"))
	})
}

// A caller that has had to wait is a sign of more, so the next one joins the queue at once. If that
// does not happen again, a lock is one SET as before.
func TestContentionEnds(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		c := s.Client(t)
		other := newLocker(t, c, nil)
		held := mustLock(t, locks.Mutex("x"))
		got := waiting(t, c, other.Mutex("x").Lock, "x", 1)
		require.NoError(t, held.Release(ctx))
		require.NoError(t, (<-got).Release(ctx))
		n := redistest.Count(c)
		for range 5 {
			time.Sleep(time.Second)
			n.Reset()
			require.NoError(t, must(t)(other.Mutex("x").Lock(ctx)).Release(ctx))
		}
		require.Contains(t, n.Commands(), "set")
	})
}

// The last caller gives up at the moment at which the queue is to poll.
func TestWaitEndsWhenPollIsDue(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		c := s.Client(t)
		for range 50 {
			require.NoError(t, c.Set(ctx, key("x"), "another", 100*time.Millisecond).Err())
			_, _ = lock.Within(101*time.Millisecond, locks.Mutex("x").Lock)(ctx)
			redistest.Sleep(5 * time.Second) // which does not end while a goroutine runs without a pause
		}
	})
}

func TestWaiterPollsFastOnlyBehindAnotherLibrary(t *testing.T) {
	t.Parallel()
	opts := &lock.Options{NoPrefix: true}
	virtual(t, opts, func(t *testing.T, s *redistest.Server, holder *lock.Locker) {
		c, counted := s.Client(t), s.Client(t)
		m, n := newLocker(t, counted, opts).Mutex("job"), redistest.Count(counted)
		for held := 50 * time.Millisecond; held < 2*time.Second; held += 430 * time.Millisecond {
			require.True(t, c.SetNX(ctx, "job", "theirs", time.Hour).Val())
			began := time.Now()
			time.AfterFunc(held, func() { c.Del(ctx, "job") })
			require.NoError(t, must(t)(m.Lock(ctx)).Release(ctx))
			require.LessOrEqual(t, time.Since(began), held+100*time.Millisecond)
		}
		mustLock(t, holder.Mutex("job"))
		n.Reset()
		requireNotAcquired(t, lock.Within(5*time.Second, m.Lock))
		require.Less(t, n.Trips(), 12)
	})
}
