package payment

import (
	"context"
	"database/sql"
	"errors"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/alicebob/miniredis/v2"
	_ "github.com/ncruces/go-sqlite3/driver" // SQLite without cgo
	_ "github.com/ncruces/go-sqlite3/embed"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/lock"
)

func newPayments(t *testing.T) payments {
	t.Helper()
	server := miniredis.RunT(t)
	server.ClockTTL(true)
	rdb := redis.NewClient(&redis.Options{Addr: server.Addr()})
	t.Cleanup(func() { _ = rdb.Close() })
	locks, err := lock.New(rdb, nil)
	require.NoError(t, err)
	t.Cleanup(func() { _ = locks.Close() })
	db, err := sql.Open("sqlite3", "file:"+filepath.ToSlash(filepath.Join(t.TempDir(), "payments.db")))
	require.NoError(t, err)
	t.Cleanup(func() { _ = db.Close() })
	_, err = db.Exec(schema + `INSERT INTO payments (id, amount, status) VALUES ('7', 990, 'pending')`)
	require.NoError(t, err)
	return payments{locks: locks, db: db}
}

func TestChargeOnce(t *testing.T) {
	t.Parallel()
	p := newPayments(t)
	keys := map[string]int{}
	fail := errors.New("no reply from the provider")
	p.charge = func(_ context.Context, amount int64, key string) error {
		require.EqualValues(t, 990, amount)
		keys[key]++
		err := fail
		fail = nil
		return err
	}
	post := func() int {
		w, r := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/", nil)
		r.SetPathValue("id", "7")
		p.ServeHTTP(w, r)
		return w.Code
	}
	require.Equal(t, http.StatusServiceUnavailable, post())
	require.Equal(t, http.StatusOK, post())
	require.Equal(t, http.StatusConflict, post())
	require.Equal(t, map[string]int{"payment-7": 2}, keys, "the provider sees that both are the same payment")
}

func TestHolderThatWasPaused(t *testing.T) {
	t.Parallel()
	p, ctx := newPayments(t), context.Background()
	mutex := p.locks.Mutex("payment:7")
	paused, err := mutex.Lock(ctx)
	require.NoError(t, err)
	old, err := paused.Fence(ctx)
	require.NoError(t, err)
	require.NoError(t, mutex.ForceUnlock(ctx)) // as if the lease had expired
	next, err := mutex.Lock(ctx)
	require.NoError(t, err)
	fence, err := next.Fence(ctx)
	require.NoError(t, err)
	_, err = p.claim(ctx, "7", fence)
	require.NoError(t, err)
	_, err = p.claim(ctx, "7", old)
	require.ErrorIs(t, err, errNotPending)
}

func TestClientHangsUpDuringTheCharge(t *testing.T) {
	t.Parallel()
	p := newPayments(t)
	ctx, hangUp := context.WithCancel(t.Context())
	defer hangUp()
	p.charge = func(ctx context.Context, _ int64, _ string) error {
		hangUp()
		return ctx.Err()
	}
	require.NoError(t, p.capture(ctx, "7"))
	require.ErrorIs(t, p.capture(t.Context(), "7"), errNotPending)
}

func TestConcurrentCaptures(t *testing.T) {
	t.Parallel()
	p := newPayments(t)
	var charges atomic.Int32
	p.charge = func(context.Context, int64, string) error {
		charges.Add(1)
		return nil
	}
	var all sync.WaitGroup
	for range 5 {
		all.Go(func() { _ = p.capture(t.Context(), "7") })
	}
	all.Wait()
	require.EqualValues(t, 1, charges.Load())
}
