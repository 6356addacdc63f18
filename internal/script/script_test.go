package script_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/internal/script"
)

func TestMain(m *testing.M) { redistest.Main(m) }

var (
	four  = script.New("return {1, 2, 3, tonumber(ARGV[1])}")
	count = script.New("local n = redis.call('INCR', KEYS[1])", "redis.call('PEXPIRE', KEYS[1], 60000); return n")
)

func client(t testing.TB, c redispatterns.Client) *rediscall.Client {
	t.Helper()
	client, err := rediscall.NewClient(c, time.Minute)
	require.NoError(t, err)
	return client
}

func TestNewClientWithNil(t *testing.T) {
	t.Parallel()
	for _, c := range []redispatterns.Client{nil, (*redis.Client)(nil), (*redis.ClusterClient)(nil)} {
		_, err := rediscall.NewClient(c, time.Second)
		require.EqualError(t, err, "the client is nil")
	}
}

func TestTypedReplies(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c, ctx := client(t, s.Client(t)), context.Background()
		keys := script.Keys{redistest.ID()}

		ints, err := four.Ints(ctx, c, 4, keys, 1<<53-1)
		require.NoError(t, err)
		require.Equal(t, []int64{1, 2, 3, 1<<53 - 1}, ints)

		_, err = four.Ints(ctx, c, 3, keys, 4)
		require.EqualError(t, err, "the script returned 4 values, not 3")
		ints, err = four.Ints(ctx, c, script.AnyLength, keys, 4)
		require.NoError(t, err)
		require.Len(t, ints, 4)

		texts, err := script.New("return {'a', 1, false, ARGV[1]}").Strings(ctx, c, 4, keys, "\x00\xff")
		require.NoError(t, err)
		require.Equal(t, []string{"a", "1", "", "\x00\xff"}, texts)

		n, err := script.New("return #KEYS + #ARGV").Int(ctx, c, keys, "x", "y")
		require.NoError(t, err)
		require.EqualValues(t, 3, n)

		_, err = four.Int(ctx, c, keys, 1)
		require.Error(t, err, "a table is not an integer")
		_, err = script.New("return redis.error_reply('MINE x')").Int(ctx, c, keys)
		require.True(t, redis.HasErrorPrefix(err, "MINE"), "%v", err)
	})
}

func TestScriptFlush(t *testing.T) {
	t.Parallel()
	own, _ := redistest.Own(t) // a shared server has the scripts of other tests
	for name, s := range map[string]*redistest.Server{"miniredis": redistest.Mini(t), "redis": own} {
		t.Run(name, func(t *testing.T) {
			redisClient, ctx, key := s.Client(t), context.Background(), redistest.ID()
			c, n := client(t, redisClient), redistest.Count(redisClient)
			for i := range 3 {
				require.NoError(t, redisClient.ScriptFlush(ctx).Err())
				n.Reset()
				got, err := count.NoRetry().Int(ctx, c, script.Keys{key})
				require.NoError(t, err)
				require.EqualValues(t, i+1, got)
				require.Equal(t, []string{"evalsha", "eval"}, n.Commands())
			}
		})
	}
}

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
				require.True(t, rediscall.IsUnknown(err), "%v", err)
				require.Equal(t, 2, counted())

				p.CloseAfter(1, "evalsha")
				_, err = count.NoRetry().Int(ctx, c, script.Keys{key})
				require.True(t, rediscall.IsUnknown(err), "%v", err)
				require.Equal(t, 3, counted())

				p.DropReplies(1, "evalsha")
				_, err = count.Int(ctx, c, script.Keys{key})
				require.NoError(t, err)
				require.Equal(t, 5, counted(), "a repeatable script runs again")
			})
		}
	})
}

