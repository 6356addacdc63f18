package batch

import (
	"context"
	"sync/atomic"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/topology"
)

// The states of a call. A call moves from queued to one of the others, and stays there.
const (
	queued    int32 = iota // its batch has no connection yet
	sent                   // go-redis has begun to write it
	withdrawn              // its caller has given up, and it will never be written
)

// A call is one caller's share of a batch.
type call struct {
	state atomic.Int32
	cmds  [maxCommands]clone
}

// A clone is the copy of a caller's command in a batch. The caller may return before go-redis
// reads the reply.
type clone struct {
	redis.Cmder
	call *call
}

func newCall(cmds []redis.Cmder) *call {
	c := new(call)
	for i, cmd := range cmds {
		c.cmds[i] = clone{cmd.Clone(), c}
		c.cmds[i].SetErr(nil) // go-redis reports a broken connection only to commands without an error
	}
	return c
}

// NoRetry keeps go-redis from retrying the batch: only each caller knows whether that is safe.
func (*clone) NoRetry() bool { return true }

// Args marks the call as sent, because go-redis cannot write a command without its arguments.
//
// A withdrawn command cannot be removed from a pipeline that waits for a connection, so it becomes a
// no-op whose reply nobody reads. HELLO will not do: with a client-side cache, go-redis refuses a whole
// pipeline that contains one with arguments.
func (c *clone) Args() []any {
	c.call.state.CompareAndSwap(queued, sent)
	if c.call.state.Load() == withdrawn {
		c.Cmder = redis.NewCmd(context.Background(), topology.NoOp()...)
	}
	return c.Cmder.Args()
}

// withdraw prevents the call from being sent. It reports false if it is too late.
func (c *call) withdraw() bool { return c.state.CompareAndSwap(queued, withdrawn) }

// mustResendAlone reports whether Redis has not executed the call, and go-redis handles the cause better
// for a single command. The batch must have ended.
func (c *call) mustResendAlone(b *batch) bool {
	err := c.cmds[0].Err()
	if c.state.Load() == queued {
		// After a full pool or a refused connection, a second try would only wait again. Any other error
		// would be mistaken for a lost reply.
		return !rediscall.IsUnsent(err)
	}
	// go-redis drops its connection to a former primary only if the first command of a pipeline is refused.
	return isFromFormerPrimary(err) && !isFromFormerPrimary(b.cmds[0].Err())
}

func isFromFormerPrimary(err error) bool {
	if err == nil {
		return false
	}
	_, moved := redis.IsMovedError(err)
	return moved || redis.IsReadOnlyError(err)
}

// deliver copies the replies to the caller's commands, and returns the first error.
func (c *call) deliver(cmds []redis.Cmder) (first error) {
	for i, cmd := range cmds {
		cmd, _ = rediscall.Unwrap(cmd)
		reply := c.cmds[i].Cmder
		copierOf(cmd)(cmd, reply)
		cmd.SetErr(reply.Err())
		if first == nil {
			first = reply.Err()
		}
	}
	return first
}
