package lock_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2/server"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

func TestWaitersPollFastIfPublishFails(t *testing.T) {
	t.Parallel()
	var seen events
	virtual(t, &lock.Options{Observe: seen.observe}, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		require.NoError(t, s.Client(t).Ping(ctx).Err()) // starts the server
		s.Mini.Server().SetPreHook(func(peer *server.Peer, command string, _ ...string) bool {
			if command == "PUBLISH" {
				peer.WriteError("ERR not in this slot")
			}
			return command == "PUBLISH"
		})
		for held, most := range map[time.Duration]time.Duration{
			5 * time.Millisecond: 10 * time.Millisecond, 1100 * time.Millisecond: 100 * time.Millisecond,
		} {
			m := locks.Mutex(held.String())
			lease, began := mustLock(t, m), time.Now()
			time.AfterFunc(held, func() { _ = lease.Release(ctx) })
			must(t)(m.Lock(ctx))
			require.LessOrEqual(t, time.Since(began), held+most)
		}
		failed := slices.DeleteFunc(seen.take(), func(e lock.Event) bool { return e.Kind != lock.Failed })
		require.Len(t, failed, 1)
		require.ErrorContains(t, failed[0].Err, "PUBLISH fails in scripts")
	})
}

func TestFailingPublishIsLoggedOnce(t *testing.T) {
	s, _ := redistest.Own(t)
	c, log := s.Client(t), redistest.CaptureLog(t)
	require.NoError(t, c.Do(ctx, "acl", "setuser", "default", "-publish").Err())
	locks := newLocker(t, c, &lock.Options{Observe: new(events).observe})
	for _, name := range []string{"a", "b"} {
		lease := mustLock(t, locks.Mutex(name))
		next := waiting(t, c, locks.Mutex(name).Lock, name, 1)
		require.NoError(t, lease.Release(ctx))
		<-next
	}
	redistest.Eventually(t, func() bool { return logged(log, "PUBLISH fails in scripts") > 0 }, "it is logged")
	require.Equal(t, 1, logged(log, "PUBLISH fails in scripts"))
}

// lateSubscriber is a client whose subscriptions begin late.
type lateSubscriber struct{ redispatterns.Client }

func (c lateSubscriber) Subscribe(ctx context.Context, channels ...string) *redis.PubSub {
	time.Sleep(50 * time.Millisecond)
	return c.Client.Subscribe(ctx, channels...)
}

// The message about ForceUnlock is lost, because the holder does not listen yet.
func TestForceUnlockBeforeTheSubscription(t *testing.T) {
	t.Parallel()
	virtual(t, nil, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		lease := mustLock(t, newLocker(t, lateSubscriber{s.Client(t)}, nil).Mutex("x"))
		require.NoError(t, locks.Mutex("x").ForceUnlock(ctx))
		began := time.Now()
		<-lease.Context(ctx).Done()
		require.Less(t, time.Since(began), 100*time.Millisecond)
	})
}

// lastSubscription is a client that remembers its latest subscription.
type lastSubscription struct {
	redispatterns.Client
	subscription *redis.PubSub
}

func (c *lastSubscription) Subscribe(ctx context.Context, channels ...string) *redis.PubSub {
	c.subscription = c.Client.Subscribe(ctx, channels...)
	return c.subscription
}

// An open subscription keeps a goroutine of go-redis for ever, even if its client is closed.
func TestSubscriptionEndsIfTheClientIsClosedFirst(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		client := s.Client(t)
		c := &lastSubscription{Client: client}
		locks := newLocker(t, c, nil)
		require.NoError(t, mustLock(t, locks.Mutex("x")).Release(ctx))
		redistest.Sleep(time.Second)
		require.NoError(t, client.Close())
		redistest.Sleep(time.Second)
		require.NoError(t, locks.Close())
		redistest.Sleep(time.Second)
		require.ErrorIs(t, c.subscription.Close(), redis.ErrClosed, "it has been closed already")
	})
}