func TestPipelined(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		p, ctx, key := s.Proxy(t), context.Background(), redistest.ID()
		c, n := client(t, p.Client(t)), 0
		sum := func(ctx context.Context) (int64, error) {
			n++
			a, b := redis.NewIntCmd(ctx, "incr", key), redis.NewIntCmd(ctx, count.Args(script.Keys{key})...)
			err := c.Pipelined(ctx, a, b)
			return a.Val() + b.Val(), err
		}
		_, err := rediscall.RepeatUnexecuted(ctx, c, key, sum)
		if redis.HasErrorPrefix(err, "NOSCRIPT") { // the first test to use the script
			_, err = count.Int(ctx, c, script.Keys{key})
		}
		require.NoError(t, err)
		require.NoError(t, s.Client(t).Del(ctx, key).Err())

		p.DropReplies(1, "incr")
		_, err = rediscall.RepeatUnexecuted(ctx, c, key, sum)
		require.True(t, rediscall.IsUnknown(err), "%v", err)
		p.DropReplies(1, "incr")
		n = 0
		got, err := rediscall.Repeat(ctx, c, key, sum)
		require.NoError(t, err)
		require.Equal(t, 2, n)
		require.EqualValues(t, 5+6, got)
	})
}

func clients(t *testing.T, p *redistest.Proxy) map[string]redispatterns.Client {
	ap, err := p.Client(t).AutoPipeline()
	require.NoError(t, err)
	t.Cleanup(func() { _ = ap.Close() })
	async, err := p.Client(t).AsyncAutoPipeline()
	require.NoError(t, err)
	t.Cleanup(func() { _ = async.Close() })
	return map[string]redispatterns.Client{
		"client":                     p.Client(t),
		"client that obeys contexts": p.Client(t, func(o *redis.Options) { o.ContextTimeoutEnabled = true }),
		"wrapped client":             struct{ *redis.Client }{p.Client(t)},
		"AutoPipeliner":              ap,
		"asynchronous AutoPipeliner": async,
		"only the interface":         struct{ redispatterns.Client }{p.Client(t)},
	}
}

func TestHangingServer(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	p, ctx := s.Proxy(t), context.Background()
	kinds := clients(t, p)
	for name, redisClient := range kinds {
		_, err := count.Int(ctx, client(t, redisClient), script.Keys{name}) // opens a connection
		require.NoError(t, err)
	}
	p.BlackHole(true)
	defer p.BlackHole(false)
	for name, redisClient := range kinds {
		c, err := rediscall.NewClient(redisClient, 100*time.Millisecond)
		require.NoError(t, err)
		for _, sc := range []*script.Script{count, count.NoRetry()} {
			began := time.Now()
			_, err = sc.Int(ctx, c, script.Keys{"k"})
			require.Error(t, err, name)
			require.NotErrorIs(t, err, context.DeadlineExceeded, name)
			require.Less(t, time.Since(began), 3*time.Second, name)

			canceled, cancel := context.WithTimeout(ctx, time.Millisecond)
			_, err = sc.Int(canceled, c, script.Keys{"k"})
			cancel()
			require.ErrorIs(t, err, context.DeadlineExceeded, name)
		}
	}
}

// hanging is a client that never returns from a call before the test ends.
type hanging struct {
	redispatterns.Client
	end     chan struct{}
	running atomic.Int32
}

func (h *hanging) Process(context.Context, redis.Cmder) error {
	h.running.Add(1)
	defer h.running.Add(-1)
	<-h.end
	return nil
}

