package prommetrics_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/session"
)

// These tests check what docs/metrics.md says about the other packages.

func TestGuideStoreWorksWithRequireUser(t *testing.T) {
	type User struct {
		ID int64 `redis:"user_id"`
	}
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		rdb, metrics := f.rdb, f.metrics
		store, err := session.New[User](rdb, &session.Options{UserField: "user_id", Observer: metrics})
		require.NoError(t, err)
		sessions, err := session.NewManager(store, nil)
		require.NoError(t, err)

		login := httptest.NewRecorder()
		sessions.Middleware(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			_, err := sessions.Start(w, r, User{ID: 42})
			require.NoError(t, err)
		})).ServeHTTP(login, httptest.NewRequest(http.MethodPost, "/login", nil))

		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/", nil)
		r.AddCookie(login.Result().Cookies()[0])
		sessions.RequireUser(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})).ServeHTTP(w, r)
		require.Equal(t, http.StatusOK, w.Code)
		f.requireSamples(t, `session_events_total{event="started"} 1`)
	})
}

func (f fixture) locker(t *testing.T, opts lock.Options) *lock.Locker {
	t.Helper()
	opts.Observe = f.metrics.ObserveLock
	locks, err := lock.New(f.rdb, &opts)
	require.NoError(t, err)
	t.Cleanup(func() { _ = locks.Close() })
	return locks
}

func TestGuideErrorNamesALostLock(t *testing.T) {
	for _, cause := range []string{"MaxHold", "ForceUnlock"} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t)
			mutex := f.locker(t, lock.Options{MaxHold: time.Minute}).Mutex("report")
			err := lock.Do(t.Context(), mutex.Lock, func(ctx context.Context, _ *lock.Lease) error {
				if cause == "ForceUnlock" {
					time.Sleep(time.Second)
					err := f.locker(t, lock.Options{}).Mutex("report").ForceUnlock(t.Context())
					require.NoError(t, err)
				}
				<-ctx.Done()
				return ctx.Err()
			})
			require.ErrorContains(t, err, `"report"`)
			require.ErrorContains(t, err, cause)
			synctest.Wait()
			f.requireSamples(t, `lock_events_total{event="lost"} 1`)
		})
	}
}

func TestGuideLeaseReleasedElsewhereIsNotLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(t)
		lease, err := f.locker(t, lock.Options{NoRenew: true}).Mutex("seat").WithTTL(time.Minute).TryLock(t.Context())
		require.NoError(t, err)
		require.NoError(t, f.locker(t, lock.Options{}).Mutex("seat").Release(t.Context(), lease.Token()))
		time.Sleep(2 * time.Minute)
		f.requireSamples(t,
			`lock_events_total{event="acquired"} 1`, `lock_events_total{event="released"} 1`, `lock_events_total{event="lost"} 0`)
	})
}
