package prefetch

import (
	"context"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"unsafe"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/ratelimit/internal/meter"
	"github.com/redispatterns/redispatterns/ratelimit/internal/quota"
)

// These tests are about memory. Those of package ratelimit test the counts, with Redis.

const hold = 100 * time.Millisecond

// exhausted is a Counter that denies everything.
type exhausted struct{ Counter }

func (exhausted) Decide(context.Context, meter.Request) (meter.Decision, error) {
	return meter.Decision{Wait: time.Second}, nil
}

func (exhausted) Reset(context.Context, string, []quota.Limit) error { return nil }

func ask(p *Prefetcher, key string, calls int) {
	req := meter.Request{Key: key, N: 1, Limits: []quota.Limit{{Events: 1000, Per: time.Second}}}
	for range calls {
		_, _ = p.Decide(context.Background(), req)
	}
}

func TestKeysAreBoundedAndFreed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := New(Config{Counter: exhausted{}, Hold: hold})
		for period := range 2 {
			for i := range maxKeys + 10 {
				ask(p, strconv.Itoa(2*i+period), hotCalls)
			}
			p.mu.Lock() // A tick is due.
			sizes := []int{len(p.cold), len(p.hot)}
			p.mu.Unlock()
			require.Equal(t, []int{maxKeys, maxKeys}, sizes)
			time.Sleep(hold)
			synctest.Wait()
		}
		time.Sleep(2 * hold)
		synctest.Wait()
		require.NoError(t, p.Reset(context.Background(), "other", nil))
		require.Nil(t, p.cold, "no tick is due")
		require.Empty(t, p.hot)
	})
}

func TestHotKeysAreCopied(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p, key := New(Config{Counter: exhausted{}, Hold: hold}), strings.Repeat("x", 1000)[:5]
		ask(p, key, hotCalls)
		p.mu.Lock() // A tick is due.
		defer p.mu.Unlock()
		require.Len(t, p.hot, 1)
		for kept := range p.hot {
			require.NotSame(t, unsafe.StringData(key), unsafe.StringData(kept))
		}
	})
}
