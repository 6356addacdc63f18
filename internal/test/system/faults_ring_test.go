package system_test

import (
	"context"
	"errors"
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

var ringPause = fault{
	name:  "A shard of a Ring pauses",
	story: "A `redis.Ring` sends the keys of a silent shard to another one, and back when it replies again. No call reports this. Use Sentinel or Cluster instead.",
	start: ringOfTwo,
	cells: map[string]cell{
		"session": {
			loss: "logins, logouts",
			text: "`Load` returns `ErrNotFound`. A session that is ended meanwhile is valid again afterward.",
			check: func(c *check) {
				s := c.store()
				sess := c.login(s)
				token := sess.Token()
				c.strike()
				_, err := s.Load(c, token)
				require.ErrorIs(c, err, session.ErrNotFound)
				require.NoError(c, sess.End(c))
				c.heal()
				_, err = s.Load(c, token)
				require.NoError(c, err)
			},
		},
		"ratelimit": {
			loss: "counts",
			text: "Each key has its whole limit again on the other shard.",
			check: func(c *check) {
				limiters := c.limiters(perDecade(5), ratelimit.FailWithError)
				c.work(c.take(limiters))
				c.strike()
				c.remaining(limiters, 5)
				c.heal()
				c.remaining(limiters, 4)
			},
		},
		"ranking": {
			loss: "scores meanwhile",
			text: "Boards seem empty. Scores that are written meanwhile are gone afterward.",
			check: func(c *check) {
				boards := c.boards()
				c.strike()
				for name, b := range boards {
					_, err := b.Get(c, "alice")
					require.ErrorIs(c, err, ranking.ErrNotFound, name)
					_, err = b.Increment(c, "alice", 5)
					require.NoError(c, err, name)
				}
				c.heal()
				c.score(boards, "alice", 10)
			},
		},
		"lock": {
			loss: "mutual exclusion",
			text: "Another process can acquire a lock that is held.",
			check: func(c *check) {
				held := c.holdLong()
				c.strike()
				c.overtaken(held)
			},
		},
	},
}

// ringOfTwo starts two servers. The fault pauses the one that has the keys of the checks.
func ringOfTwo(t *testing.T) *world {
	_, a := redistest.Own(t)
	_, b := redistest.Own(t)
	servers := map[string]*redistest.Process{a.Addr: a, b.Addr: b}
	var paused atomic.Pointer[redistest.Process]
	w := &world{}
	w.connect = func() client {
		return redis.NewRing(&redis.RingOptions{
			Addrs: map[string]string{"a": a.Addr, "b": b.Addr}, ContextTimeoutEnabled: true, ReadTimeout: patient,
			// The verdict of the default heartbeat, without waiting for its timeouts.
			HeartbeatFrequency: 10 * time.Millisecond,
			HeartbeatFn: func(_ context.Context, shard *redis.Client) bool {
				return servers[shard.Options().Addr] != paused.Load()
			},
		})
	}
	awaitShards := func(ctx context.Context, n int) error {
		for _, c := range w.clients {
			for c.(*redis.Ring).Len() != n && ctx.Err() == nil {
				time.Sleep(2 * time.Millisecond)
			}
		}
		return ctx.Err()
	}
	w.strike = func(ctx context.Context) error {
		shard, err := w.clients[0].(*redis.Ring).GetShardClientForKey(w.tag)
		if err != nil {
			return err
		}
		paused.Store(servers[shard.Options().Addr])
		return errors.Join(paused.Load().Pause(), awaitShards(ctx, 1))
	}
	w.heal = func(ctx context.Context) error {
		paused.Store(nil)
		return errors.Join(a.Resume(), b.Resume(), awaitShards(ctx, 2))
	}
	return w
}
