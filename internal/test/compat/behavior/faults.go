package main

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"sync/atomic"
	"syscall"

	"github.com/alicebob/miniredis/v2/server"
	"github.com/redis/go-redis/v9"
)

// The faults are implemented here, not taken from redistest, so that they are the same in every release.
// One may never fire, because a call may fail before it reaches Redis.
var faults = map[string]func(*world){
	"refused":    func(w *world) { w.network.refuses.Store(true) },
	"reply lost": func(w *world) { w.network.losesReply.Store(true) },
	"hangs":      func(w *world) { w.network.hangs.Store(true) },
	"read-only":  func(w *world) { w.network.isReadOnly.Store(true) },
	"key gone":   func(w *world) { w.server.Mini.FlushAll() },
	"canceled":   func(w *world) { w.cancel() },
	"closed": func(w *world) {
		for _, c := range w.clients {
			check(c.Close())
		}
	},
	"wrong type": func(w *world) {
		for _, key := range w.server.Mini.Keys() {
			w.server.Mini.Del(key)
			must(w.server.Mini.Push(key, "element"))
		}
	},
}

// faultSets returns no fault, each fault alone, and the pairs that can occur together.
func faultSets() [][]string {
	sets := [][]string{nil, {"key gone", "canceled"}, {"key gone", "closed"}, {"canceled", "closed"}}
	for name := range faults {
		sets = append(sets, []string{name})
	}
	for _, name := range []string{"refused", "reply lost", "read-only"} { // A closed client notices none of these.
		sets = append(sets, []string{name, "key gone"}, []string{name, "canceled"})
	}
	return sets
}

// inject applies faults, or lets another process interfere.
func (w *world) inject(names []string) {
	for _, name := range names {
		if fault, ok := faults[name]; ok {
			fault(w)
		} else {
			w.others[name]()
		}
	}
}

// refuseChannels makes Redis answer as it does to a new user of Redis 7.
func (w *world) refuseChannels() {
	w.server.Mini.Server().SetPreHook(func(peer *server.Peer, name string, _ ...string) bool {
		if name == "SUBSCRIBE" {
			peer.WriteError("NOPERM this user has no permissions to access one of the channels used as arguments")
		}
		return name == "SUBSCRIBE"
	})
}

// A network is a redis.Hook that injects faults. A lost reply happens once, and the others last.
type network struct {
	refuses, losesReply, hangs, isReadOnly atomic.Bool
}

var (
	handshakes = []string{"hello", "select", "client"}
	writes     = []string{"eval", "evalsha", "set", "del", "unlink", "incrby", "pexpire", "hset", "hdel", "zadd", "zrem"}
)

func (n *network) heal() {
	for _, fault := range []*atomic.Bool{&n.refuses, &n.losesReply, &n.hangs, &n.isReadOnly} {
		fault.Store(false)
	}
}

func (n *network) DialHook(next redis.DialHook) redis.DialHook { return next }

func (n *network) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		return n.send(ctx, []redis.Cmder{cmd}, func(ctx context.Context, cmds []redis.Cmder) error { return next(ctx, cmds[0]) })
	}
}

func (n *network) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error { return n.send(ctx, cmds, next) }
}

func (n *network) send(ctx context.Context, cmds []redis.Cmder, next redis.ProcessPipelineHook) (err error) {
	switch {
	case slices.Contains(handshakes, cmds[0].Name()):
		return next(ctx, cmds)
	case n.refuses.Load():
		err = &net.OpError{Op: "dial", Net: "tcp", Err: syscall.ECONNREFUSED}
	case n.hangs.Load():
		ctx, cancel := context.WithTimeout(ctx, patience)
		defer cancel()
		<-ctx.Done()
		err = &net.OpError{Op: "read", Net: "tcp", Err: os.ErrDeadlineExceeded}
	case n.isReadOnly.Load() && slices.ContainsFunc(cmds, func(c redis.Cmder) bool { return slices.Contains(writes, c.Name()) }):
		// Only a reply makes go-redis build its type for this error.
		err = next(ctx, []redis.Cmder{redis.NewCmd(ctx, "eval", "return {err = 'READONLY You cannot write against a replica.'}", 0)})
	default:
		err = next(ctx, cmds)
		wasExecuted := err == nil || errors.Is(err, redis.Nil) // unlike after NOSCRIPT
		if !wasExecuted || !n.losesReply.Swap(false) {
			return err
		}
		err = io.EOF
	}
	for _, cmd := range cmds {
		cmd.SetErr(err)
	}
	return err
}
