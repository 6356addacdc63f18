package system_test

import (
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/ranking"
	"github.com/redispatterns/redispatterns/ranking/sharded"
	"github.com/redispatterns/redispatterns/ratelimit"
	"github.com/redispatterns/redispatterns/session"
)

// serviceTag puts the keys of a service in one slot, except those of its sharded board.
const serviceTag = "{service}"

// A service uses all packages through one client.
type service struct {
	store   *session.Store[user]
	token   string // of a session that exists
	limiter *ratelimit.Limiter
	board   *ranking.Leaderboard
	shards  *sharded.Leaderboard
	locks   *lock.Locker
}

func newService(t *testing.T, c redispatterns.Client) *service {
	t.Helper()
	s := &service{
		store:   redistest.Must[*session.Store[user]](t)(session.New[user](c, &session.Options{Prefix: serviceTag, UserField: "user_id", Timeout: patient})),
		limiter: redistest.Must[*ratelimit.Limiter](t)(ratelimit.NewTokenBucket(c, "api", ratelimit.PerSecond(1000), &ratelimit.Options{Timeout: patient})),
		board:   redistest.Must[*ranking.Leaderboard](t)(ranking.New(c, serviceTag, nil)),
		shards:  redistest.Must[*sharded.Leaderboard](t)(sharded.New(c, "world", 2, nil)),
		locks:   redistest.Must[*lock.Locker](t)(lock.New(c, &lock.Options{TTL: time.Minute})),
	}
	t.Cleanup(func() { _ = s.locks.Close() })
	s.token = s.logIn(t)
	_, err := s.board.Set(ctx, "alice", 1)
	require.NoError(t, err)
	return s
}

func (s *service) logIn(t *testing.T) (token string) {
	t.Helper()
	sess, err := s.store.Start(ctx, user{Name: "alice"})
	require.NoError(t, err)
	return sess.Token()
}

// idempotent returns calls that are retried after a lost reply.
func (s *service) idempotent() ops {
	return ops{
		"session Load":   func(ctx context.Context) error { _, err := s.store.Load(ctx, s.token); return err },
		"session List":   func(ctx context.Context) error { _, err := s.store.List(ctx, "alice"); return err },
		"session EndAll": func(ctx context.Context) error { return s.store.EndAll(ctx, "bob") },
		"ratelimit Peek": func(ctx context.Context) error { _, err := s.limiter.Peek(ctx, serviceTag); return err },
		"ranking Set":    func(ctx context.Context) error { _, err := s.board.Set(ctx, "bob", 2); return err },
		"ranking Get":    func(ctx context.Context) error { _, err := s.board.Get(ctx, "alice"); return err },
		"ranking Top":    func(ctx context.Context) error { _, err := s.board.Top(ctx, 3); return err },
		"sharded Top":    func(ctx context.Context) error { _, err := s.shards.Top(ctx, 3); return err },
		"lock Status":    func(ctx context.Context) error { _, err := s.locks.Mutex(serviceTag).Status(ctx); return err },
		"session Start":  func(ctx context.Context) error { _, err := s.store.Start(ctx, user{}); return err },
		"lock Do": func(ctx context.Context) error {
			return lock.Do(ctx, s.locks.Mutex(serviceTag+redistest.ID()).TryLock, func(context.Context, *lock.Lease) error { return nil })
		},
	}
}

// atMostOnce returns calls that are not.
func (s *service) atMostOnce() ops {
	return ops{
		"ratelimit Allow":   func(ctx context.Context) error { _, err := s.limiter.Allow(ctx, serviceTag); return err },
		"ranking Increment": func(ctx context.Context) error { _, err := s.board.Increment(ctx, "alice", 1); return err },
		"lock ForceUnlock":  func(ctx context.Context) error { return s.locks.Mutex(serviceTag).ForceUnlock(ctx) },
	}
}

func (s *service) all() ops { return s.idempotent().and(s.atMostOnce()) }

// succeed runs each operation once.
func (o ops) succeed(t *testing.T) {
	t.Helper()
	for name, op := range o {
		require.NoError(t, op(ctx), name)
	}
}