func TestUnfinishedCallsAreLimited(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		h := &hanging{Client: s.Client(t), end: make(chan struct{})}
		c, err := rediscall.NewClient(h, 100*time.Millisecond)
		require.NoError(t, err)
		ctx := context.Background()
		var calls sync.WaitGroup
		for range 100 {
			calls.Go(func() {
				_, err := count.Int(ctx, c, script.Keys{"a"})
				assert.EqualError(t, err, "no reply from Redis within 100ms")
			})
		}
		calls.Wait()
		_, err = count.NoRetry().Int(ctx, c, script.Keys{"a"})
		require.ErrorContains(t, err, "too many calls are waiting")
		require.True(t, rediscall.IsUnsent(err))
		require.False(t, rediscall.IsUnknown(err))
		require.EqualValues(t, 100, h.running.Load())
		other := "b"
		for c.Server(other) == c.Server("a") {
			other += "b"
		}
		_, err = count.Int(ctx, c, script.Keys{other})
		require.ErrorContains(t, err, "no reply", "keys of another server are not affected")

		close(h.end)
		redistest.Sleep(0)
		require.Zero(t, h.running.Load())
		_, err = count.Int(ctx, c, script.Keys{"a"})
		require.NoError(t, err)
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
				require.False(t, rediscall.IsUnknown(err), "%v", err)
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
			require.False(t, rediscall.IsUnknown(err))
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
		require.Equal(t, !errors.Is(final, context.DeadlineExceeded), errors.Is(err, final))
		require.True(t, rediscall.IsUnknown(err), "%v", final)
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
		require.False(t, rediscall.IsUnknown(err), "it can be repeated")
	})
}

// This test does not use virtual time, because go-redis shares the timers of full pools between tests.
func TestFullPool(t *testing.T) {
	t.Parallel()
	ctx := context.Background()
	redisClient := redistest.Mini(t).Client(t, func(o *redis.Options) { o.PoolSize, o.PoolTimeout = 1, time.Millisecond })
	held := redisClient.Conn() // the only connection
	require.NoError(t, held.Ping(ctx).Err())
	time.AfterFunc(5*time.Millisecond, func() { _ = held.Close() })
	_, err := count.NoRetry().Int(ctx, client(t, redisClient), script.Keys{"k"})
	require.NoError(t, err)
}

func TestEndedContextSendsNothing(t *testing.T) {
	t.Parallel()
	redisClient := redistest.Mini(t).Client(t)
	c, n := client(t, redisClient), redistest.Count(redisClient)
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	for _, sc := range []*script.Script{count, count.NoRetry()} {
		_, err := sc.Int(ctx, c, script.Keys{"k"})
		require.ErrorIs(t, err, context.Canceled)
		require.False(t, rediscall.IsUnknown(err))
	}
	require.Zero(t, n.Trips())
}

func TestCleanup(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	tries := 0
	require.NoError(t, rediscall.Cleanup(ctx, func(ctx context.Context) error {
		tries++
		if tries < 3 {
			return errors.New("not yet")
		}
		_, bounded := ctx.Deadline()
		require.True(t, bounded)
		return ctx.Err()
	}))
	require.Equal(t, 3, tries)
	require.EqualError(t, rediscall.Cleanup(ctx, func(context.Context) error { return errors.New("never") }), "never")

	tries = 0
	require.ErrorIs(t, rediscall.Cleanup(ctx, func(context.Context) error {
		tries++
		return redis.ErrClosed
	}), redis.ErrClosed)
	require.Equal(t, 1, tries, "a client that was closed does not recover")
}

func TestEveryClient(t *testing.T) {
	t.Parallel()
	ctx := context.Background()
	for name, redisClient := range redistest.Clients(t) {
		t.Run(name, func(t *testing.T) {
			c := client(t, redisClient)
			for range 30 { // over all masters
				key := script.Keys{redistest.ID()}
				n, err := count.Int(ctx, c, key)
				require.NoError(t, err)
				require.EqualValues(t, 1, n)
				n, err = count.NoRetry().Int(ctx, c, key)
				require.NoError(t, err)
				require.EqualValues(t, 2, n)
			}
		})
	}
}

