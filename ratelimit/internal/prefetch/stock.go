package prefetch

import (
	"context"
	"math"
	"slices"
	"time"

	"github.com/redispatterns/redispatterns/ratelimit/internal/meter"
	"github.com/redispatterns/redispatterns/ratelimit/internal/quota"
)

// A stock holds events that Redis has counted and no caller has taken yet. After its fetch, only left and
// budget change, under the Prefetcher's mutex. Whoever removes a stock from its hotKey refunds what is left.
type stock struct {
	decision meter.Decision // reply to the fetch
	limits   []quota.Limit
	asked    time.Time     // when the fetch was sent
	life     time.Duration // how long after asked the events may be used
	expiry   *time.Timer   // timer that refunds the stock at the end of its life
	left     int           // events that no caller has taken yet
	budget   int           // cost that the stock may still allow; see correct.go
}

// available returns how many events the stock can still allow.
func (s *stock) available() int { return min(s.left, s.budget) }

// maxStock returns how many events a stock may have: 1% of the smallest limit.
func maxStock(limits []quota.Limit) int {
	size := math.MaxInt
	for _, limit := range limits {
		size = min(size, limit.Size())
	}
	return size / 100
}

// Take allows a request from the stock of its key, if that has enough events under the same limits.
func (p *Prefetcher) Take(req meter.Request) (meter.Decision, bool) {
	if p == nil || req.Purpose != meter.Allowing {
		return meter.Decision{}, false
	}
	p.mu.Lock()
	k := p.hot[req.Key]
	if k == nil || k.stock == nil {
		p.mu.Unlock()
		return meter.Decision{}, false
	}
	s, age := k.stock, time.Since(k.stock.asked)
	if age >= s.life || s.available() < req.N || !slices.Equal(s.limits, req.Limits) { // The expiry timer may be late.
		p.mu.Unlock()
		return meter.Decision{}, false
	}
	k.calls++
	s.budget -= req.N
	left := s.left - req.N
	s.left = left
	if left == 0 {
		k.stock = nil
		s.expiry.Stop()
	}
	p.mu.Unlock()
	return aged(s.decision, left, age), true
}

// fetch refunds the old stock, if any, and asks for the events of req and those of s, which becomes
// the new stock. The caller has made k busy.
func (p *Prefetcher) fetch(ctx context.Context, k *hotKey, old, s *stock, req meter.Request) (meter.Decision, error) {
	if old != nil {
		p.refund(k.key, old)
	}
	s.asked = time.Now()
	req.N += s.left
	d, err := p.config.Counter.Decide(ctx, req)
	isCounted := err == nil && d.Counted
	if isCounted {
		s.decision, s.life = d, p.lifeOf(d, req.Limits)
		d = aged(d, s.left, 0)
	}

	p.mu.Lock()
	defer p.mu.Unlock()
	close(k.busy)
	k.busy, k.remaining = nil, s.decision.Remaining
	switch {
	case err != nil:
		// The events may have been counted, but a refund of events that were not would exceed the limit.
		// So they are given up, and the pause keeps a bad connection from losing one stock after another.
		k.pausedUntil = time.Now().Add(p.config.Hold)
	case isCounted:
		k.stock = s
		s.expiry = time.AfterFunc(s.life-time.Since(s.asked), func() {
			p.mu.Lock()
			defer p.mu.Unlock()
			if k.stock == s {
				p.retireLocked(k)
			}
		})
	}
	return d, err
}

// lifeOf returns how long the events that d has counted may be held: no longer than their windows last.
func (p *Prefetcher) lifeOf(d meter.Decision, limits []quota.Limit) time.Duration {
	life, at := p.config.Hold, time.UnixMicro(d.Record.At)
	for i, limit := range limits {
		switch rule := p.config.Rules[i]; {
		case rule.Algorithm == meter.AnchoredWindow:
			life = min(life, d.ResetAfter)
		case limit.Counts() && !rule.IsBucket(limit):
			life = min(life, quota.WindowAt(limit, at).Stop.Sub(at))
		}
	}
	return life
}

// retireLocked removes the stock of k, and refunds it in the background.
func (p *Prefetcher) retireLocked(k *hotKey) {
	s := k.stock
	k.stock, k.busy = nil, make(chan struct{})
	go func() {
		p.refund(k.key, s)
		p.mu.Lock()
		defer p.mu.Unlock()
		close(k.busy)
		k.busy = nil
	}()
}

// refund gives back what is left of a stock. The record names the window in which the events were
// counted, so a later one gains nothing. A refund is not repeated, because it may have been executed.
func (p *Prefetcher) refund(key string, s *stock) {
	s.expiry.Stop()
	c := meter.Correction{Key: key, Limits: s.limits, Record: s.decision.Record, Cost: s.left}
	p.config.Refunded(key, p.config.Counter.Correct(context.Background(), c))
}

// aged returns the decision of a fetch after some time. The events that are left count as remaining.
func aged(d meter.Decision, left int, age time.Duration) meter.Decision {
	update := func(s *meter.Status) {
		s.Remaining += min(left, s.Limit-s.Remaining)
		s.ResetAfter, s.More = max(s.ResetAfter-age, 0), max(s.More-age, 0)
	}
	update(&d.Status)
	d.Rules = slices.Clone(d.Rules)
	for i := range d.Rules {
		update(&d.Rules[i])
	}
	return d
}

// withMinWait lengthens the wait in a hot key's denial, so that a stock can accrue. Otherwise the deny
// cache would let a caller through to Redis for each single event that becomes available.
func withMinWait(d meter.Decision, limits []quota.Limit, hold time.Duration) meter.Decision {
	least := hold / 2
	for _, limit := range limits {
		if limit.Counts() {
			least = min(least, limit.Period()/20)
		}
	}
	d.Wait, d.ResetAfter = max(d.Wait, least), max(d.ResetAfter, least)
	for i := range d.Rules {
		if rule := &d.Rules[i]; rule.RetryAfter > 0 {
			rule.RetryAfter, rule.ResetAfter = max(rule.RetryAfter, least), max(rule.ResetAfter, least)
		}
	}
	return d
}
