package lock_test

import (
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/internal/script"
	"github.com/redispatterns/redispatterns/lock"
)

// withoutFastPaths is the package's folder, in which every file under lua/fast is empty.
type withoutFastPaths struct{ fs.FS }

func (w withoutFastPaths) Open(name string) (fs.File, error) {
	if strings.HasPrefix(name, "lua/fast/") {
		return fstest.MapFS{name: {}}.Open(name)
	}
	return w.FS.Open(name)
}

var scriptKeys = []string{"lock", "queue", "waiters", "holders"}

func scriptToken(n int) string { return fmt.Sprintf("0000000%d-0000-4000-8000-000000000000", n) }

// storeRandomLock writes a lock with random holders and waiters. Some waiters are dead, lack their
// entry, or are the holder itself, as after a late request.
func storeRandomLock(s *redistest.Server, now time.Time, random *rand.Rand) {
	s.Mini.FlushAll()
	values := []string{scriptToken(0), scriptToken(0), scriptToken(0), scriptToken(0), scriptToken(1), "readers", "permits", "done", ""}
	if value := values[random.IntN(len(values))]; value != "" {
		_ = s.Mini.Set("lock", value)
		if random.IntN(10) > 0 { // An operator may have persisted it.
			s.Mini.SetTTL("lock", time.Duration(1+random.IntN(20))*time.Second)
		}
		if value == "readers" || value == "permits" {
			for n := range 1 + random.IntN(2) {
				_, _ = s.Mini.ZAdd("holders", float64(now.UnixMilli()+random.Int64N(5000)-500), scriptToken(n))
			}
		}
	}
	for place, n := range random.Perm(5)[:random.IntN(4)] {
		_, _ = s.Mini.ZAdd("queue", float64(place+1), scriptToken(n))
		if random.IntN(8) > 0 {
			kind := []string{"mutex", "mutex", "mutex", "once", "reader", "permit"}[random.IntN(6)]
			alive := now.UnixMilli() + []int64{-1, 0, 1, 3000, 3000, 3000}[random.IntN(6)]
			s.Mini.HSet("waiters", scriptToken(n), fmt.Sprint(kind, " 2 ", 100+random.IntN(1900), " ", alive, " ", 1+random.IntN(50)))
		}
	}
}

// Each fast path must give the reply, the stored state and the messages of the general script.
func TestFastPathsMatchGeneralScripts(t *testing.T) {
	t.Parallel()
	files := os.DirFS(".")
	for name, fastPath := range map[string]string{"release": "fast/handover", "extend": "fast/exclusive"} {
		t.Run(name, func(t *testing.T) {
			s := redistest.Mini(t)
			c, now := s.Client(t), s.Now(t)
			messages := c.PSubscribe(ctx, "wakeups:*")
			defer messages.Close()
			redistest.Must[any](t)(messages.Receive(ctx))
			run := func(source *redis.Script, seed uint64) (reply any, outcome []string) {
				random := rand.New(rand.NewPCG(seed, 0))
				storeRandomLock(s, now, random)
				keys, args := scriptKeys, []any{"wakeups:", scriptToken(0)}
				if name == "extend" {
					keys, args = keys[:1+3*(random.IntN(4)/3)], append(args, []int{0, 1, 5000, 30_000}[random.IntN(4)])
				}
				reply, err := source.Run(ctx, c, keys, args...).Result()
				if err != redis.Nil {
					require.NoError(t, err, "seed %d", seed)
				}
				for _, key := range scriptKeys {
					outcome = append(outcome, fmt.Sprint(key, " ", s.Mini.TTL(key)))
				}
				require.NoError(t, c.Publish(ctx, "wakeups:", "end").Err())
				for outcome = append(outcome, s.Mini.Dump()); !strings.HasSuffix(outcome[len(outcome)-1], ": end"); {
					m := redistest.Must[*redis.Message](t)(messages.ReceiveMessage(ctx))
					outcome = append(outcome, m.Channel+" "+m.Payload)
				}
				return reply, outcome
			}
			whole := redis.NewScript(script.Source(files, name))
			general := redis.NewScript(script.Source(withoutFastPaths{files}, name))
			alone := redis.NewScript(script.Source(files, fastPath))
			const cases = 150
			fast := 0
			for seed := redistest.FirstSeed(); seed < redistest.FirstSeed()+cases; seed++ {
				wantReply, want := run(general, seed)
				reply, got := run(whole, seed)
				require.Equal(t, wantReply, reply, "seed %d", seed)
				require.Equal(t, want, got, "seed %d", seed)
				if reply, _ := run(alone, seed); reply != nil {
					fast++
				}
			}
			require.Greater(t, fast, cases/20, "the cases reach the fast path")
		})
	}
}

