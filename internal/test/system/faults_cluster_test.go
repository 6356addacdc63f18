package system_test

import (
	"context"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/ranking"
)

// cluster starts three masters with one replica each. All keys of the checks are in one slot.
func cluster(t *testing.T, nodeTimeout time.Duration) (*world, *redistest.Cluster) {
	t.Helper()
	c := redistest.Replicated(t, nodeTimeout)
	w := &world{}
	w.connect = func() client {
		return redis.NewClusterClient(&redis.ClusterOptions{
			Addrs: c.Addrs, ContextTimeoutEnabled: true, DialerRetries: 1,
			ReadTimeout: patient,
		})
	}
	w.settle = func(ctx context.Context) error {
		shard, err := c.ShardOf(ctx, w.tag)
		if err != nil {
			return err
		}
		return shard.Master.Replicated(ctx, 1)
	}
	return w, c
}

const noTimeout = time.Minute // a busy machine must not make a node look dead

var clusterKill = fault{
	name:  "A cluster replaces a dead primary",
	story: "A primary of a Redis Cluster dies under load, and its replica takes over. Each failed call makes the client reload the slot map, so calls succeed again within two seconds of the election.",
	start: func(t *testing.T) *world {
		w, c := cluster(t, time.Second)
		var dead *redistest.Process
		w.strike = func(ctx context.Context) error {
			shard, err := c.ShardOf(ctx, w.tag)
			if err == nil {
				dead = shard.Master
				dead.Kill()
			}
			return err
		}
		w.heal = func(ctx context.Context) error { return c.Promoted(ctx, w.tag, dead) }
		return w
	},
	cells: killed,
}

var clusterFailover = fault{
	name:  "An operator runs CLUSTER FAILOVER",
	story: "Without `FORCE` or `TAKEOVER`, the primary pauses writes until its replica has caught up. Calls can return errors for a moment.",
	start: func(t *testing.T) *world {
		w, c := cluster(t, noTimeout)
		w.strike = nothing
		// Do not retry: masters vote for a shard's replica only once in two nodeTimeouts.
		w.heal = func(ctx context.Context) error { return c.Failover(ctx, w.tag) }
		return w
	},
	cells: counted(
		"Nobody is logged out, and no update is applied twice.",
		"No limit is exceeded.",
		"No increment counts twice. `Increment` can return `ErrNoReply`.",
		"A lock never has two holders.",
	),
}

var clusterMigration = fault{
	name:  "A slot moves to another primary",
	story: "A cluster is resharded, and its keys move one by one. If only some keys of a command have moved, Redis replies TRYAGAIN.",
	start: func(t *testing.T) *world {
		w, c := cluster(t, noTimeout)
		var m *redistest.Migration
		w.strike = func(ctx context.Context) (err error) {
			if m, err = c.Migrate(ctx, w.tag); err == nil {
				_, err = m.MoveKeys(ctx)
			}
			return err
		}
		w.heal = func(ctx context.Context) error {
			if _, err := m.MoveKeys(ctx); err != nil {
				return err
			}
			return m.Finish(ctx)
		}
		return w
	},
	cells: map[string]cell{
		"session": {
			text: "Everything works: a session is one key.",
			check: func(c *check) {
				s := c.store()
				sess := c.login(s)
				all := c.sessionReads(s, sess).and(c.sessionStores(s)).and(c.sessionEnds(s))
				c.strike()
				c.work(all)
				c.stillLoggedIn(s, sess)
				c.heal()
				c.stillLoggedIn(s, sess)
				c.work(all)
			},
		},
		"ratelimit": {
			text: "Everything works, with more round trips.",
			check: func(c *check) {
				limiters := c.limiters(perDecade(5), 0)
				c.work(c.take(limiters))
				c.strike()
				c.work(c.take(limiters).and(c.reset(limiters)))
				c.remaining(limiters, 3)
				c.heal()
				c.work(c.take(limiters))
				c.remaining(limiters, 2)
			},
		},
		"ranking": {
			text: "On a board with default options, everything works except `IncrementOnce`, `Merge` and `Replace`. They can return the TRYAGAIN error until the slot has moved.",
			check: func(c *check) {
				boards := c.boards()
				plain := map[string]*ranking.Leaderboard{"plain": boards["plain"]}
				writes, once := c.boardWrites(plain), ops{}
				once["IncrementOnce"] = writes["IncrementOnce on plain"]
				delete(writes, "IncrementOnce on plain")
				c.strike()
				c.work(c.boardReads(plain).and(writes))
				c.refused(once, redis.IsTryAgainError, neverSent...)
				c.score(plain, "erin", 1)
				c.heal()
				c.work(once)
				c.score(plain, "frank", 1)
				c.score(boards, "alice", 10)
			},
		},
		"lock": {
			text: "`Lock` and `Release` can return the TRYAGAIN error until the slot has moved. Leases are renewed. A failed `Release` can be repeated.",
			check: func(c *check) {
				l, name := c.locker(&lock.Options{TTL: longLease}), c.name()
				held, others := c.hold(l, name), c.acquisitions(l)
				given := c.holdLong()
				delete(others, "RLock") // readers and permits have no fence, so these can succeed
				delete(others, "Acquire")
				c.strike()
				c.refused(others, redis.IsTryAgainError, notAcquired...)
				until := time.Now().Add(longLease)
				c.eventually(func() bool { return held.Deadline().After(until) }, "it is renewed beyond its TTL")
				err := given.Release(c)
				require.True(c, redis.IsTryAgainError(err), "%v", err)
				require.NotErrorIs(c, err, lock.ErrLost)
				c.heal()
				require.NoError(c, given.Release(c))
				require.NoError(c, held.Release(c))
				c.work(others)
			},
		},
	},
}
