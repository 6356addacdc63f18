package system_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/ranking"
	"github.com/redispatterns/redispatterns/ratelimit"
	"github.com/redispatterns/redispatterns/session"
)

// sentinels starts a master, two replicas and three sentinels.
func sentinels(t *testing.T) (*world, *redistest.Sentinel) {
	t.Helper()
	s := redistest.Sentinels(t, 2)
	w := &world{settle: func(ctx context.Context) error { return s.Master.Replicated(ctx, 2) }}
	w.connect = func() client {
		return redis.NewFailoverClient(&redis.FailoverOptions{
			MasterName: "mymaster", SentinelAddrs: s.Addrs, ContextTimeoutEnabled: true, DialerRetries: 1,
			ReadTimeout: patient,
		})
	}
	return w, s
}

// promoted waits until the sentinels have replaced the master.
func promoted(ctx context.Context, s *redistest.Sentinel) error {
	for {
		addr, err := s.MasterAddr(ctx)
		if err == nil && addr != s.Master.Addr {
			return nil
		}
		if ctx.Err() != nil {
			return errors.Join(ctx.Err(), err)
		}
		time.Sleep(10 * time.Millisecond)
	}
}

// killed are the cells if a master dies under load.
var killed = map[string]cell{
	"session": {
		loss:  "latest changes",
		text:  "Changes that the replica has not received are lost. Older sessions remain, and no update is applied twice.",
		check: func(c *check) { c.countedSessions(true) },
	},
	"ratelimit": {
		loss:  "latest counts",
		text:  "A key can exceed its limit by the number of events that the replica has not received.",
		check: func(c *check) { c.countedLimits(true) },
	},
	"ranking": {
		loss:  "latest scores",
		text:  "Scores that the replica has not received are lost. No increment counts twice.",
		check: func(c *check) { c.countedScores(true) },
	},
	"lock": {
		loss:  "latest locks",
		text:  "If the replica has not received an acquisition, another process can acquire the lock before its holder notices.",
		check: func(c *check) { c.countedLocks(true) },
	},
}

var sentinelKill = fault{
	name:  "Sentinel replaces a dead primary",
	story: "The primary dies under load, and Sentinel promotes one of two replicas. Calls return errors until the client is connected to the new primary.",
	start: func(t *testing.T) *world {
		w, s := sentinels(t)
		w.strike = func(context.Context) error { s.Master.Kill(); return nil }
		w.heal = func(ctx context.Context) error { return promoted(ctx, s) }
		return w
	},
	cells: killed,
}

