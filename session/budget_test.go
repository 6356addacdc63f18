package session_test

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/session"
)

// hangsOn returns a client whose pipelines hang if they have a command for key, as they do in a Cluster
// if the primary of that key hangs.
func hangsOn(t *testing.T, s *redistest.Server, key string) (c redispatterns.Client, end chan struct{}) {
	client, end := s.Client(t), make(chan struct{})
	client.AddHook(redistest.Around(func(cmds []redis.Cmder, send func() error) error {
		if slices.ContainsFunc(cmds, func(cmd redis.Cmder) bool { return slices.Contains(cmd.Args(), any(key)) }) {
			<-end
		}
		return send()
	}))
	return struct{ redispatterns.Client }{client}, end
}

// List also reads the index of format 1, which is in another slot than the index that a login writes.
func TestAbandonedPipelinesSpareAHealthyServer(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		c, end := hangsOn(t, s, "session:user:42")
		defer close(end)
		store := newStore[user](t, c, &indexed)
		var all sync.WaitGroup
		for range 120 {
			all.Go(func() { _, _ = store.List(ctx, "42") })
		}
		all.Wait()
		start(t, store, tanaka)
	})
}

// With MaxPerUser, the first renewal after a login by Rotate counts the index of format 1 too.
func TestHangingCrossSlotRenewalsSpareAHealthyServer(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		opts := &session.Options{UserField: "user_id", MaxPerUser: 5}
		direct := newStore[user](t, s.Client(t), opts)
		indexedOne, rotated := start(t, direct, tanaka), start(t, direct, user{})
		require.NoError(t, writes["rotate"](rotated, logIn))
		redistest.Sleep(10 * time.Minute)

		c, end := hangsOn(t, s, "session:user:42")
		defer close(end)
		store := newStore[user](t, c, opts)
		for range 5 {
			load(t, store, rotated.Token())
		}
		require.Less(t, time.Since(load(t, store, indexedOne.Token()).LastSeen), time.Minute)
	})
}
