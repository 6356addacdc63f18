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

// onScript is called before each script that a client sends outside a pipeline, except for NOSCRIPT.
func onScript(fn func(redis.Cmder)) redistest.Fault {
	return func(cmd redis.Cmder, send func() error) error {
		if strings.HasPrefix(cmd.Name(), "eval") {
			fn(cmd)
		}
		return send()
	}
}

// lostReply is called after each command that a client sends outside a pipeline. If it returns true,
// the client gets no reply.
func lostReply(lose func() bool) redistest.AroundCommand {
	return func(cmd redis.Cmder, send func() error) error {
		err := send()
		if err == nil && lose() {
			err = io.ErrUnexpectedEOF
			cmd.SetErr(err)
		}
		return err
	}
}

// afterEntry is called after each round trip that begins with a script on the index of user 42.
func afterEntry(fn func()) redistest.Around {
	return func(cmds []redis.Cmder, send func() error) error {
		err := send()
		if cmds[0].Name() == "eval" && cmds[0].Args()[3] == "session:~user:42" {
			fn()
		}
		return err
	}
}
