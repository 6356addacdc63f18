package sqlfence_test

import (
	"context"
	"database/sql"
	"errors"
	"path/filepath"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

func TestMain(m *testing.M) { redistest.Main(m) }

// documents returns a database with document "7".
func documents(t *testing.T) *sql.DB {
	t.Helper()
	path := filepath.ToSlash(filepath.Join(t.TempDir(), "documents.db"))
	db, err := sql.Open("sqlite3", "file:"+path+"?_pragma=busy_timeout(60000)&_pragma=synchronous(off)")
	require.NoError(t, err)
	t.Cleanup(func() { _ = db.Close() })
	_, err = db.Exec(schema + `INSERT INTO documents (id, body) VALUES ('7', 'draft')`)
	require.NoError(t, err)
	return db
}

// stored returns the text of a document and its fence.
func stored(t *testing.T, db *sql.DB, id string) (body string, fence int64) {
	t.Helper()
	require.NoError(t, db.QueryRow(`SELECT body, fence FROM documents WHERE id = $1`, id).Scan(&body, &fence))
	return body, fence
}

// changed runs a statement and returns the number of changed rows.
func changed(t *testing.T, db *sql.DB, statement string, args ...any) int64 {
	t.Helper()
	result, err := db.Exec(statement, args...)
	require.NoError(t, err)
	n, err := result.RowsAffected()
	require.NoError(t, err)
	return n
}

// A holder is paused for longer than its lease and does not notice. The database rejects its write
// and keeps that of the next holder.
func TestPausedHolder(t *testing.T) {
	s, db, ctx := redistest.Mini(t), documents(t), context.Background()
	const ttl = time.Hour
	hold := func() (*lock.Lease, int64) {
		t.Helper()
		locks, err := lock.New(s.Client(t), &lock.Options{TTL: ttl, NoRenew: true})
		require.NoError(t, err)
		t.Cleanup(func() { _ = locks.Close() })
		lease, err := locks.Mutex("document:7").TryLock(ctx)
		require.NoError(t, err)
		fence, err := lease.Fence(ctx)
		require.NoError(t, err)
		return lease, fence
	}

	paused, old := hold()
	before, err := read(ctx, db, "7", old)
	require.NoError(t, err)
	s.Advance(t, ttl)
	next, latest := hold()
	body, err := read(ctx, db, "7", latest)
	require.NoError(t, err)

	require.ErrorIs(t, write(ctx, db, "7", before+", too late", old), errLate, "the next has only read as yet")
	require.NoError(t, write(ctx, db, "7", body+", by the next", latest))
	require.ErrorIs(t, write(ctx, db, "7", before+", too late", old), errLate)
	_, err = read(ctx, db, "7", old)
	require.ErrorIs(t, err, errLate)
	require.Zero(t, changed(t, db, upsert, "7", "too late", old))

	body, fence := stored(t, db, "7")
	require.Equal(t, "draft, by the next", body)
	require.Equal(t, latest, fence)
	require.ErrorIs(t, paused.Release(ctx), lock.ErrLost)
	require.NoError(t, next.Release(ctx))
}

// The same holder may write repeatedly, also the same text after a lost reply.
func TestEqualFence(t *testing.T) {
	db, ctx := documents(t), context.Background()
	for _, body := range []string{"one", "two", "two"} {
		require.NoError(t, write(ctx, db, "7", body, 5))
		require.EqualValues(t, 1, changed(t, db, upsert, "7", body, 5))
		got, err := read(ctx, db, "7", 5)
		require.NoError(t, err)
		require.Equal(t, body, got)
	}
}

// An UPDATE of a missing row looks like a late write. An upsert creates the row with its fence.
func TestNoRowYet(t *testing.T) {
	db, ctx := documents(t), context.Background()
	require.ErrorIs(t, write(ctx, db, "8", "new", 5), errLate)
	_, err := read(ctx, db, "8", 5)
	require.ErrorIs(t, err, errLate)

	require.EqualValues(t, 1, changed(t, db, upsert, "8", "new", 5))
	require.Zero(t, changed(t, db, upsert, "8", "too late", 4))
	body, fence := stored(t, db, "8")
	require.Equal(t, "new", body)
	require.EqualValues(t, 5, fence)
	require.EqualValues(t, 1, changed(t, db, upsert, "8", "newer", 6))
	require.ErrorIs(t, write(ctx, db, "8", "too late", 5), errLate)
}

// Two holders write at the same time. After the first write of the later one, the earlier one is
// rejected.
func TestTwoWriters(t *testing.T) {
	for name, put := range map[string]func(db *sql.DB, body string, fence int64) error{
		"update": func(db *sql.DB, body string, fence int64) error {
			return write(context.Background(), db, "7", body, fence)
		},
		"upsert": func(db *sql.DB, body string, fence int64) error {
			result, err := db.Exec(upsert, "7", body, fence)
			if err != nil {
				return err
			}
			if n, err := result.RowsAffected(); err != nil || n == 1 {
				return err
			}
			return errLate
		},
	} {
		t.Run(name, func(t *testing.T) {
			db := documents(t)
			require.NoError(t, put(db, "earlier", 5))
			var writers sync.WaitGroup
			var answered, done atomic.Bool
			var earlier, later error
			writers.Go(func() {
				defer done.Store(true)
				for refused := 0; refused < 20 && earlier == nil; {
					over := answered.Load()
					switch err := put(db, "earlier", 5); {
					case errors.Is(err, errLate):
						refused++
					case err != nil:
						earlier = err
					case over:
						earlier = errors.New("accepted after a write of the later holder")
					}
				}
			})
			writers.Go(func() {
				for !done.Load() && later == nil {
					later = put(db, "later", 6)
					answered.Store(true)
				}
			})
			writers.Wait()
			require.NoError(t, earlier)
			require.NoError(t, later)
			body, fence := stored(t, db, "7")
			require.Equal(t, "later", body)
			require.EqualValues(t, 6, fence)
		})
	}
}
