package rediscall_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/internal/script"
)

func TestLostReply(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		p, ctx, key := s.Proxy(t), context.Background(), redistest.ID()
		direct := s.Client(t)
		counted := func() int { n, _ := direct.Get(ctx, key).Int(); return n }
		for name, redisClient := range clients(t, p) {
			t.Run(name, func(t *testing.T) {
				c := client(t, redisClient)
				direct.Del(ctx, key)
				_, err := count.NoRetry().Int(ctx, c, script.Keys{key})
				require.NoError(t, err)
				p.DropReplies(1, "evalsha")
				_, err = count.NoRetry().Int(ctx, c, script.Keys{key})
				require.True(t, rediscall.MayHaveExecuted(err), "%v", err)
				require.Equal(t, 2, counted())

				p.CloseAfter(1, "evalsha")
				_, err = count.NoRetry().Int(ctx, c, script.Keys{key})
				require.True(t, rediscall.MayHaveExecuted(err), "%v", err)
				require.Equal(t, 3, counted())

				p.DropReplies(1, "evalsha")
				_, err = count.Int(ctx, c, script.Keys{key})
				require.NoError(t, err)
				require.Equal(t, 5, counted(), "a repeatable script runs again")
			})
		}
	})
}

func TestErrorOfDialing(t *testing.T) {
	t.Parallel()
	unknown := &tls.CertificateVerificationError{Err: x509.UnknownAuthorityError{}}
	for _, c := range []struct {
		cause error
		obeys bool
	}{{refused, false}, {refused, true}, {unknown, false}, {unknown, true}} {
		redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
			redisClient := s.Client(t, func(o *redis.Options) {
				o.ContextTimeoutEnabled, o.DialerRetryTimeout = c.obeys, 10*time.Millisecond
				o.Dialer = func(context.Context, string, string) (net.Conn, error) { return nil, c.cause }
			})
			defer redistest.Sleep(time.Minute) // go-redis stops dialing
			defer redisClient.Close()
			client, err := rediscall.NewClient(redisClient, 500*time.Millisecond)
			require.NoError(t, err)
			for _, sc := range []*script.Script{count, count.NoRetry()} {
				_, err = sc.Int(context.Background(), client, script.Keys{"k"})
				require.ErrorContains(t, err, c.cause.Error())
				require.True(t, rediscall.IsUnsent(err), "%v", err)
				require.False(t, rediscall.MayHaveExecuted(err), "%v", err)
			}
		})
	}
}

var refused = &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}

// replying returns errors for the first commands instead of sending them.
type replying struct {
	redispatterns.Client
	errs []error
	sent atomic.Int32
}

func (r *replying) Process(ctx context.Context, cmd redis.Cmder) error {
	if n := int(r.sent.Add(1)); n <= len(r.errs) && r.errs[n-1] != nil {
		cmd.SetErr(r.errs[n-1])
		return r.errs[n-1]
	}
	return r.Client.Process(ctx, cmd)
}

// errorOf returns the error that go-redis returns if the server replies with text.
func errorOf(t *testing.T, text string) error {
	t.Helper()
	s := redistest.Mini(t)
	s.Mini.SetError(text)
	return s.Client(t, func(o *redis.Options) { o.MaxRetries = -1 }).Get(context.Background(), "x").Err()
}

