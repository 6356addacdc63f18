package main

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/examples/internal/app"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// limits are three limiters with the same limit and the same requests.
type limits struct {
	client *redis.Client
	hub    *hub
	limit  ratelimit.Limit
	ways   []way

	mu sync.Mutex // held during a burst at the edge
}

type way struct {
	name    string
	limiter *ratelimit.Limiter
	key     func(now time.Time) string
}

const (
	visitor  = "you"            // the key of the limits
	patience = 30 * time.Second // of a click, also on a busy machine
)

func newLimits(client *redis.Client, h *hub) (*limits, error) {
	limit := ratelimit.Limit{Events: 10, Per: 10 * time.Second}
	l := &limits{client: client, hub: h, limit: limit}
	fixed, errFixed := ratelimit.NewFixedWindow(client, "live-fixed", limit, &ratelimit.Options{Timeout: patience})
	sliding, errSliding := ratelimit.NewSlidingWindow(client, "live-sliding", limit, &ratelimit.Options{Timeout: patience})
	bucket, errBucket := ratelimit.NewTokenBucket(client, "live-bucket", limit, &ratelimit.Options{Timeout: patience})
	l.ways = []way{
		{"fixed", fixed, func(now time.Time) string {
			return "ratelimit:live-fixed:" + visitor + ":" + now.UTC().Truncate(l.limit.Per).Format("2006-01-02T15:04:05") + "/10s"
		}},
		{"sliding", sliding, func(time.Time) string { return "ratelimit:live-sliding:" + visitor }},
		{"bucket", bucket, func(time.Time) string { return "ratelimit:live-bucket:" + visitor }},
	}
	return l, errors.Join(errFixed, errSliding, errBucket)
}

// run shows what is left of the limits, until ctx ends.
func (l *limits) run(ctx context.Context) {
	for l.hub.wait(ctx, time.Second/2) == nil {
		_ = l.tell(ctx) // the page says that Redis does not respond
	}
}

func (l *limits) tell(ctx context.Context) error {
	type standing struct {
		Left  int    `json:"left"`
		Retry int64  `json:"retry"` // until the next request is allowed, in ms
		Key   string `json:"key"`
	}
	now, err := l.client.Time(ctx).Result() // the clock of the windows
	if err != nil {
		return err
	}
	ways := map[string]standing{}
	for _, way := range l.ways {
		res, err := way.limiter.Peek(ctx, visitor)
		if err != nil {
			return err
		}
		ways[way.name] = standing{res.Remaining, res.RetryAfter.Milliseconds(), way.key(now)}
	}
	l.hub.state("limits", map[string]any{"at": now.UnixMilli(), "ways": ways})
	return nil
}

func (l *limits) routes(mux *http.ServeMux) {
	mux.HandleFunc("POST /api/limits/hit", func(w http.ResponseWriter, r *http.Request) {
		var in struct {
			Times int `json:"times"`
		}
		if !app.Decode(w, r, &in) {
			return
		}
		if in.Times < 1 || in.Times > 20 {
			app.Fail(w, http.StatusBadRequest, "times must be from 1 to 20")
			return
		}
		done(w, l.hit(r.Context(), in.Times))
	})
	mux.HandleFunc("POST /api/limits/edge", func(w http.ResponseWriter, r *http.Request) {
		if !l.mu.TryLock() {
			app.Fail(w, http.StatusConflict, "a burst is under way")
			return
		}
		defer l.mu.Unlock()
		done(w, l.burstAtEdge(r.Context()))
	})
	mux.HandleFunc("POST /api/limits/reset", func(w http.ResponseWriter, r *http.Request) {
		done(w, l.reset(r.Context()))
	})
}

// hit sends requests to each limiter.
func (l *limits) hit(ctx context.Context, times int) error {
	for range times {
		now, err := l.client.Time(ctx).Result()
		if err != nil {
			return err
		}
		allowed := map[string]bool{}
		for _, way := range l.ways {
			res, err := way.limiter.Allow(ctx, visitor)
			if err != nil {
				return err
			}
			allowed[way.name] = res.Allowed
		}
		l.hub.moment("decision", map[string]any{"at": now.UnixMilli(), "allowed": allowed})
	}
	return l.tell(ctx)
}

// burstAtEdge sends the whole limit just before the end of a fixed window, and again just after.
// The fixed window allows both.
func (l *limits) burstAtEdge(ctx context.Context) error {
	now, err := l.client.Time(ctx).Result()
	if err != nil {
		return err
	}
	const before, after = 500 * time.Millisecond, 100 * time.Millisecond
	edge := now.Truncate(l.limit.Per).Add(l.limit.Per)
	if edge.Sub(now) < 2*before {
		edge = edge.Add(l.limit.Per)
	}
	l.hub.state("edge", map[string]any{"at": edge.UnixMilli()})
	defer l.hub.state("edge", map[string]any{"at": 0})
	began := time.Now()
	until := func(t time.Time) error { return pause(ctx, t.Sub(now)-time.Since(began)) }
	if err := until(edge.Add(-before)); err != nil {
		return err
	}
	if err := l.reset(ctx); err != nil {
		return err
	}
	if err := l.hit(ctx, l.limit.Events); err != nil {
		return err
	}
	if err := until(edge.Add(after)); err != nil {
		return err
	}
	return l.hit(ctx, l.limit.Events)
}

func (l *limits) reset(ctx context.Context) error {
	var errs []error
	for _, way := range l.ways {
		errs = append(errs, way.limiter.Reset(ctx, visitor))
	}
	if err := errors.Join(errs...); err != nil {
		return err
	}
	now, err := l.client.Time(ctx).Result()
	l.hub.moment("reset", map[string]any{"at": now.UnixMilli()})
	return err
}

// pause waits for d, or until ctx is done.
func pause(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
