package system_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
	"github.com/redispatterns/redispatterns/ratelimit"
	"github.com/redispatterns/redispatterns/session"
)

func nothing(context.Context) error { return nil }

// oneServer starts a server. Its clients retry only once.
func oneServer(t *testing.T, set ...func(*redis.Options)) (*world, *redis.Client, *redistest.Process) {
	t.Helper()
	s, p := redistest.Own(t)
	w := &world{strike: nothing, heal: nothing, settle: nothing}
	w.connect = func() client {
		o := s.Options()
		o.Network, o.Addr = "tcp", p.Addr
		o.MaxRetries, o.DialerRetries, o.MaxRetryBackoff, o.ReadTimeout = 1, 1, 10*time.Millisecond, patient
		for _, f := range set {
			f(o)
		}
		return redis.NewClient(o)
	}
	return w, s.Client(t, func(o *redis.Options) { o.ReadTimeout = time.Minute }), p
}

// commands returns a function that sends the commands in order.
func commands(c *redis.Client, all ...[]any) func(context.Context) error {
	return func(ctx context.Context) error {
		for _, args := range all {
			if err := c.Do(ctx, args...).Err(); err != nil {
				return fmt.Errorf("%v: %w", args, err)
			}
		}
		return nil
	}
}

func isDialError(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) || strings.Contains(err.Error(), "EOF")
}

var restart = fault{
	name:  "Redis restarts without its data",
	story: "Redis dies, refuses connections for a while and restarts empty. It has no snapshot and no append-only file.",
	start: func(t *testing.T) *world {
		w, _, p := oneServer(t)
		w.strike = func(context.Context) error { p.Kill(); return nil }
		w.heal = func(context.Context) error { return p.Restart() }
		return w
	},
	cells: map[string]cell{
		"session": {
			loss: "all sessions",
			text: "Calls return the network error, and `Require` responds with 503. Afterward, all users have to log in again.",
			check: func(c *check) {
				s := c.store()
				sess, others := c.login(s), c.sessionReads(s, c.login(s)).and(c.sessionStores(s)).and(c.sessionEnds(s))
				c.strike()
				c.refused(others, isDialError, noSession...)
				require.Equal(c, http.StatusServiceUnavailable, c.status(s, sess.Token()))
				c.heal()
				c.recovers(c.sessionCreates(s))
				_, err := s.Load(c, sess.Token())
				require.ErrorIs(c, err, session.ErrNotFound)
				require.Equal(c, http.StatusUnauthorized, c.status(s, sess.Token()))
				c.stillLoggedIn(s, c.login(s))
			},
		},
		"ratelimit": {
			loss: "all counts",
			text: "`OnFailure` decides. Afterward, every key can use its whole limit again.",
			check: func(c *check) {
				limiters := c.limiters(perDecade(5), ratelimit.FailWithError)
				open, closed := c.limiters(perDecade(5), ratelimit.FailOpen), c.limiters(perDecade(5), ratelimit.FailClosed)
				c.work(c.take(limiters))
				c.strike()
				c.refused(c.take(limiters).and(c.peek(limiters)).and(c.reset(limiters)), isFailure, errDenied)
				c.policies(open, closed)
				require.Equal(c, http.StatusServiceUnavailable, c.limitedStatus(limiters["token bucket"]))
				c.heal()
				c.recovers(c.reset(limiters)) // a probe must notice that Redis is back
				c.remaining(limiters, 5)
			},
		},
		"ranking": {
			loss: "all boards",
			text: "Calls return the network error. Afterward, every board is empty.",
			check: func(c *check) {
				boards := c.boards()
				c.strike()
				c.refused(c.boardReads(boards).and(c.boardWrites(boards)).and(c.boardRemoves(boards)), isDialError, noRank...)
				c.heal()
				for _, b := range boards {
					c.eventually(func() bool { n, err := b.Count(c); return err == nil && n == 0 }, "it is empty")
					_, err := b.Get(c, "alice")
					require.ErrorIs(c, err, ranking.ErrNotFound)
					u, err := b.Increment(c, "alice", 1)
					require.NoError(c, err)
					require.EqualValues(c, 1, u.Score)
				}
			},
		},
		"lock": {
			loss: "all locks",
			text: "Calls return the network error. Afterward, another process can acquire a lock before its holder notices the loss.",
			check: func(c *check) {
				l := c.locker(nil)
				held, long, others := c.hold(l, c.name()), c.holdLong(), c.acquisitions(l).and(c.lockReads(l))
				c.strike()
				c.refused(others, isDialError, notAcquired...)
				c.heal()
				c.recovers(c.lockReads(l))
				c.overtaken(long)
				c.lostInTime(held)
			},
		},
	},
}

