// Package batch sends the commands of concurrent calls to one server in one pipeline.
//
// It is the innermost go-redis hook of each server's client, so that the other hooks see every
// command with its caller's context, and a cluster client follows redirections as usual. A call never
// waits for a timer or for an earlier round trip: the first call of a batch yields the processor
// once, and the calls that arrive meanwhile join it.
package batch

import (
	"context"
	"errors"
	"fmt"
	"reflect"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/topology"
)

// enabled is the set of clients that already batch.
var enabled topology.HookableSet

// A mode says when calls are batched.
type mode int

const (
	whenBusy mode = iota // only if more than fewCalls are in flight
	always               // even a lone call
)

// Enable makes c batch the commands that package rediscall sends.
func Enable(c topology.Client) error { return enable(c, whenBusy) }

// Force is like Enable, but sends even a lone call as a batch. With it, fault tests reach the code
// that otherwise runs only under load.
func Force(c topology.Client) error { return enable(c, always) }

func enable(c topology.Client, mode mode) error {
	if v := reflect.ValueOf(c); !v.IsValid() || (v.Kind() == reflect.Pointer && v.IsNil()) {
		return errors.New("the client is nil")
	}
	client, ok := topology.AsHookable(c)
	if !ok {
		return fmt.Errorf("the client is a %T; pass the *redis.Client, *redis.ClusterClient or *redis.Ring behind it", c)
	}
	isNew := enabled.Add(client)
	if !isNew {
		return nil
	}
	if topology.IsSingle(client) {
		install(client, newServer(client, mode))
	} else {
		install(client, newRouter(client, mode))
	}
	return nil
}

// A server batches the commands for one Redis server. Reads and writes are batched separately, so that reads
// continue while Redis pauses writes for a failover.
type server struct{ reads, writes lane }

func newServer(c topology.Client, mode mode) *server {
	obeys := topology.ObeysDeadlines(c)
	return &server{reads: lane{obeysDeadlines: obeys, mode: mode}, writes: lane{obeysDeadlines: obeys, mode: mode}}
}

func (s *server) process(ctx context.Context, next *chain, cmd redis.Cmder) error {
	alone := func() error { return next.process(ctx, cmd) }
	switch name := cmd.Name(); {
	case isRead(name):
		return s.reads.do(ctx, next.pipeline, alone, cmd)
	case isWrite(name):
		return s.writes.do(ctx, next.pipeline, alone, cmd)
	}
	return alone()
}

func (s *server) pipeline(ctx context.Context, next *chain, cmds []redis.Cmder) error {
	alone := func() error { return next.pipeline(ctx, cmds) }
	if !isShortRead(cmds) {
		return alone() // lease renewals, for example, get their own connection
	}
	return s.reads.do(ctx, next.pipeline, alone, cmds...)
}
