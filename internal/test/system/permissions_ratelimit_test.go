package system_test

import (
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

func limits(c *calls, client redispatterns.Client) {
	name := redistest.ID()
	opts := &ratelimit.Options{Timeout: time.Minute}
	for i, limit := range []ratelimit.Limit{{Events: 3, Per: 24 * time.Hour}, {Events: 3, Per: 50 * time.Millisecond}} {
		rules := []ratelimit.Rule{
			{Name: "a", Limit: limit, Algorithm: ratelimit.TokenBucket}, {Name: "b", Limit: limit, Algorithm: ratelimit.FixedWindow},
			{Name: "c", Limit: limit}, {Name: "d", Limit: ratelimit.Monthly(1000, nil)},
		}
		of := func(kind string) string { return fmt.Sprint(name, kind, i) }
		for _, make := range []func() (*ratelimit.Limiter, error){
			func() (*ratelimit.Limiter, error) { return ratelimit.NewFixedWindow(client, of("f"), limit, opts) },
			func() (*ratelimit.Limiter, error) { return ratelimit.NewAnchoredWindow(client, of("a"), limit, opts) },
			func() (*ratelimit.Limiter, error) { return ratelimit.NewSlidingWindow(client, of("s"), limit, opts) },
			func() (*ratelimit.Limiter, error) { return ratelimit.NewSlidingCounter(client, of("c"), limit, opts) },
			func() (*ratelimit.Limiter, error) { return ratelimit.NewTokenBucket(client, of("b"), limit, opts) },
			func() (*ratelimit.Limiter, error) { return ratelimit.NewRules(client, of("m"), rules, opts) },
		} {
			l, err := make()
			c.did("New", err)
			if limit.Per < time.Second {
				waitForLimit(c, l)
				continue
			}
			other, err := make()
			c.did("New", err)
			fillWindow(c, l, other)
			useLimiter(c, l)
		}
	}
	// If the clock was set back, a denial moves entries from the future to now.
	l, err := ratelimit.NewSlidingWindow(client, name, ratelimit.PerMinute(1), opts)
	c.did("New", err)
	ahead := redis.NewCmd(c.ctx, "zadd", "ratelimit:"+name+":ahead", time.Now().Add(time.Hour).UnixMicro(), "1234567890123450000")
	c.did("zadd", client.Process(c.ctx, ahead))
	_, err = l.Allow(c.ctx, "ahead")
	c.did("Limiter.Allow", err)
	l, err = ratelimit.NewTokenBucket(client, name, ratelimit.PerHour(1), &ratelimit.Options{Timeout: time.Minute, BlockFor: time.Minute})
	c.did("New", err)
	for range 3 { // in sibling keys; the second call starts a block
		_, err = ratelimit.AllowAll(c.ctx, l.WithLimit(ratelimit.PerMinute(9)).For("ahead"), l.For("ahead"))
		c.did("AllowAll", err)
	}
	c.did("Limiter.Reset", l.Reset(c.ctx, "ahead"))
	knows[ratelimit.Limiter](c, "Middleware", "ResultFrom", "WithLimit", "For", "ForN")
}

// fillWindow fills the window of l from another limiter.
func fillWindow(c *calls, l, other *ratelimit.Limiter) {
	_, err := l.Allow(c.ctx, "user42")
	c.did("Limiter.Allow", err)
	_, err = other.AllowN(c.ctx, "user42", 2)
	c.did("Limiter.AllowN", err)
	_, err = l.Allow(c.ctx, "user42")
	c.did("Limiter.Allow", err)
	c.did("Limiter.Reset", l.Reset(c.ctx, "user42"))
}

func useLimiter(c *calls, l *ratelimit.Limiter) {
	r, err := l.Allow(c.ctx, "user42")
	c.did("Limiter.Allow", err)
	c.did("Result.SetCost", r.SetCost(c.ctx, 2))
	c.did("Result.Refund", r.Refund(c.ctx))
	_, err = l.Peek(c.ctx, "user42")
	c.did("Limiter.Peek", err)
	r, err = l.AllowN(c.ctx, "user42", 2)
	c.did("Limiter.AllowN", err)
	c.did("Result.Refund", r.Refund(c.ctx))
	for range 2 { // the second call is denied
		_, err = l.AllowN(c.ctx, "user42", 2)
		c.did("Limiter.AllowN", err)
	}
	_, _, err = l.AllowAtMost(c.ctx, "user43", 1000)
	c.did("Limiter.AllowAtMost", err)
	for range 3 { // two of these are denied
		_, err = l.Allow(c.ctx, "user42")
		c.did("Limiter.Allow", err)
	}
	_, err = l.Peek(c.ctx, "user42")
	c.did("Limiter.Peek", err)
	c.did("Limiter.Reset", l.Reset(c.ctx, "user42"))
}

func waitForLimit(c *calls, l *ratelimit.Limiter) {
	for range 2 {
		_, err := l.Wait(c.ctx, "user42")
		c.did("Limiter.Wait", err)
		_, err = l.WaitN(c.ctx, "user42", 3)
		c.did("Limiter.WaitN", err)
	}
	for range 4 { // at the end, only some entries have expired
		_, err := l.Wait(c.ctx, "user42")
		c.did("Limiter.Wait", err)
		time.Sleep(15 * time.Millisecond)
		_, err = l.Peek(c.ctx, "user42")
		c.did("Limiter.Peek", err)
	}
}
