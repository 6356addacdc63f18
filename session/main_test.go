package session_test

import (
	"context"
	"io"
	"log"
	"log/slog"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/session"
)

func TestMain(m *testing.M) {
	slog.SetDefault(slog.New(slog.DiscardHandler)) // many tests cause failures
	log.SetOutput(os.Stderr)
	redistest.Main(m)
}

type role string

type user struct {
	UserID   int64  `redis:"user_id"`
	Username string `redis:"username"`
	Role     role   `redis:"role"`
}

var (
	ctx     = context.Background()
	tanaka  = user{UserID: 42, Username: "tanaka", Role: "admin"}
	indexed = session.Options{UserField: "user_id"}
)

func increment(u *user) error {
	u.UserID++
	return nil
}

func newStore[T any](t testing.TB, c redispatterns.Client, opts *session.Options) *session.Store[T] {
	t.Helper()
	s, err := session.New[T](c, opts)
	require.NoError(t, err)
	return s
}

func start[T any](t testing.TB, s *session.Store[T], data T) *session.Session[T] {
	t.Helper()
	sess, err := s.Start(ctx, data)
	require.NoError(t, err)
	return sess
}

func load[T any](t testing.TB, s *session.Store[T], token string) *session.Session[T] {
	t.Helper()
	sess, err := s.Load(ctx, token)
	require.NoError(t, err)
	return sess
}

func second[T any](_ T, err error) error { return err }

// requireTTL checks that a session expires, and does so within the given time.
func requireTTL(t testing.TB, c redis.Cmdable, id string, most time.Duration) {
	t.Helper()
	ttl, err := c.PTTL(ctx, "session:"+id).Result()
	require.NoError(t, err)
	require.Greater(t, ttl, time.Duration(0))
	require.LessOrEqual(t, ttl, most)
}

func exists(t testing.TB, c redis.Cmdable, id string) bool {
	t.Helper()
	n, err := c.Exists(ctx, "session:"+id).Result()
	require.NoError(t, err)
	return n == 1
}

func requireGone(t testing.TB, c redis.Cmdable, id string) {
	t.Helper()
	require.False(t, exists(t, c, id), "the key is there")
}

// onScript is called before each script that a client sends outside a pipeline.
type onScript func(redis.Cmder)

func (onScript) DialHook(next redis.DialHook) redis.DialHook { return next }

func (onScript) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

func (f onScript) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		if strings.HasPrefix(cmd.Name(), "eval") {
			f(cmd)
		}
		return next(ctx, cmd)
	}
}

// lostReply is called after each command that a client sends outside a pipeline. If it returns true,
// the client gets no reply.
type lostReply func() bool

func (lostReply) DialHook(next redis.DialHook) redis.DialHook { return next }

func (lostReply) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

func (f lostReply) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		err := next(ctx, cmd)
		if err == nil && f() {
			err = io.ErrUnexpectedEOF
			cmd.SetErr(err)
		}
		return err
	}
}

// afterEntry is called after each round trip that begins with a script on the index of user 42.
type afterEntry func()

func (afterEntry) DialHook(next redis.DialHook) redis.DialHook { return next }

func (afterEntry) ProcessHook(next redis.ProcessHook) redis.ProcessHook { return next }

func (f afterEntry) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error {
		err := next(ctx, cmds)
		if cmds[0].Name() == "eval" && cmds[0].Args()[3] == "session:~user:42" {
			f()
		}
		return err
	}
}
