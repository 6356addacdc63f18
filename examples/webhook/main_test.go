package main

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/examples/internal/apptest"
	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/memredis"
)

func TestEachEventIsHandledOnce(t *testing.T) {
	t.Parallel()
	rdb, _ := apptest.Redis(t)
	locks, err := lock.New(rdb, nil)
	require.NoError(t, err)
	defer locks.Close()
	calls := 0
	r := receiver{locks.Once("webhook", time.Hour), func(context.Context, event) error {
		calls++
		if calls == 1 {
			return errors.New("the database is unavailable")
		}
		return nil
	}}
	deliver := func(body string) int {
		w := httptest.NewRecorder()
		r.ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/webhook", strings.NewReader(body)))
		return w.Code
	}
	require.Equal(t, http.StatusServiceUnavailable, deliver(`{"id":"evt_1"}`))
	require.Equal(t, http.StatusOK, deliver(`{"id":"evt_1"}`))
	require.Equal(t, http.StatusOK, deliver(`{"id":"evt_1"}`))
	require.Equal(t, 2, calls)
	require.Equal(t, http.StatusBadRequest, deliver(`{}`))
}

func TestSlowEventOutlastsItsSenderAndAnOutage(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		rdb := memredis.New()
		defer rdb.Close()
		locks, err := lock.New(rdb, nil)
		require.NoError(t, err)
		defer locks.Close()
		var calls atomic.Int32
		r := receiver{locks.Once("webhook", time.Hour), func(ctx context.Context, _ event) error {
			calls.Add(1)
			time.Sleep(5 * time.Second)
			rdb.SetDown(true) // before the work is recorded
			time.AfterFunc(2*time.Second, func() { rdb.SetDown(false) })
			return ctx.Err()
		}}
		codes := make(chan int)
		for range 3 {
			go func() {
				ctx, hangUp := context.WithTimeout(t.Context(), time.Second)
				defer hangUp()
				w := httptest.NewRecorder()
				r.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodPost, "/webhook", strings.NewReader(`{"id":"evt_1"}`)))
				codes <- w.Code
			}()
		}
		require.Equal(t, []int{200, 200, 200}, []int{<-codes, <-codes, <-codes})
		require.EqualValues(t, 1, calls.Load())
	})
}