func TestAllocations(t *testing.T) {
	if redistest.Race {
		t.Skip("allocations are not counted under the race detector")
	}
	obeys := func(o *redis.Options) { o.ContextTimeoutEnabled = true }
	c, ctx, key := client(t, redistest.Real(t).Client(t, obeys)), context.Background(), redistest.ID()
	keys, counting := script.Keys{key}, count.NoRetry()
	texts := script.New("return {'a', 'b'}")
	for name, tt := range map[string]struct {
		run    func() error
		allocs float64
	}{
		"Ints":    {func() error { _, err := four.Ints(ctx, c, 4, keys, "4"); return err }, 16},
		"Strings": {func() error { _, err := texts.Strings(ctx, c, 2, keys); return err }, 18},
		"Int":     {func() error { _, err := count.Int(ctx, c, keys); return err }, 15},
		"NoRetry": {func() error { _, err := counting.Int(ctx, c, keys); return err }, 15},
	} {
		allocs := redistest.Allocs(t, tt.run)
		t.Logf("%s: %v allocations", name, allocs)
		require.LessOrEqual(t, allocs, tt.allocs, name)
	}
}

func BenchmarkInts(b *testing.B) {
	ctx, key := context.Background(), redistest.ID()
	for _, obeys := range []bool{true, false} {
		c := client(b, redistest.Real(b).Client(b, func(o *redis.Options) { o.ContextTimeoutEnabled = obeys }))
		b.Run(fmt.Sprintf("ContextTimeoutEnabled=%v", obeys), func(b *testing.B) {
			b.ReportAllocs()
			for b.Loop() {
				if _, err := four.Ints(ctx, c, 4, script.Keys{key}, "4"); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}

// seeing is a client that only looks at the context of each call.
type seeing struct {
	*redis.Client
	see func(context.Context)
}

func (s seeing) Process(ctx context.Context, _ redis.Cmder) error {
	s.see(ctx)
	return nil
}

func TestContextOfACall(t *testing.T) {
	t.Parallel()
	type key struct{}
	const timeout = time.Minute
	canceled, cancel := context.WithCancel(context.WithValue(context.Background(), key{}, "x"))
	defer cancel()
	soon, cancel := context.WithTimeout(canceled, time.Second)
	defer cancel()
	late, cancel := context.WithTimeout(canceled, time.Hour)
	defer cancel()
	for name, ctx := range map[string]context.Context{
		"canceled": canceled, "soon": soon, "late": late, "without end": context.WithoutCancel(canceled),
	} {
		var seen context.Context
		redisClient := redis.NewClient(&redis.Options{ContextTimeoutEnabled: true})
		t.Cleanup(func() { _ = redisClient.Close() })
		c := client(t, seeing{redisClient, func(ctx context.Context) { seen = ctx }})
		for range 2 {
			_, err := count.Int(ctx, c, script.Keys{"k"})
			require.NoError(t, err)
			end, ok := seen.Deadline()
			require.True(t, ok, name)
			require.LessOrEqual(t, time.Until(end), timeout, name)
			require.NotNil(t, seen.Done(), name)
			require.Equal(t, "x", seen.Value(key{}), name)
		}
	}
}

// One server of a Ring refuses connections; the other replies nil.
func TestRingWithAServerThatRefuses(t *testing.T) {
	t.Parallel()
	ctx := context.Background()
	a, b := redistest.Mini(t), redistest.Mini(t)
	ring := redis.NewRing(&redis.RingOptions{Password: "old", Addrs: map[string]string{"a": a.Mini.Addr(), "b": b.Mini.Addr()}, HeartbeatFrequency: time.Hour})
	defer ring.Close()
	a.Mini.RequireAuth("new")
	b.Mini.RequireAuth("old")
	c, err := rediscall.NewClient(ring, time.Second)
	require.NoError(t, err)
	key := func(addr string) string {
		for i := 0; ; i++ {
			k := fmt.Sprint("k", i)
			s, err := ring.GetShardClientForKey(k)
			require.NoError(t, err)
			if s.Options().Addr == addr {
				return k
			}
		}
	}
	ka, kb := key(a.Mini.Addr()), key(b.Mini.Addr())
	for i := range 20 {
		one, two := redis.NewIntCmd(ctx, "zcard", ka), redis.NewFloatCmd(ctx, "zscore", kb, "m")
		err := c.Pipelined(ctx, one, two)
		require.Error(t, one.Err(), "%d: the refused server seems empty; pipeline: %v, other: %v", i, err, two.Err())
	}
}
