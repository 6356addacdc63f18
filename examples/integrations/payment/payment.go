// Package payment charges an order once. A lock keeps processes from doing the same work. A fence
// keeps a process that was paused for too long from writing. An idempotency key keeps the payment
// provider from charging twice.
package payment

import (
	"context"
	"database/sql"
	"errors"
	"log/slog"
	"net/http"
	"time"

	"github.com/redispatterns/redispatterns/lock"
)

const schema = `
CREATE TABLE payments (id TEXT PRIMARY KEY, amount BIGINT NOT NULL, status TEXT NOT NULL);
ALTER TABLE payments ADD COLUMN fence BIGINT NOT NULL DEFAULT 0;
`

var errNotPending = errors.New("the payment has been made, or another process is making it")

type payments struct {
	locks  *lock.Locker
	db     *sql.DB
	charge func(ctx context.Context, amount int64, idempotencyKey string) error // It has its own timeout.
}

func (p payments) capture(ctx context.Context, id string) error {
	acquire := lock.Within(5*time.Second, p.locks.Mutex("payment:"+id).Lock)
	return lock.Do(ctx, acquire, func(ctx context.Context, lease *lock.Lease) error {
		fence, err := lease.Fence(ctx)
		if err != nil {
			return err
		}
		amount, err := p.claim(ctx, id, fence)
		if err != nil {
			return err
		}
		// From here on money may move, so finish even if the client hangs up or the lock is lost.
		ctx = context.WithoutCancel(ctx)
		if err := p.charge(ctx, amount, "payment-"+id); err != nil { // the idempotency key
			return err
		}
		_, err = p.db.ExecContext(ctx, `UPDATE payments SET status = 'paid' WHERE id = $1 AND fence = $2`, id, fence)
		return err
	})
}

// claim stores the fence. From then on the database rejects every earlier holder of the lock.
func (p payments) claim(ctx context.Context, id string, fence int64) (amount int64, err error) {
	const claim = `
		UPDATE payments SET fence = $1
		WHERE id = $2 AND status = 'pending' AND fence <= $1
		RETURNING amount
	`
	err = p.db.QueryRowContext(ctx, claim, fence, id).Scan(&amount)
	if errors.Is(err, sql.ErrNoRows) {
		return 0, errNotPending
	}
	return amount, err
}

func (p payments) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	err := p.capture(r.Context(), r.PathValue("id"))
	switch {
	case errors.Is(err, errNotPending), errors.Is(err, lock.ErrNotAcquired):
		http.Error(w, "this payment is being made, or was made before", http.StatusConflict)
	case err != nil:
		slog.ErrorContext(r.Context(), "payment", "err", err)
		http.Error(w, "try again later", http.StatusServiceUnavailable)
	}
}
