package prefetch

import (
	"context"
	"time"

	"github.com/redispatterns/redispatterns/ratelimit/internal/meter"
)

// Correct changes the cost of an event in Redis, and charges an increase to the stock of its key.
//
// Redis counted a stock when the key had room for it. A later increase can use up that room, and the
// stock's own events may cost far more than was counted for them. So each stock has a budget of 1% of
// the limit, which pays for the events that it allows and for every increase that its fetch may have
// missed. Once the budget is spent, the next call asks Redis.
func (p *Prefetcher) Correct(ctx context.Context, c meter.Correction) error {
	if c.To <= c.Cost {
		return p.config.Counter.Correct(ctx, c)
	}
	charged := p.charge(c, nil)
	err := p.config.Counter.Correct(ctx, c)
	p.charge(c, charged) // A fetch that began meanwhile may have reached Redis first.
	return err
}

// charge subtracts the increase of c from the budget of the key's latest stock, unless that stock is
// alreadyCharged. It returns the stock, or nil if there is none.
func (p *Prefetcher) charge(c meter.Correction, alreadyCharged *stock) *stock {
	p.mu.Lock()
	defer p.mu.Unlock()
	k, increase := p.hot[c.Key], c.To-c.Cost
	if k == nil {
		return nil
	}
	if s := k.latest; s != nil && s != alreadyCharged {
		s.budget = max(s.budget-increase, 0)
	}
	if increase >= maxStock(c.Limits) {
		// One such event spends a whole budget, so a new stock would only add a refund to each call.
		k.pausedUntil = time.Now().Add(p.config.Hold)
		if k.stock != nil {
			p.retireLocked(k)
		}
	}
	return k.latest
}
