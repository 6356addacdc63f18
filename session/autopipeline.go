package session

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns"
)

// autoPipelined wraps an AutoPipeliner of go-redis, which merges single commands of different callers but
// sends each pipeline separately. While many calls are in flight, the wrapper splits pipelines into single
// commands, so that they are merged. With few calls there is nothing to merge with, and it keeps the pipeline.
type autoPipelined struct {
	redispatterns.Client
	calls atomic.Int32 // the number of calls in flight
}

// fewCalls is the number of concurrent calls up to which pipelines are not split.
const fewCalls = 8

func (m *autoPipelined) Process(ctx context.Context, cmd redis.Cmder) error {
	_, err := m.Pipelined(ctx, func(p redis.Pipeliner) error { return p.Process(ctx, cmd) })
	return err
}

func (m *autoPipelined) Pipelined(ctx context.Context, fn func(redis.Pipeliner) error) ([]redis.Cmder, error) {
	defer m.calls.Add(-1)
	inFlight := m.calls.Add(1)
	if inFlight <= fewCalls {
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

// wait sends a command and waits for its reply, even if the AutoPipeliner is asynchronous.
func (m *autoPipelined) wait(ctx context.Context, cmd redis.Cmder) {
	_ = m.Client.Process(ctx, noRetry{cmd})
	_ = cmd.Err() // blocks until the reply has arrived
}

// noRetry keeps go-redis from retrying a command. All commands get it, because an AutoPipeliner merges only
// commands with the same setting.
type noRetry struct{ redis.Cmder }

func (noRetry) NoRetry() bool { return true }
