package redistest

import (
	"context"
	"math/rand/v2"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/redis/go-redis/v9"
)

// Chaos is a client whose requests and replies get lost or are late. A seed decides which, so that a
// failure can be repeated: in the bubble of Virtual, the same seed leads to nearly the same run.
// Faults skip a NOSCRIPT round trip. They are random, so a run may have none.
type Chaos struct {
	*redis.Client
	Faults float64 // the probability that a request meets a fault, from 0 to 1

	mu     sync.Mutex
	random *rand.Rand
	late   int       // requests that are yet to be executed
	landed sync.Cond // signals that late has changed
}

// NewChaos returns a Chaos whose requests go through client, which should have ContextTimeoutEnabled.
func NewChaos(client *redis.Client, seed uint64, faults float64) *Chaos {
	c := &Chaos{Client: client, Faults: faults, random: rand.New(rand.NewPCG(seed, 0))}
	c.landed.L = &c.mu
	return c
}

// Calm ends the faults, except those that have begun.
func (c *Chaos) Calm() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.Faults = 0
}

// Settle waits until all late requests have been executed. Background work may send more meanwhile,
// which a sync.WaitGroup would not allow.
func (c *Chaos) Settle() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for c.late > 0 {
		c.landed.Wait()
	}
}

func (c *Chaos) addLate(n int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.late += n
	c.landed.Broadcast()
}

type chaosFault int

const (
	none         chaosFault = iota
	refused                 // no connection
	lostRequest             // not executed
	lostReply               // executed, but the caller does not learn of it
	lateRequest             // executed after the caller has given up
	slowReply               // executed at once, and the reply takes some time
	brokenBefore            // the connection breaks before the server has the request
	brokenAfter             // the connection breaks after the server has executed it
	faultKinds
)

// draw returns the fault that a request meets, and a time for it.
func (c *Chaos) draw() (chaosFault, time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.random.Float64() >= c.Faults {
		return none, time.Duration(c.random.IntN(int(time.Millisecond)))
	}
	return 1 + chaosFault(c.random.IntN(int(faultKinds)-1)), time.Duration(c.random.ExpFloat64() * float64(300*time.Millisecond))
}

// Process implements redispatterns.Client.
func (c *Chaos) Process(ctx context.Context, cmd redis.Cmder) error {
	if err := NoScript(ctx, cmd, c.Client.Process); err != nil {
		return err
	}
	return c.run(ctx, []redis.Cmder{cmd}, func() error { return c.Client.Process(ctx, cmd) })
}

// Pipelined implements redispatterns.Client.
func (c *Chaos) Pipelined(ctx context.Context, fn func(redis.Pipeliner) error) ([]redis.Cmder, error) {
	p := c.Client.Pipeline()
	if err := fn(p); err != nil {
		return nil, err
	}
	cmds := p.Cmds()
	return cmds, c.run(ctx, cmds, func() error {
		_, err := p.Exec(ctx)
		return err
	})
}

// run executes a request, which execute sends, and lets it meet a fault.
func (c *Chaos) run(ctx context.Context, cmds []redis.Cmder, execute func() error) error {
	fault, d := c.draw()
	fail := func(op string, err error) error {
		err = &net.OpError{Op: op, Net: "tcp", Err: err}
		for _, cmd := range cmds {
			cmd.SetErr(err)
		}
		return err
	}
	switch fault {
	case refused:
		return fail("dial", syscall.ECONNREFUSED)
	case brokenBefore:
		return fail("write", syscall.EPIPE)
	case brokenAfter:
		c.copy(ctx, cmds)
		return fail("read", syscall.ECONNRESET)
	case lostReply:
		c.copy(ctx, cmds)
		c.timeout(ctx)
		return fail("read", os.ErrDeadlineExceeded)
	case lostRequest:
		c.timeout(ctx)
		return fail("read", os.ErrDeadlineExceeded)
	case lateRequest:
		cmds := copies(cmds) // the caller may change its own meanwhile
		c.addLate(1)
		go func() {
			defer c.addLate(-1)
			c.timeout(ctx)
			time.Sleep(d)
			c.copy(ctx, cmds)
		}()
		c.timeout(ctx)
		return fail("read", os.ErrDeadlineExceeded)
	case slowReply:
		err := execute()
		time.Sleep(d)
		return err
	}
	time.Sleep(d)
	return execute()
}

// copy executes copies of the commands, because the caller may look at its own.
func (c *Chaos) copy(ctx context.Context, cmds []redis.Cmder) {
	ctx = context.WithoutCancel(ctx)
	_, _ = c.Client.Pipelined(ctx, func(p redis.Pipeliner) error {
		return p.BatchProcess(ctx, copies(cmds)...)
	})
}

// copies returns commands with the same arguments and no replies.
func copies(cmds []redis.Cmder) []redis.Cmder {
	all := make([]redis.Cmder, len(cmds))
	for i, cmd := range cmds {
		all[i] = redis.NewCmd(context.Background(), slices.Clone(cmd.Args())...)
	}
	return all
}

// timeout waits until a client gives up waiting for a reply.
func (c *Chaos) timeout(ctx context.Context) {
	t := time.NewTimer(c.Options().ReadTimeout)
	defer t.Stop()
	select {
	case <-t.C:
	case <-ctx.Done():
	}
}
