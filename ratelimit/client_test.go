package ratelimit_test

import (
	"context"
	"net"
	"os"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/redistest"
)

// A faulty client can delay commands, return errors instead of sending them, or lose their replies.
// Its faults skip a NOSCRIPT round trip.
type faulty struct {
	*redis.Client
	t     *testing.T // fails if a fault never fires; nil after mayMiss
	fault atomic.Pointer[func(context.Context) error]
	lost  atomic.Pointer[lostReplies]
}

type lostReplies struct {
	left atomic.Int32
	fire func()
}

func newFaulty(t *testing.T, c *redis.Client) *faulty { return &faulty{Client: c, t: t} }

// mayMiss allows later faults to meet no command.
func (c *faulty) mayMiss() { c.t = nil }

func (c *faulty) mustFire() (fire func()) {
	if c.t == nil {
		return func() {}
	}
	return redistest.MustFire(c.t)
}

// set sets what happens before each command. If it returns an error, the command is not sent.
func (c *faulty) set(fault func(context.Context) error) {
	fire := c.mustFire()
	c.fault.Store(new(func(ctx context.Context) error {
		fire()
		return fault(ctx)
	}))
}

func (c *faulty) heal() { c.fault.Store(nil) }

// lose loses the replies to the next n commands.
func (c *faulty) lose(n int32) {
	lost := &lostReplies{fire: c.mustFire()}
	lost.left.Store(n)
	c.lost.Store(lost)
}

func (c *faulty) Process(ctx context.Context, cmd redis.Cmder) error {
	if c.fault.Load() != nil {
		if err := redistest.NoScript(ctx, cmd, c.Client.Process); err != nil {
			return err
		}
	}
	if fault := c.fault.Load(); fault != nil {
		if err := (*fault)(ctx); err != nil {
			cmd.SetErr(err)
			return err
		}
	}
	err := c.Client.Process(ctx, cmd)
	if lost := c.lost.Load(); lost != nil && !redis.HasErrorPrefix(err, "NOSCRIPT") && lost.left.Add(-1) >= 0 {
		lost.fire()
		cmd.SetErr(noReply)
		return noReply
	}
	return err
}

var noReply = &net.OpError{Op: "read", Net: "tcp", Err: os.ErrDeadlineExceeded}

// refuses is the fault of a server that does not run.
func refuses(context.Context) error {
	return &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
}

// replyTime returns the fault of a server that replies after d. The client waits for 20 seconds, or
// as long as the context allows if ContextTimeoutEnabled is set.
func (c *faulty) replyTime(d time.Duration) func(context.Context) error {
	return func(ctx context.Context) error {
		patience, cancel := context.WithTimeout(context.Background(), 20*time.Second)
		if c.Options().ContextTimeoutEnabled {
			patience, cancel = context.WithTimeout(ctx, 20*time.Second)
		}
		defer cancel()
		select {
		case <-time.After(d):
			return nil
		case <-patience.Done():
			return noReply
		}
	}
}

const never = time.Hour // as a reply time

// onFaulty runs fn in virtual time with clients that end a call with its context, and with others.
func onFaulty(t *testing.T, fn func(t *testing.T, c *faulty)) {
	t.Helper()
	for name, set := range map[string]func(*redis.Options){"ContextTimeoutEnabled": obeys, "default": func(*redis.Options) {}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
				c := newFaulty(t, s.Client(t, set, neverFull))
				defer time.Sleep(time.Minute) // until all clients have given up
				defer c.heal()
				fn(t, c)
			})
		})
	}
}

// neverFull is for virtual time: clients whose pool is full share timers.
func neverFull(o *redis.Options) { o.PoolSize = 1000 }

func obeys(o *redis.Options) { o.ContextTimeoutEnabled = true }

// unhurried is for real time: on a busy machine, no command times out.
func unhurried(o *redis.Options) { o.ReadTimeout = time.Minute }