var eviction = fault{
	name:  "Redis evicts keys",
	story: "Redis has reached `maxmemory`, and its policy is `allkeys-lru`. It deletes keys to make room. To avoid this, use a server with `noeviction`.",
	start: func(t *testing.T) *world {
		w, admin, _ := oneServer(t)
		w.strike = func(ctx context.Context) error {
			ours, err := admin.Keys(ctx, "*").Result()
			if err != nil {
				return err
			}
			info, err := admin.InfoMap(ctx, "memory").Result()
			if err != nil {
				return err
			}
			var used int64
			if _, err := fmt.Sscan(info["Memory"]["used_memory"], &used); err != nil {
				return err
			}
			if err := commands(admin, []any{"config", "set", "maxmemory-policy", "allkeys-lru"},
				[]any{"config", "set", "maxmemory", used + 2<<20})(ctx); err != nil {
				return err
			}
			for filler := strings.Repeat("x", 10_000); ctx.Err() == nil; {
				if _, err := admin.Pipelined(ctx, func(p redis.Pipeliner) error {
					for range 100 {
						p.Set(ctx, "filler:"+redistest.ID(), filler, 0)
					}
					return nil
				}); err != nil {
					return err
				}
				if n, err := admin.Exists(ctx, ours...).Result(); n == 0 || err != nil {
					return err
				}
			}
			return ctx.Err()
		}
		w.heal = commands(admin, []any{"config", "set", "maxmemory", 0})
		return w
	},
	cells: map[string]cell{
		"session": {
			loss: "evicted sessions",
			text: "`Load` and `Save` return `ErrNotFound`, as for an expired session. The user has to log in again. If only the index of a user is evicted, `List`, `UpdateAll` and `MaxPerUser` miss the user's sessions until their next renewal. A session that `EndAll` or `EndOthers` misses ends at its next renewal, which checks a revocation record. `Peek`, `Passive` and `Reload` check it while a renewal is due. If Redis evicts that record too, the session stays valid. Only `noeviction` removes that risk.",
			check: func(c *check) {
				s := c.store()
				sess := c.login(s)
				c.strike()
				_, err := s.Load(c, sess.Token())
				require.ErrorIs(c, err, session.ErrNotFound)
				sess.Data.Count++
				require.ErrorIs(c, sess.Save(c), session.ErrNotFound)
				list, err := s.List(c, sess.Data.Name)
				require.NoError(c, err)
				require.Empty(c, list)
				c.heal()
				c.stillLoggedIn(s, c.login(s))
			},
		},
		"ratelimit": {
			loss: "evicted counts",
			text: "There is no error. The key can use its whole limit again.",
			check: func(c *check) {
				limiters := c.limiters(perDecade(5), ratelimit.FailWithError)
				c.work(c.take(limiters))
				c.remaining(limiters, 4)
				c.strike()
				c.heal()
				c.remaining(limiters, 5)
				c.work(c.take(limiters))
			},
		},
		"ranking": {
			loss: "evicted boards",
			text: "There is no error. The board is empty. If only one of its helper keys is evicted, `IncrementOnce` can count twice, and with `EarliestFirst` a member can appear twice.",
			check: func(c *check) {
				boards := c.boards()
				c.strike()
				c.heal()
				for name, b := range boards {
					_, err := b.Get(c, "alice")
					require.ErrorIs(c, err, ranking.ErrNotFound, name)
					top, err := b.Top(c, 10)
					require.NoError(c, err)
					require.Empty(c, top, name)
				}
				c.work(c.boardWrites(boards))
				c.score(boards, "erin", 1)
			},
		},
		"lock": {
			loss: "evicted locks",
			text: "Another process can acquire the lock before its holder notices the loss. The work of an evicted `Once` runs again; if only its result is evicted, `Result` returns no bytes.",
			check: func(c *check) {
				held, long := c.hold(c.locker(nil), c.name()), c.holdLong()
				c.strike()
				c.heal()
				c.overtaken(long)
				c.lostInTime(held)
			},
		},
	},
}

var storm = fault{
	name:  "Connections are killed",
	story: "All connections are closed again and again while requests are in flight.",
	start: func(t *testing.T) *world {
		w, admin, _ := oneServer(t, func(o *redis.Options) { o.MaxRetries = 3 })
		var kills atomic.Int64
		stop, stopped := make(chan struct{}), make(chan error, 1)
		w.strike = func(ctx context.Context) error {
			go func() {
				for round := 0; ; {
					select {
					case <-stop:
						stopped <- nil
						return
					case <-time.After(10 * time.Millisecond):
					}
					kinds := []string{"normal", "pubsub"}
					if round++; round%10 != 0 {
						kinds = kinds[:1]
					}
					for _, kind := range kinds {
						n, err := admin.ClientKillByFilter(ctx, "TYPE", kind, "SKIPME", "yes").Result()
						if err != nil {
							stopped <- err
							return
						}
						kills.Add(n)
					}
				}
			}()
			return nil
		}
		w.heal = func(ctx context.Context) error {
			for kills.Load() < 50 && ctx.Err() == nil {
				time.Sleep(time.Millisecond)
			}
			close(stop)
			return errors.Join(ctx.Err(), <-stopped)
		}
		return w
	},
	cells: counted(
		"Most calls succeed after a retry. Others return the network error, or `ErrNoReply` from a write. No update is applied twice.",
		"Calls can return an error. If its outcome is unknown, the event may have been counted. No limit is exceeded.",
		"Calls can return the network error, or `ErrNoReply` from `Increment`. Retry `IncrementOnce` until it succeeds: it counts once.",
		"Calls can return the network error. A lock never has two holders.",
	),
}

// counted returns the cells of a failure that loses nothing. They are checked by counting under load.
func counted(session, ratelimit, ranking, lock string) map[string]cell {
	return map[string]cell{
		"session":   {text: session, check: func(c *check) { c.countedSessions(false) }},
		"ratelimit": {text: ratelimit, check: func(c *check) { c.countedLimits(false) }},
		"ranking":   {text: ranking, check: func(c *check) { c.countedScores(false) }},
		"lock":      {text: lock, check: func(c *check) { c.countedLocks(false) }},
	}
}
