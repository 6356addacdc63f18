package bench

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"
)

var (
	errDenied  = errors.New("denied under the limit")
	errAllowed = errors.New("allowed over the limit")
)

type limiters = []Contender[LimiterConfig, Limiter]

// longPeriod is so long that no window ends during a table. A fixed window costs more in its last
// seconds, which would make a row depend on the time of the run.
const longPeriod = 365 * 24 * time.Hour

func (r *Run) rateLimit() error {
	for _, kind := range []struct {
		title  string
		family limiters
		period time.Duration
	}{{"ratelimit/window", Windows, longPeriod}, {"ratelimit/bucket", Buckets, time.Minute}} {
		for _, c := range r.Workers {
			if err := r.limiterAllow(kind.title, kind.family, c, r.Keys, kind.period); err != nil {
				return err
			}
			connected := without(kind.family, func(name string) bool { return strings.HasSuffix(name, WithNewClient) })
			if err := r.limiterAllow(kind.title, connected, c, 1, kind.period); err != nil {
				return err
			}
			if err := r.limiterDenied(kind.title, connected, c); err != nil {
				return err
			}
		}
	}

	// A fixed window runs a script instead of INCRBY for a new counter, and for a key that the process
	// does not remember. The first table has many new counters, and the second many keys to remember.
	// All limiters of a process share that memory, so DenyCache, which has nothing to do here, is left out.
	fixed := without(Windows, func(name string) bool {
		return ours(name) && (!strings.HasPrefix(name, Ours+" FixedWindow") || strings.HasSuffix(name, "DenyCache"))
	})
	for _, c := range r.Workers {
		if err := r.limiterAllow("ratelimit/window of a second", fixed, c, 1, time.Second); err != nil {
			return err
		}
		if err := r.limiterAllow("ratelimit/window with many keys", fixed, c, 10*r.Keys, longPeriod); err != nil {
			return err
		}
	}
	return r.limiterMemory()
}

// without returns a family without the contenders whose names match.
func without(family limiters, match func(name string) bool) limiters {
	return slices.DeleteFunc(slices.Clone(family), func(c Contender[LimiterConfig, Limiter]) bool { return match(c.Name) })
}

func clientKeys(n int) []string {
	keys := make([]string, n)
	for i := range keys {
		keys[i] = fmt.Sprintf("client:%08d", i)
	}
	return keys
}

func (r *Run) limiterAllow(title string, family limiters, workers, nkeys int, period time.Duration) error {
	what := "one hot key"
	if nkeys > 1 {
		what = fmt.Sprintf("%d keys", nkeys)
	}
	keys := clientKeys(nkeys)
	return table(r, title+": allow, "+what, workers, family, func(c Contender[LimiterConfig, Limiter]) (work, error) {
		// The limit is so high that every event is allowed.
		l, err := c.New(LimiterConfig{Conn: r.conn(workers), Limit: 1_000_000, Period: period})
		if err != nil {
			return work{}, err
		}
		// The first event of a key is not measured.
		if err := allowEach(l, keys); err != nil {
			return work{}, err
		}
		return work{
			op: func(ctx context.Context, _, _ int) error {
				// A key derived from the operation's number would repeat in each round, so few keys would be active.
				ok, err := l.Allow(ctx, keys[rand.IntN(nkeys)])
				if err == nil && !ok {
					err = errDenied
				}
				return err
			},
			close: l.Close,
		}, nil
	})
}

func (r *Run) limiterDenied(title string, family limiters, workers int) error {
	return table(r, title+": deny, one hot key over its limit", workers, family, func(c Contender[LimiterConfig, Limiter]) (work, error) {
		l, err := c.New(LimiterConfig{Conn: r.conn(workers), Limit: 10, Period: 24 * time.Hour})
		if err != nil {
			return work{}, err
		}
		ctx := context.Background()
		const key = "client:over"
		for i := 0; ; i++ {
			ok, err := l.Allow(ctx, key)
			if err != nil {
				return work{}, err
			}
			if !ok {
				break
			}
			if i > 20 {
				return work{}, errAllowed
			}
		}
		return work{
			op: func(ctx context.Context, _, _ int) error {
				ok, err := l.Allow(ctx, key)
				if err == nil && ok {
					err = errAllowed
				}
				return err
			},
			close: l.Close,
		}, nil
	})
}

func (r *Run) limiterMemory() error {
	const title = "ratelimit/memory of a key after one event"
	if !r.wants(title) {
		return nil
	}
	r.Progress(title)
	var lines [][]string
	for _, c := range field(r, slices.Concat(Windows, Buckets)) {
		if c.Merges || strings.HasSuffix(c.Name, WithNewClient) {
			continue
		}
		bytes, err := r.bytesPerKey(c)
		if err != nil {
			return fmt.Errorf("%s: %s: %w", title, c.Name, err)
		}
		lines = append(lines, []string{label(c.Name, c.Ref), fmt.Sprintf("%.0f", bytes)})
	}
	r.Out.Title(title)
	r.Out.Table([]string{"contender", "bytes"}, lines)
	return nil
}

// bytesPerKey measures what FLUSHDB frees, which leaves out scripts and the buffers of connections.
func (r *Run) bytesPerKey(c Contender[LimiterConfig, Limiter]) (float64, error) {
	if err := r.Control.Flush(); err != nil {
		return 0, err
	}
	l, err := c.New(LimiterConfig{Conn: r.conn(1), Limit: 100, Period: 24 * time.Hour})
	if err != nil {
		return 0, err
	}
	defer l.Close()
	if err := allowEach(l, clientKeys(r.Keys)); err != nil {
		return 0, err
	}
	full, errFull := r.Control.Memory()
	errFlush := r.Control.Flush()
	empty, errEmpty := r.Control.Memory()
	return float64(full-empty) / float64(r.Keys), errors.Join(errFull, errFlush, errEmpty)
}

func allowEach(l Limiter, keys []string) error {
	return parallel(len(keys), func(ctx context.Context, i int) error {
		_, err := l.Allow(ctx, keys[i])
		return err
	})
}