// A script runs on a moving slot if all its keys exist, as those of a shared lock with waiters do. It
// then fails if it touches a key that it has just deleted.
func TestHandOverWhileASlotMoves(t *testing.T) {
	redistest.Slow(t)
	t.Parallel()
	if redistest.Race {
		t.Skip("go-redis races with itself while a cluster changes")
	}
	cluster := redistest.OwnCluster(t, 3, time.Minute)
	c, tag := cluster.Client(t), "{"+redistest.ID()+"}"
	locks := newLocker(t, c, &lock.Options{TTL: time.Minute})
	var handOvers []func()
	for next := range kinds(locks, "") {
		for _, how := range []string{"Release", "ForceUnlock"} {
			name, got := next+how+tag, make(chan error, 1)
			holder := must(t)(locks.Semaphore(name, 1).Acquire(ctx))
			acquire := kinds(locks, name)[next]
			if next == "permit" {
				acquire = locks.Semaphore(name, 1).Acquire
			}
			go func() { _, err := acquire(ctx); got <- err }()
			redistest.Eventually(t, func() bool { return queued(c, name) == 1 }, "the %s waits", next)
			handOvers = append(handOvers, func() {
				if how == "Release" {
					require.NoError(t, holder.Release(ctx), name)
				} else {
					require.NoError(t, locks.Mutex(name).ForceUnlock(ctx), name)
				}
				require.NoError(t, <-got, name)
				require.Error(t, c.ZScore(ctx, holdersKey(name), holder.Token()).Err(), name)
			})
		}
	}
	cluster.HoldMigration(t, tag, redistest.KeysOnOldMaster)
	for _, handOver := range handOvers {
		handOver()
	}
}

// An operation whose keys do not all exist waits for the slot to arrive.
func TestEachOperationWhileItsSlotMoves(t *testing.T) {
	redistest.Slow(t)
	t.Parallel()
	if redistest.Race {
		t.Skip("go-redis races with itself while a cluster changes")
	}
	cluster := redistest.OwnCluster(t, 3, time.Minute)
	locks := newLocker(t, cluster.Client(t), &lock.Options{TTL: time.Minute})
	for _, keys := range redistest.Placements {
		tag, ops := "{"+redistest.ID()+"}", map[string]func() error{}
		for op := range operations(locks, "") {
			run := operations(locks, op+tag)[op]
			ops[op] = func() error { return run(ctx) }
		}
		for op, run := range map[string]func(*lock.Mutex, *lock.Lease) error{
			"Release":       func(_ *lock.Mutex, l *lock.Lease) error { return l.Release(ctx) },
			"Extend":        func(_ *lock.Mutex, l *lock.Lease) error { return l.Extend(ctx, time.Hour) },
			"Fence":         func(_ *lock.Mutex, l *lock.Lease) error { _, err := l.Fence(ctx); return err },
			"Adopt":         func(m *lock.Mutex, l *lock.Lease) error { _, err := m.Adopt(ctx, l.Token()); return err },
			"Mutex.Release": func(m *lock.Mutex, l *lock.Lease) error { return m.Release(ctx, l.Token()) },
			"ForceUnlock":   func(m *lock.Mutex, _ *lock.Lease) error { return m.ForceUnlock(ctx) },
		} {
			lease := mustLock(t, newLocker(t, cluster.Client(t), &lock.Options{TTL: time.Minute}).Mutex(op+tag))
			ops[op] = func() error { return run(locks.Mutex(op+tag), lease) }
		}
		o := locks.Once("report", time.Hour)
		require.NoError(t, ask(o, "read"+tag, "first").err)
		require.NoError(t, ask(o, "forget"+tag, "first").err)
		ops["Once.Result"] = func() error { return ask(o, "new"+tag, "first").err }
		ops["Once.Result of finished work"] = func() error { return ask(o, "read"+tag, "second").err }
		ops["Once.Forget"] = func() error { return o.Forget(ctx, "forget"+tag) }
		ops["Once.Status"] = func() error { _, err := o.Status(ctx, "read"+tag); return err }

		finish, results := cluster.HoldMigration(t, tag, keys), make(chan error, len(ops))
		for op, run := range ops {
			go func() {
				err := run()
				if redis.IsTryAgainError(err) { // A busy machine took longer for the move than a call waits.
					finish()
					err = run()
				}
				if err != nil {
					err = fmt.Errorf("%s: %w", op, err)
				}
				results <- err
			}()
		}
		time.AfterFunc(200*time.Millisecond, finish)
		for range ops {
			require.NoError(t, <-results)
		}
		finish()
	}
}