// The replicas receive what the checks write before strike. They do not receive what the checks
// write between strike and heal, which replaces the master.
var sentinelStale = fault{
	name:  "An outdated replica is promoted",
	story: "The replicas lose contact with the primary. The primary accepts more writes and dies. Then a replica without these writes becomes the primary.",
	start: func(t *testing.T) *world {
		w, s := sentinels(t)
		w.strike = func(ctx context.Context) error {
			return errors.Join(w.settle(ctx), redistest.CutOff(ctx, s.Master, s.Replicas...))
		}
		w.heal = func(ctx context.Context) error {
			s.Master.Kill()
			return errors.Join(redistest.Rejoin(s.Replicas...), promoted(ctx, s))
		}
		return w
	},
	cells: map[string]cell{
		"session": {
			loss: "latest changes",
			text: "New sessions do not exist, and ended sessions exist again: call `End` once more. Saved values and rotated tokens are the old ones.",
			check: func(c *check) {
				s := c.store()
				saved, rotated, ended := c.login(s), c.login(s), c.login(s)
				before := rotated.Token()
				c.strike()
				created := c.login(s)
				saved.Data.Count = 7
				require.NoError(c, saved.Save(c))
				require.NoError(c, rotated.Rotate(c))
				require.NoError(c, ended.End(c))
				c.heal()
				c.recovers(c.sessionCreates(s))
				_, err := s.Load(c, created.Token())
				require.ErrorIs(c, err, session.ErrNotFound)
				loaded, err := s.Load(c, saved.Token())
				require.NoError(c, err)
				require.Zero(c, loaded.Data.Count)
				_, err = s.Load(c, before)
				require.NoError(c, err)
				_, err = s.Load(c, rotated.Token())
				require.ErrorIs(c, err, session.ErrNotFound)
				_, err = s.Load(c, ended.Token())
				require.NoError(c, err)
				require.NoError(c, ended.End(c))
				_, err = s.Load(c, ended.Token())
				require.ErrorIs(c, err, session.ErrNotFound)
			},
		},
		"ratelimit": {
			loss: "latest counts",
			text: "There is no error. A key can exceed its limit by the number of lost events.",
			check: func(c *check) {
				limiters := c.limiters(perDecade(5), ratelimit.FailWithError)
				c.work(c.take(limiters))
				c.strike()
				c.work(c.take(limiters))
				c.work(c.take(limiters))
				c.remaining(limiters, 2)
				c.heal()
				c.recovers(c.reset(limiters))
				c.remaining(limiters, 4)
			},
		},
		"ranking": {
			loss: "latest scores",
			text: "Scores are the old ones. Redis has also forgotten the lost calls of `IncrementOnce`, so it is correct to repeat them.",
			check: func(c *check) {
				boards := c.boards()
				c.strike()
				for name, b := range boards {
					_, err := b.Increment(c, "alice", 5)
					require.NoError(c, err, name)
					_, err = b.IncrementOnce(c, "grace", 3, "order-1")
					require.NoError(c, err, name)
					require.NoError(c, b.Remove(c, "bob"), name)
				}
				c.heal()
				c.recovers(c.boardReads(boards))
				c.score(boards, "alice", 10)
				c.score(boards, "bob", 10)
				for name, b := range boards {
					_, err := b.Get(c, "grace")
					require.ErrorIs(c, err, ranking.ErrNotFound, name)
					for range 2 {
						_, err = b.IncrementOnce(c, "grace", 3, "order-1")
						require.NoError(c, err, name)
					}
				}
				c.score(boards, "grace", 3)
			},
		},
		"lock": {
			loss: "latest locks",
			text: "Another process can acquire a lock before its holder notices. A released lock can remain held until its TTL ends. `Options.Replicas` makes acquisitions fail while replicas are missing.",
			check: func(c *check) {
				l, given := c.locker(nil), c.holdLong()
				c.strike()
				_, err := c.locker(&lock.Options{Replicas: 1}).Mutex(c.name()).TryLock(c)
				require.ErrorContains(c, err, "0 of 1 replicas")
				held, long := c.hold(l, c.name()), c.holdLong()
				require.NoError(c, given.Release(c))
				c.heal()
				c.recovers(c.lockReads(l))
				c.overtaken(long)
				c.lostInTime(held)
				_, err = l.Mutex(given.Name()).TryLock(c)
				require.ErrorIs(c, err, lock.ErrNotAcquired)
			},
		},
	},
}

// The clients connect through a proxy, so that the test decides when they learn of the new master.
var sentinelFailover = fault{
	name:  "An operator runs SENTINEL FAILOVER",
	story: "Sentinel promotes a replica without pausing the primary. The old primary acknowledges writes until its clients have switched, and those writes are lost.",
	start: func(t *testing.T) *world {
		// Sentinel may not demote the old master, which it would do after some seconds.
		old, master := redistest.Own(t, "--repl-diskless-sync-delay", "0")
		require.NoError(t, old.Client(t).ACLSetUser(ctx, "default", "-slaveof", "-replicaof").Err())
		_, replica := redistest.Own(t, "--replicaof", strings.Replace(master.Addr, ":", " ", 1))
		sentinel, address := redistest.OneSentinel(t, master), old.Proxy(t)
		s := &redistest.Sentinel{Sentinels: []*redistest.Process{sentinel}, Addrs: []string{sentinel.Addr}}
		return &world{
			connect: func() client {
				return redis.NewClient(&redis.Options{Addr: address.Addr(), ContextTimeoutEnabled: true, ReadTimeout: patient})
			},
			strike: func(ctx context.Context) error {
				defer sentinel.Kill()
				return errors.Join(master.Replicated(ctx, 1), s.Failover(ctx))
			},
			heal: func(context.Context) error { address.To(replica.Addr); return nil },
		}
	},
	cells: sentinelStale.cells,
}
