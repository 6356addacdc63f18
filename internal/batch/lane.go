package batch

import (
	"context"
	"os"
	"runtime"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"
)

const (
	// fewCalls is how many calls may be in flight before the next one joins a batch.
	fewCalls = 2

	// maxBytes limits how many calls depend on one connection. It is also what miniredis reads before
	// it replies, so a longer pipeline would deadlock on its unbuffered in-memory connection.
	maxBytes = 4096

	// fastBatchTime is how long callers wait for a batch before they also watch their contexts. Watching a
	// context costs a timer and several allocations per call, and this costs one timer per batch.
	fastBatchTime = 5 * time.Millisecond
)

// A lane collects commands that may share a round trip.
type lane struct {
	obeysDeadlines bool // whether the client has ContextTimeoutEnabled
	mode           mode
	calls          atomic.Int32 // number of calls in flight

	mu   sync.Mutex
	open *batch // the batch that calls can join, if any
}

// A batch is one pipeline. The lane's mutex guards it for as long as it is open.
type batch struct {
	cmds     []redis.Cmder
	bytes    int
	deadline time.Time     // latest deadline of its callers
	earliest time.Time     // earliest deadline of its callers
	done     chan struct{} // closed when each command has its reply or an error
	due      chan struct{} // closed after done, after fastBatchTime or at the earliest deadline
}

// do sends cmds together with those of concurrent calls. If there are none, it calls alone.
func (l *lane) do(ctx context.Context, send redis.ProcessPipelineHook, alone func() error, cmds ...redis.Cmder) error {
	calls := l.calls.Add(1)
	defer l.calls.Add(-1)
	if calls <= fewCalls && l.mode == whenBusy {
		return alone()
	}
	deadline, limited := ctx.Deadline()
	bytes, fits := encodedSize(cmds)
	if !limited || !fits || ctx.Err() != nil {
		return alone()
	}

	c := newCall(cmds)
	b, leads := l.join(c.cmds[:len(cmds)], bytes, deadline)
	if leads {
		runtime.Gosched() // the goroutines that are ready to run can join
		l.close(b)
		if len(b.cmds) == len(cmds) && l.mode == whenBusy {
			return alone()
		}
		// The batch continues if its leader gives up. Dialers and credential providers get its values.
		go b.run(context.WithoutCancel(ctx), send)
	}
	if err := l.wait(ctx, deadline, b, c); err != nil {
		for _, cmd := range cmds {
			cmd.SetErr(err)
		}
		return err
	}
	if c.mustResendAlone(b) {
		return alone()
	}
	return c.deliver(cmds)
}

// join adds cmds to the open batch. If it has to open one, the caller leads that batch and must send it.
func (l *lane) join(cmds []clone, bytes int, deadline time.Time) (b *batch, leads bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	leads = l.open == nil || l.open.bytes+bytes > maxBytes
	if leads {
		expected := min(int(l.calls.Load()), maxBytes/bytes) * len(cmds)
		l.open = &batch{
			cmds: make([]redis.Cmder, 0, expected), earliest: deadline,
			done: make(chan struct{}), due: make(chan struct{}),
		}
	}
	b = l.open
	for i := range cmds {
		b.cmds = append(b.cmds, &cmds[i])
	}
	b.bytes += bytes
	if deadline.After(b.deadline) {
		b.deadline = deadline
	}
	if deadline.Before(b.earliest) {
		b.earliest = deadline
	}
	return b, leads
}

// close prevents further calls from joining b.
func (l *lane) close(b *batch) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.open == b {
		l.open = nil
	}
}

func (b *batch) run(ctx context.Context, send redis.ProcessPipelineHook) {
	slow := time.AfterFunc(min(fastBatchTime, time.Until(b.earliest)), func() { close(b.due) })
	defer func() {
		close(b.done)
		if slow.Stop() {
			close(b.due)
		}
	}()
	ctx, cancel := context.WithDeadline(ctx, b.deadline)
	defer cancel()
	_ = send(ctx, b.cmds) // each command has its own error
}

// wait returns nil when b has ended. It gives up where go-redis would for a single command: with the
// error of ctx while the call has not been sent, and afterwards only at the deadline. It notices a
// cancellation up to fastBatchTime late.
func (l *lane) wait(ctx context.Context, deadline time.Time, b *batch, c *call) error {
	<-b.due
	select {
	case <-b.done:
		return nil // This select avoids ctx.Done, which would allocate.
	default:
	}
	select {
	case <-b.done:
		return nil
	case <-ctx.Done():
	}
	if c.withdraw() {
		return ctx.Err()
	}
	var expired <-chan time.Time
	if l.obeysDeadlines {
		expired = time.After(time.Until(deadline))
	}
	select {
	case <-b.done:
		return nil
	case <-expired:
		return os.ErrDeadlineExceeded // as from a connection: Redis may have executed the call
	}
}
