package batch

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/topology"
)

// A router is the handler of a Cluster or a Ring. It enables batching on each server when concurrent
// calls first go there. OnNewNode would miss the servers that the client knows already.
type router struct {
	serverOf      func(ctx context.Context, key string) (topology.Client, error)
	readsReplicas bool
	mode          mode
	calls         atomic.Int32 // number of calls in flight
}

func newRouter(c topology.Client, mode mode) *router {
	return &router{serverOf: topology.ServerOf(c), readsReplicas: topology.ReadsReplicas(c), mode: mode}
}

func (r *router) process(ctx context.Context, next *chain, cmd redis.Cmder) error {
	calls := r.calls.Add(1)
	defer r.calls.Add(-1)
	if calls > fewCalls || r.mode == always {
		r.enableServer(ctx, cmd)
	}
	return next.process(ctx, cmd)
}

// pipeline passes the reads of one key, such as a session's, to the client of its server. A cluster
// client would write them to a connection itself, bypassing that server's hooks.
func (r *router) pipeline(ctx context.Context, next *chain, cmds []redis.Cmder) error {
	calls := r.calls.Add(1)
	defer r.calls.Add(-1)
	if (calls <= fewCalls && r.mode == whenBusy) || r.readsReplicas || !isShortRead(cmds) {
		return next.pipeline(ctx, cmds)
	}
	server, ok := r.enableServer(ctx, cmds...)
	if !ok {
		return next.pipeline(ctx, cmds)
	}
	var before [maxCommands]error
	for i, cmd := range cmds {
		before[i] = cmd.Err()
	}
	_, err := server.Pipelined(ctx, func(p redis.Pipeliner) error { return p.BatchProcess(ctx, cmds...) })
	if !errors.Is(err, redis.ErrClosed) && !slices.ContainsFunc(cmds, isRefused) {
		return err
	}
	// The slot may have moved, or the server has left the cluster. Reads are safe to send again.
	for i, cmd := range cmds {
		cmd.SetErr(before[i])
	}
	return next.pipeline(ctx, cmds)
}

// enableServer makes the server of cmds batch, and returns it. The result is false if the server is
// unknown or cmds go to several; go-redis then routes them, or reports why it cannot.
func (r *router) enableServer(ctx context.Context, cmds ...redis.Cmder) (topology.Client, bool) {
	var server topology.Client
	for _, cmd := range cmds {
		key, ok := firstKey(cmd)
		if !ok {
			return nil, false
		}
		owner, err := r.serverOf(ctx, key)
		if err != nil || (server != nil && owner != server) {
			return nil, false
		}
		server = owner
	}
	return server, enable(server, r.mode) == nil
}

func isRefused(cmd redis.Cmder) bool {
	return rediscall.IsServerError(cmd.Err()) && !errors.Is(cmd.Err(), redis.Nil)
}
