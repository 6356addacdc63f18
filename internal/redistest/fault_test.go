package redistest_test

import (
	"context"
	"fmt"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
)

// newIncrement returns a script that no server has cached, and a key for it to increment.
func newIncrement() (*redis.Script, []string) {
	id := redistest.ID()
	return redis.NewScript(`return redis.call('INCR', KEYS[1]) -- ` + id), []string{id}
}

func loseReply(cmd redis.Cmder, send func() error) error {
	_ = send()
	cmd.SetErr(io.EOF)
	return io.EOF
}

func TestLostReplySkipsNoScript(t *testing.T) {
	t.Parallel()
	for name, lossy := range map[string]func(*testing.T, *redistest.Server) *redis.Client{
		"DropReplies": func(t *testing.T, s *redistest.Server) *redis.Client {
			p := s.Proxy(t)
			p.DropReplies(1)
			return p.Client(t, noRetries)
		},
		"CloseAfter": func(t *testing.T, s *redistest.Server) *redis.Client {
			p := s.Proxy(t)
			p.CloseAfter(1, "evalsha")
			c := p.Client(t, noRetries)
			other, keys := newIncrement()
			require.NoError(t, other.Eval(t.Context(), c, keys).Err(), "another EVAL meets no fault")
			return c
		},
		"OnCommand": func(t *testing.T, s *redistest.Server) *redis.Client {
			c := s.Client(t)
			c.AddHook(redistest.OnCommand(t, "evalsha", loseReply))
			return c
		},
	} {
		t.Run(name, func(t *testing.T) {
			redistest.Run(t, func(t *testing.T, s *redistest.Server) {
				incr, keys := newIncrement()
				c := lossy(t, s)
				sent := redistest.Count(c)
				require.Error(t, incr.Run(t.Context(), c, keys).Err())
				require.Equal(t, "1", s.Client(t).Get(t.Context(), keys[0]).Val(), "the script was executed")
				require.NotContains(t, sent.Commands(), "script")
			})
		})
	}
}

func TestStallSkipsNoScript(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		n, direct := s.Network(t), s.Client(t)
		c := n.Client(t, noRetries)
		redistest.FillPool(t, c, 1)
		incr, keys := newIncrement()
		ended := n.Interrupt(redistest.Stall, time.Minute)
		require.Error(t, incr.Run(t.Context(), c, keys).Err())
		require.Empty(t, direct.Get(t.Context(), keys[0]).Val())
		<-ended
		redistest.Sleep(0)
		require.Equal(t, "1", direct.Get(t.Context(), keys[0]).Val(), "the script was executed after the stall")
	})
}

func TestBlackHoleSkipsNoScript(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	p := s.Proxy(t)
	c := p.Client(t, noRetries, func(o *redis.Options) { o.ReadTimeout = redistest.Patience })
	redistest.FillPool(t, c, 1)
	incr, keys := newIncrement()
	p.BlackHole(true)
	require.ErrorIs(t, incr.EvalSha(t.Context(), c, keys).Err(), redis.ErrNoScript)
}

// A recorder is a test whose errors and clean-ups another test inspects.
type recorder struct {
	testing.TB
	errors   []string
	cleanups []func()
}

func (r *recorder) Cleanup(f func()) { r.cleanups = append(r.cleanups, f) }

func (r *recorder) Errorf(format string, args ...any) {
	r.errors = append(r.errors, fmt.Sprintf(format, args...))
}

func TestFaultThatNeverFiresFailsTheTest(t *testing.T) {
	t.Parallel()
	type arm func(t testing.TB, s *redistest.Server) *redis.Client
	faults := map[string]arm{
		"Proxy": func(t testing.TB, s *redistest.Server) *redis.Client {
			p := s.Proxy(t)
			p.CloseBefore(1, "incr")
			return p.Client(t, noRetries)
		},
		"OnCommand": func(t testing.TB, s *redistest.Server) *redis.Client {
			c := s.Client(t)
			c.AddHook(redistest.OnCommand(t, "incr", loseReply))
			return c
		},
	}
	errorsOf := func(s *redistest.Server, fault arm, sends bool) []string {
		r := &recorder{TB: t}
		if c := fault(r, s); sends {
			require.Error(t, c.Incr(context.Background(), "n").Err())
		}
		for _, cleanup := range slices.Backward(r.cleanups) {
			cleanup()
		}
		return r.errors
	}
	check := func(t *testing.T, s *redistest.Server, fault arm) {
		require.Empty(t, errorsOf(s, fault, true))
		errors := errorsOf(s, fault, false)
		require.Len(t, errors, 1)
		require.Contains(t, errors[0], "a fault never fired; it was armed at fault_test.go:")
	}
	for name, fault := range faults {
		t.Run(name, func(t *testing.T) { check(t, redistest.Mini(t), fault) })
	}
	for _, outage := range redistest.Outages {
		t.Run(string(outage), func(t *testing.T) {
			redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
				check(t, s, func(t testing.TB, s *redistest.Server) *redis.Client {
					n := s.Network(t)
					n.Begin(outage)
					return n.Client(t, noRetries)
				})
			})
		})
	}
	require.Empty(t, errorsOf(redistest.Mini(t), func(t testing.TB, s *redistest.Server) *redis.Client {
		p, n := s.Proxy(t), s.Network(t)
		p.MayMiss()
		p.DropReplies(1)
		n.MayMiss()
		n.Begin(redistest.Stall)
		return nil
	}, false))
}
