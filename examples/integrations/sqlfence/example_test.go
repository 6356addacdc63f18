package sqlfence_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"log"

	_ "github.com/ncruces/go-sqlite3/driver" // SQLite without cgo
	_ "github.com/ncruces/go-sqlite3/embed"

	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/memredis"
)

// schema adds the column for the fence to a table. The statements work in PostgreSQL and SQLite.
const schema = `
CREATE TABLE documents (id TEXT PRIMARY KEY, body TEXT NOT NULL);
ALTER TABLE documents ADD COLUMN fence BIGINT NOT NULL DEFAULT 0;
`

var errLate = errors.New("a later holder has been here, or the document does not exist")

// read stores the fence before it reads. From then on, the database rejects earlier holders.
func read(ctx context.Context, db *sql.DB, id string, fence int64) (body string, err error) {
	const stamp = `UPDATE documents SET fence = $1 WHERE id = $2 AND fence <= $1 RETURNING body`
	err = db.QueryRowContext(ctx, stamp, fence, id).Scan(&body)
	if errors.Is(err, sql.ErrNoRows) {
		err = errLate
	}
	return body, err
}

// write changes no row if a later holder has stored its fence.
func write(ctx context.Context, db *sql.DB, id, body string, fence int64) error {
	const update = `UPDATE documents SET body = $1, fence = $2 WHERE id = $3 AND fence <= $2`
	result, err := db.ExecContext(ctx, update, body, fence, id)
	if err != nil {
		return err
	}
	if n, err := result.RowsAffected(); err != nil || n == 1 {
		return err
	}
	return errLate
}

// upsert replaces the statement in write if the row may not exist.
const upsert = `
INSERT INTO documents (id, body, fence) VALUES ($1, $2, $3)
ON CONFLICT (id) DO UPDATE SET body = excluded.body, fence = excluded.fence WHERE documents.fence <= excluded.fence
`

func Example() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	locks, _ := lock.New(rdb, nil)
	defer locks.Close()
	db, _ := sql.Open("sqlite3", ":memory:")
	defer db.Close()
	db.SetMaxOpenConns(1) // each connection would have its own database
	ctx := context.Background()
	_, _ = db.ExecContext(ctx, schema+`INSERT INTO documents (id, body) VALUES ('7', 'draft')`)

	paused, _ := locks.Mutex("document:7").Lock(ctx)
	old, _ := paused.Fence(ctx)
	_ = locks.Mutex("document:7").ForceUnlock(ctx) // as if the lease had expired

	err := lock.Do(ctx, locks.Mutex("document:7").Lock, func(ctx context.Context, lease *lock.Lease) error {
		fence, err := lease.Fence(ctx)
		if err != nil {
			return err
		}
		body, err := read(ctx, db, "7", fence)
		if err != nil {
			return err
		}
		return write(ctx, db, "7", body+", revised", fence)
	})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(write(ctx, db, "7", "written too late", old))

	var body string
	_ = db.QueryRowContext(ctx, `SELECT body FROM documents WHERE id = '7'`).Scan(&body)
	fmt.Println(body)
	// Output:
	// a later holder has been here, or the document does not exist
	// draft, revised
}
