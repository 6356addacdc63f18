package system_test

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// errDenied stands for a denied event.
var errDenied = errors.New("denied")

// perDecade returns a limit whose window does not end during the test.
func perDecade(events int) ratelimit.Limit {
	return ratelimit.Limit{Events: events, Per: 3650 * 24 * time.Hour}
}

var algorithms = map[string]func(redispatterns.Client, string, ratelimit.Limit, *ratelimit.Options) (*ratelimit.Limiter, error){
	"fixed window": ratelimit.NewFixedWindow, "sliding window": ratelimit.NewSlidingWindow,
	"sliding counter": ratelimit.NewSlidingCounter, "token bucket": ratelimit.NewTokenBucket,
	"anchored window": ratelimit.NewAnchoredWindow,
	"rules": func(c redispatterns.Client, name string, limit ratelimit.Limit, o *ratelimit.Options) (*ratelimit.Limiter, error) {
		return ratelimit.NewRules(c, name, []ratelimit.Rule{{Name: "a", Limit: limit}, {Name: "b", Limit: limit, Algorithm: ratelimit.TokenBucket}}, o)
	},
}

// limiters returns a limiter for each algorithm.
func (c *check) limiters(limit ratelimit.Limit, policy ratelimit.FailurePolicy) map[string]*ratelimit.Limiter {
	all := map[string]*ratelimit.Limiter{}
	for name, build := range algorithms {
		l, err := build(c.client, strings.ReplaceAll(name, " ", "-"), limit, &ratelimit.Options{Timeout: patient, OnFailure: policy})
		require.NoError(c, err)
		all[name] = l
	}
	return all
}

func (c *check) id() string { return "user42" + c.world.tag }

// isFailure reports whether err is an error of a limiter that could not decide.
func isFailure(err error) bool {
	return strings.HasPrefix(err.Error(), "ratelimit: ") && !errors.Is(err, ratelimit.ErrLimited)
}

func isUnknown(err error) bool { return errors.Is(err, ratelimit.ErrNoReply) }

// isRefusal reports whether err is a failure after which nothing was counted.
func isRefusal(err error) bool { return isFailure(err) && !isUnknown(err) }

// decided returns errDenied for a denied event.
func decided(r ratelimit.Result, err error) error {
	if err == nil && !r.Allowed {
		err = errDenied
	}
	return err
}

// take returns an event for each limiter.
func (c *check) take(limiters map[string]*ratelimit.Limiter) ops {
	all := ops{}
	for name, l := range limiters {
		all["Allow by "+name] = func(ctx context.Context) error { return decided(l.Allow(ctx, c.id())) }
	}
	return all
}

// peek returns a call of Peek for each limiter.
func (c *check) peek(limiters map[string]*ratelimit.Limiter) ops {
	all := ops{}
	for name, l := range limiters {
		all["Peek by "+name] = func(ctx context.Context) error { return decided(l.Peek(ctx, c.id())) }
	}
	return all
}

// reset returns a call of Reset for each limiter, with another key.
func (c *check) reset(limiters map[string]*ratelimit.Limiter) ops {
	all := ops{}
	for name, l := range limiters {
		all["Reset by "+name] = func(ctx context.Context) error { return l.Reset(ctx, "other"+c.world.tag) }
	}
	return all
}

// remaining checks what each limiter has left.
func (c *check) remaining(limiters map[string]*ratelimit.Limiter, want int) {
	for name, l := range limiters {
		r, err := l.Peek(c, c.id())
		require.NoError(c, err, name)
		require.Equal(c, want, r.Remaining, name)
	}
}

// policies checks that FailOpen allows events and FailClosed denies them.
func (c *check) policies(open, closed map[string]*ratelimit.Limiter) {
	for name, l := range open {
		r, err := l.Allow(c, c.id())
		require.NoError(c, err, name)
		require.True(c, r.Allowed, name)
		require.Equal(c, ratelimit.FromFailurePolicy, r.Source, name)
	}
	for name, l := range closed {
		r, err := l.Allow(c, c.id())
		require.NoError(c, err, name)
		require.False(c, r.Allowed, name)
		require.Equal(c, ratelimit.FromFailurePolicy, r.Source, name)
	}
}

// limitedStatus returns the status of a response from behind a limiter.
func (c *check) limitedStatus(l *ratelimit.Limiter) int {
	key := func(*http.Request) (string, error) { return c.id(), nil }
	w := httptest.NewRecorder()
	h := l.Middleware(key, nil)(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	h.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/", nil).WithContext(c))
	return w.Code
}

// countedLimits sends events to a limit that is reached and to one that is not. No limit may be
// exceeded, and acknowledged events may only be lost if the fault loses writes.
func (c *check) countedLimits(loses bool) {
	const narrow, wide = 20, 1_000_000 // No fault lasts long enough to use up the wide limit.
	type count struct {
		tight, roomy                   *ratelimit.Limiter
		acknowledged, unknown, allowed atomic.Int64
		batches                        atomic.Int64 // calls of the tight limiter
	}
	counts := map[string]*count{}
	for _, name := range []string{"fixed window", "anchored window", "sliding counter", "sliding window"} {
		n := &count{}
		var err error
		n.tight, err = algorithms[name](c.client, "tight "+name, perDecade(narrow), nil)
		require.NoError(c, err)
		n.roomy, err = algorithms[name](c.client, "roomy "+name, perDecade(wide), nil)
		require.NoError(c, err)
		counts[name] = n
	}
	// With Prefetch, Redis counts more events than were allowed, but never fewer.
	ahead, err := ratelimit.NewFixedWindow(c.client, "ahead", perDecade(100*wide), &ratelimit.Options{Prefetch: time.Second})
	require.NoError(c, err)
	var allowedAhead atomic.Int64
	c.underLoad(func(int) error {
		errs := []error{decided(ahead.Allow(c, c.id()))}
		if errs[0] == nil {
			allowedAhead.Add(1)
		}
		for name, n := range counts {
			err := decided(n.roomy.Allow(c, c.id()))
			switch {
			case err == nil:
				n.acknowledged.Add(1)
			case !isFailure(err):
				c.Errorf("%s: %v", name, err)
			// A sliding window can send a request more than once, and reports only the last error.
			case isUnknown(err) || name == "sliding window":
				n.unknown.Add(1)
			}
			errs = append(errs, err)
			allowed, r, err := n.tight.AllowAtMost(c, c.id(), 1+int(n.batches.Add(1)%3)) // A batch of 1 is an Allow.
			if err == nil && r.Allowed {
				n.allowed.Add(int64(allowed))
			} else if err == nil && r.Source != ratelimit.FromRedis {
				c.Errorf("%s denies from %v", name, r.Source)
			}
			errs = append(errs, err)
		}
		return errors.Join(errs...)
	}, errDenied)
	if !loses {
		r, err := ahead.Peek(c, c.id())
		require.NoError(c, err)
		require.GreaterOrEqual(c, int64(r.Limit-r.Remaining), allowedAhead.Load(), "with Prefetch")
	}
	for name, n := range counts {
		r, err := n.roomy.Peek(c, c.id())
		require.NoError(c, err, name)
		c.within(int64(wide-r.Remaining), n.acknowledged.Load(), n.unknown.Load(), loses)
		if !loses {
			require.LessOrEqual(c, n.allowed.Load(), int64(narrow), name)
		}
	}
}