func TestNoRetryRepeatsWhatWasNotExecuted(t *testing.T) {
	t.Parallel()
	moving := errorOf(t, "TRYAGAIN Multiple keys request during rehashing of slot")
	for _, again := range []error{moving, refused, redis.ErrPoolTimeout, redis.ErrPoolExhausted} {
		redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
			ctx, base, key := context.Background(), s.Client(t), script.Keys{"k"}
			n, err := count.NoRetry().Int(ctx, client(t, &replying{Client: base, errs: []error{again, again, again}}), key)
			require.NoError(t, err)
			require.EqualValues(t, 1, n)

			always := slices.Repeat([]error{again}, 200)
			c := &replying{Client: base, errs: always}
			began := time.Now()
			_, err = count.NoRetry().Int(ctx, client(t, c), key)
			require.ErrorIs(t, err, again)
			require.False(t, rediscall.MayHaveExecuted(err))
			if again == moving { // which takes longer
				require.InDelta(t, 3, time.Since(began).Seconds(), 0.2)
			} else {
				require.EqualValues(t, 4, c.sent.Load())
			}

			c = &replying{Client: base, errs: always}
			soon, cancel := context.WithTimeout(ctx, 5*time.Millisecond)
			defer cancel()
			_, err = count.NoRetry().Int(soon, client(t, c), key)
			require.ErrorIs(t, err, again)
			require.EqualValues(t, 1, c.sent.Load(), "ctx limits the attempts")
		})
	}
	for _, final := range []error{errors.New("x"), fmt.Errorf("read: %w", context.DeadlineExceeded)} {
		c := &replying{Client: redistest.Mini(t).Client(t), errs: []error{final}}
		_, err := count.NoRetry().Int(context.Background(), client(t, c), script.Keys{"k"})
		require.NotErrorIs(t, err, context.DeadlineExceeded, "the caller's context has not ended")
		require.ErrorIs(t, err, final)
		require.True(t, rediscall.MayHaveExecuted(err), "%v", final)
		require.EqualValues(t, 1, c.sent.Load())
	}
}

// The error is that of the last attempt, but the first one may have been executed.
func TestNoConnectionAfterLostReply(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		c := &replying{Client: s.Client(t), errs: []error{io.ErrUnexpectedEOF, refused, refused, refused}}
		_, err := count.Int(context.Background(), client(t, c), script.Keys{"k"})
		require.ErrorIs(t, err, refused)
		require.False(t, rediscall.IsUnsent(err))
		require.False(t, rediscall.MayHaveExecuted(err), "it can be repeated")
	})
}

// This test does not use virtual time, because go-redis shares the timers of full pools between tests.
func TestFullPool(t *testing.T) {
	t.Parallel()
	ctx := context.Background()
	redisClient := redistest.Mini(t).Client(t, func(o *redis.Options) { o.PoolSize, o.PoolTimeout = 1, time.Millisecond })
	held := redisClient.Conn() // the only connection
	require.NoError(t, held.Ping(ctx).Err())
	redisClient.AddHook(redistest.Around(func(_ []redis.Cmder, next func() error) error {
		err := next()
		if errors.Is(err, redis.ErrPoolTimeout) {
			_ = held.Close()
		}
		return err
	}))
	_, err := count.NoRetry().Int(ctx, client(t, redisClient), script.Keys{"k"})
	require.NoError(t, err)
}

// Like TLS connections, those of a virtual server do not show that they are dead until they are used.
func TestPoolOfDeadConnections(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		var conns []*mortalConn
		rdb := s.Client(t, func(o *redis.Options) {
			o.Dialer = func(context.Context, string, string) (net.Conn, error) {
				conn, err := s.Mini.Dial()
				conns = append(conns, &mortalConn{Conn: conn})
				return conns[len(conns)-1], err
			}
		})
		killPool := func() {
			redistest.FillPool(t, rdb, 50)
			for _, conn := range conns {
				conn.dead = true
			}
		}
		ctx, c, key, began := t.Context(), client(t, rdb), script.Keys{"k"}, time.Now()
		killPool()
		_, err := count.Int(ctx, c, key)
		require.NoError(t, err)
		require.Less(t, time.Since(began), 50*time.Millisecond)

		killPool()
		_, err = count.NoRetry().Int(ctx, c, key)
		require.True(t, rediscall.MayHaveExecuted(err), "%v", err)
		n, err := count.NoRetry().Int(ctx, c, key)
		require.NoError(t, err, "only one call fails")
		require.EqualValues(t, 2, n)
	})
}

type mortalConn struct {
	net.Conn
	dead bool
}

func (c *mortalConn) Write(p []byte) (int, error) {
	if c.dead {
		return 0, &net.OpError{Op: "write", Err: syscall.EPIPE}
	}
	return c.Conn.Write(p)
}
