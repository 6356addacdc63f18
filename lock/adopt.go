package lock

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redispatterns/redispatterns/internal/rediscall"
)

// Adopt takes over the lease with the given token, which another process has acquired.
// That process loses it.
func (m *Mutex) Adopt(ctx context.Context, token string) (*Lease, error) {
	c := &m.claim
	err := c.ready()
	switch {
	case err != nil:
	case token == "":
		err = errors.New("the token is empty")
	case ctx.Err() != nil:
		err = endOf(ctx)
	}
	if err != nil {
		return nil, c.failed("adopt", err)
	}
	h, _ := c.locker.newHold(ctx, c)
	h.grant(time.Now(), c.ttl)
	adopted, err := c.adopt(ctx, rediscall.Secret(token), &h.secret)
	switch {
	case adopted:
		err = h.begin()
	case err == nil:
		err = fmt.Errorf("%w: no holder has this token", ErrLost)
	}
	if err == nil {
		return &h.lease, nil
	}
	h.end(phaseAbandoned, err)
	c.locker.forget(h)
	if adopted || !errors.Is(err, ErrLost) { // give the lock back, so that the caller can try again unless others wait
		c.giveBack(ctx, h.secret, rediscall.Secret(token))
	}
	return nil, c.failed("adopt", err)
}

// giveBack undoes an adoption in the background. It repeats this after a second, in case the adoption
// arrives late.
func (c *claim) giveBack(ctx context.Context, secret, token rediscall.Secret) {
	l := c.locker
	back := func(ctx context.Context) error {
		_, err := c.adopt(ctx, &secret, &token)
		return err
	}
	l.mu.Lock()
	started := l.run(func() {
		_ = rediscall.Cleanup(ctx, back)
		if rediscall.Sleep(l.closing, lateness) {
			_ = rediscall.Cleanup(ctx, back)
		}
	})
	l.mu.Unlock()
	if !started { // after Close
		_ = rediscall.Cleanup(ctx, back)
	}
}
