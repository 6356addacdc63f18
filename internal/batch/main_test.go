package batch_test

import (
	"bytes"
	"context"
	"net"
	"runtime"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/redistest"
)

func TestMain(m *testing.M) {
	runtime.GOMAXPROCS(1) // calls meet only if processors are scarce
	redistest.Main(m)
}

const callers = 48

// crowd runs fn in many goroutines, and waits for them.
func crowd(fn func(i int)) {
	var all sync.WaitGroup
	for i := range callers {
		all.Go(func() { fn(i) })
	}
	all.Wait()
}

func key(i int) string { return "key:" + strconv.Itoa(i) }

// asConnect has the settings of redispatterns.Connect that matter here, and outlasts a busy machine.
func asConnect(o *redis.Options) {
	o.ContextTimeoutEnabled, o.PipelinePoolSize, o.ReadTimeout = true, -1, redistest.Patience
}

// A sender sends commands as the four packages do.
type sender struct{ *rediscall.Client }

func newSender(t *testing.T, c redispatterns.Client) sender {
	t.Helper()
	return sender{redistest.Must[*rediscall.Client](t)(rediscall.NewClient(c, redistest.Patience))}
}

func batched(t *testing.T, c redispatterns.Client) sender {
	t.Helper()
	require.NoError(t, redispatterns.Batch(c))
	return newSender(t, c)
}

// add is a write that must not be executed twice.
func (s sender) add(ctx context.Context, key string, n int) (int64, error) {
	return rediscall.RetryIfNotExecuted(ctx, s.Client, key, func(ctx context.Context) (int64, error) {
		cmd := redis.NewIntCmd(ctx, "incrby", key, n)
		err := s.Process(ctx, cmd)
		return cmd.Val(), err
	})
}

// read is a short pipeline, like the one that loads a session.
func (s sender) read(ctx context.Context, key string) (string, error) {
	return rediscall.Retry(ctx, s.Client, key, func(ctx context.Context) (string, error) {
		get := redis.NewStringCmd(ctx, "get", key)
		err := s.Pipelined(ctx, redis.NewIntCmd(ctx, "pttl", key), get)
		return get.Val(), err
	})
}

// once sends a command without retries.
func (s sender) once(ctx context.Context, cmd redis.Cmder) error {
	ctx, cancel := context.WithTimeout(ctx, redistest.Patience)
	defer cancel()
	return s.Process(ctx, cmd)
}

// A wire is a hook that records what a client writes to its new connections.
type wire struct {
	latency time.Duration // of each write with a key

	mu     sync.Mutex
	writes [][]byte
}

func tap(c interface{ AddHook(redis.Hook) }) *wire {
	w := new(wire)
	c.AddHook(w)
	return w
}

func (w *wire) ProcessHook(next redis.ProcessHook) redis.ProcessHook { return next }

func (w *wire) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

func (w *wire) DialHook(next redis.DialHook) redis.DialHook {
	return func(ctx context.Context, network, addr string) (net.Conn, error) {
		conn, err := next(ctx, network, addr)
		if err != nil {
			return nil, err
		}
		return tappedConn{conn, w}, nil
	}
}

type tappedConn struct {
	net.Conn
	wire *wire
}

func (c tappedConn) Write(b []byte) (int, error) {
	c.wire.mu.Lock()
	c.wire.writes = append(c.wire.writes, bytes.Clone(b))
	c.wire.mu.Unlock()
	n, err := c.Conn.Write(b)
	if bytes.Contains(b, []byte("key:")) {
		time.Sleep(c.wire.latency)
	}
	return n, err
}

// most returns how often a word occurs at most in one write.
func (w *wire) most(word string) (n int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, b := range w.writes {
		n = max(n, bytes.Count(b, []byte("\r\n"+word+"\r\n")))
	}
	return n
}

// shares runs crowds until commands of this name have shared a write.
func (w *wire) shares(t *testing.T, name string, fn func(i int)) {
	t.Helper()
	w.mu.Lock()
	w.writes = nil
	w.mu.Unlock()
	for range 100 {
		if crowd(fn); w.most(name) > 1 {
			return
		}
	}
	t.Fatalf("%s is not batched", name)
}

type callerKey struct{}

// A witness is a hook that counts the commands which come with the context of their caller.
type witness struct{ begun, right, wrong atomic.Int64 }

func (w *witness) DialHook(next redis.DialHook) redis.DialHook { return next }

func (w *witness) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		w.begun.Add(1)
		w.see(ctx, cmd)
		return next(ctx, cmd)
	}
}

func (w *witness) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error {
		for _, cmd := range cmds {
			w.see(ctx, cmd)
		}
		return next(ctx, cmds)
	}
}

func (w *witness) see(ctx context.Context, cmd redis.Cmder) {
	switch {
	case cmd.Name() != "incrby" && cmd.Name() != "get":
	case ctx.Value(callerKey{}) == cmd.Args()[1]:
		w.right.Add(1)
	default:
		w.wrong.Add(1)
	}
}
