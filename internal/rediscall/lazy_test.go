package rediscall_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/redistest"
)

type valueKey struct{}

func isDone(ctx context.Context) bool {
	select {
	case <-ctx.Done():
		return true
	default:
		return false
	}
}

// One event ends the context. Before and after it, random questions go to a lazy context and to one of
// package context, so that the lazy one is built at any point, or never.
func TestLazyDeadlineActsLikeWithTimeoutCause(t *testing.T) {
	t.Parallel()
	errHungUp := errors.New("hung up")
	synctest.Test(t, func(t *testing.T) {
		for seed := range uint64(300) {
			random := rand.New(rand.NewPCG(seed, 0))
			parent, hangUp := context.WithCancelCause(context.WithValue(t.Context(), valueKey{}, seed))
			lazy, endLazy := rediscall.WithLazyTimeout(parent, time.Second)
			model, endModel := context.WithTimeoutCause(parent, time.Second, rediscall.ErrTimeLimit)
			compare := func() {
				for range random.IntN(4) {
					switch random.IntN(6) {
					case 0:
						require.Equal(t, model.Err(), lazy.Err(), seed)
					case 1:
						require.Equal(t, context.Cause(model), context.Cause(lazy), seed)
					case 2:
						require.Equal(t, isDone(model), isDone(lazy), seed)
					case 3:
						require.Equal(t, seed, lazy.Value(valueKey{}))
					case 4:
						want, _ := model.Deadline()
						got, _ := lazy.Deadline()
						require.Equal(t, want, got)
					case 5: // A child follows from now on.
						var cancelLazy, cancelModel context.CancelFunc
						lazy, cancelLazy = context.WithCancel(lazy)
						model, cancelModel = context.WithCancel(model)
						t.Cleanup(func() { cancelLazy(); cancelModel() })
					}
				}
			}
			compare()
			redistest.Sleep(time.Second - 1)
			compare()
			switch random.IntN(3) {
			case 0:
				redistest.Sleep(1)
			case 1:
				hangUp(errHungUp)
			case 2:
				endLazy()
				endModel()
			}
			compare()
			require.True(t, isDone(lazy), seed)
			require.Equal(t, context.Cause(model), context.Cause(lazy), seed)
			endLazy()
			endModel()
			hangUp(nil)
			require.Equal(t, model.Err(), lazy.Err(), seed)
		}
	})
}

func TestLazyDeadlineWakesWaitersThatRaceWithItsEnd(t *testing.T) {
	t.Parallel()
	for range 200 {
		ctx, end := rediscall.WithLazyTimeout(t.Context(), time.Hour)
		var all sync.WaitGroup
		for range 3 {
			all.Go(func() {
				assert.Nil(t, ctx.Value(valueKey{}))
				<-ctx.Done()
				assert.Equal(t, context.Canceled, ctx.Err())
			})
		}
		all.Go(end)
		all.Wait()
	}
}

func TestLazyDeadlineIsNotBuiltForAQuickCall(t *testing.T) {
	allocs := redistest.Allocs(t, func() error {
		ctx, end := rediscall.WithLazyTimeout(t.Context(), time.Hour)
		defer end()
		ctx.Deadline()
		ctx.Value(valueKey{})
		return ctx.Err()
	})
	require.LessOrEqual(t, allocs, 2.0, "itself, and the method value of this test")
}
