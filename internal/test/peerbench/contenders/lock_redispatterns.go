package contenders

import (
	"context"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/test/peerbench/bench"
	"github.com/redispatterns/redispatterns/lock"
)

func init() {
	const note = "each lock is renewed in the background"
	all := []bench.Contender[bench.LockConfig, bench.Locker]{
		{Name: bench.Ours, Note: note, Apart: true, New: newLock(plain)},
		{Name: bench.Ours + bench.WithBatch, Note: note, Merges: true, New: newLock(batching)},
	}
	bench.Register(&bench.UncontendedLocks, all...)
	bench.Register(&bench.UncontendedLocks, []bench.Contender[bench.LockConfig, bench.Locker]{
		{Name: bench.Ours + bench.WithNewClient, Note: note, New: newLock(newClient())},
		{
			Name: bench.Ours + bench.WithNewClient + " with ContextTimeoutEnabled", Note: "shows that this one option makes the difference",
			New: newLock(newClient(func(o *redis.Options) { o.ContextTimeoutEnabled = true })),
		},
	}...)
	bench.Register(&bench.HandoffLocks, all...)
	bench.Register(&bench.HandoffLocks, bench.Contender[bench.LockConfig, bench.Locker]{
		Name: bench.Ours + ", semaphore", Note: "of one permit", New: newSemaphore,
	})
}

func newLock(open connect) func(bench.LockConfig) (bench.Locker, error) {
	return func(c bench.LockConfig) (bench.Locker, error) {
		db, close, err := open(c.Conn)
		if err != nil {
			return nil, err
		}
		locks, err := lock.New(db, &lock.Options{TTL: c.TTL})
		return &ourLocker{locks, close}, err
	}
}

type ourLocker struct {
	locks *lock.Locker
	close func() error
}

func (l *ourLocker) Close() error { return firstError(l.locks.Close(), l.close()) }

func (l *ourLocker) Lock(ctx context.Context, key string) (bench.Held, error) {
	lease, err := l.locks.Mutex(key).Lock(ctx)
	if err != nil {
		return nil, err
	}
	return (*ourHeld)(lease), nil
}

// A permitLocker uses a semaphore with one permit.
type permitLocker struct{ *ourLocker }

func newSemaphore(c bench.LockConfig) (bench.Locker, error) {
	l, err := newLock(plain)(c)
	if err != nil {
		return nil, err
	}
	return permitLocker{l.(*ourLocker)}, nil
}

func (l permitLocker) Lock(ctx context.Context, key string) (bench.Held, error) {
	lease, err := l.locks.Semaphore(key, 1).Acquire(ctx)
	if err != nil {
		return nil, err
	}
	return (*ourHeld)(lease), nil
}

type ourHeld lock.Lease

func (h *ourHeld) Unlock(ctx context.Context) error { return (*lock.Lease)(h).Release(ctx) }
