package session

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns"
)

// An autoPipelined client lets an AutoPipeliner merge commands of different calls only if many calls are
// under way. With 128 callers this makes reads about twice as fast, because an AutoPipeliner sends
// each pipeline by itself. A single caller would wait for others in vain, so it uses a pipeline.
type autoPipelined struct {
	redispatterns.Client
	calls atomic.Int32 // under way
}

const fewCalls = 8

func (m *autoPipelined) Process(ctx context.Context, cmd redis.Cmder) error {
	_, err := m.Pipelined(ctx, func(p redis.Pipeliner) error { return p.Process(ctx, cmd) })
	return err
}

func (m *autoPipelined) Pipelined(ctx context.Context, fn func(redis.Pipeliner) error) ([]redis.Cmder, error) {
	defer m.calls.Add(-1)
	if m.calls.Add(1) <= fewCalls {
		return m.Client.Pipelined(ctx, fn)
	}
	var pipeline redis.Pipeline // only collects the commands
	if err := fn(&pipeline); err != nil {
		return nil, err
	}
	cmds := pipeline.Cmds()
	var all sync.WaitGroup
	for _, cmd := range cmds[1:] {
		all.Go(func() { m.wait(ctx, cmd) })
	}
	m.wait(ctx, cmds[0])
	all.Wait()
	for _, cmd := range cmds {
		if err := cmd.Err(); err != nil {
			return cmds, err
		}
	}
	return cmds, nil
}

// wait sends a command and waits for the reply, for which an asynchronous AutoPipeliner does not
// wait.
func (m *autoPipelined) wait(ctx context.Context, cmd redis.Cmder) {
	_ = m.Client.Process(ctx, once{cmd})
	_ = cmd.Err()
}

// once keeps go-redis from repeating a command. An AutoPipeliner only merges commands that agree in
// this.
type once struct{ redis.Cmder }

func (once) NoRetry() bool { return true }
