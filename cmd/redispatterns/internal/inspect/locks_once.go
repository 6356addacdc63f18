package inspect

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redispatterns/redispatterns/internal/format/lockfmt"
	"github.com/redispatterns/redispatterns/internal/keyscan"
)

// Work is what a search has found of one Once.
type Work struct {
	Name    string
	Running []Lock   // ordered by ID
	Done    []string // sorted IDs of finished work
}

// FindWork searches for the work of a Once, within the budget of a hint. The name may be followed by a colon
// and an ID, which saves the scan.
func (in *Inspector) FindWork(ctx context.Context, prefix, name string) (Work, error) {
	once, _, hasID := strings.Cut(name, ":")
	work, key := Work{Name: once}, prefix+lockfmt.OncePrefix+name
	err := in.searchForHint(ctx, func(ctx context.Context, in *Inspector) error {
		if hasID {
			return work.read(ctx, in, prefix, []string{key})
		}
		return in.scan(ctx, keyscan.Escape(key)+":*", func(keys []string) error {
			const keysPerRead = 10 // A whole page could exceed the budget, and then none of it would be read.
			for some := range slices.Chunk(keys, keysPerRead) {
				if err := work.read(ctx, in, prefix, some); err != nil {
					return err
				}
			}
			return nil
		})
	})
	slices.Sort(work.Done)
	work.Done = slices.Compact(work.Done)
	slices.SortFunc(work.Running, func(a, b Lock) int { return cmp.Compare(a.ID, b.ID) })
	work.Running = slices.CompactFunc(work.Running, func(a, b Lock) bool { return a.ID == b.ID })
	return work, err
}

// read adds the work that is stored under the keys.
func (w *Work) read(ctx context.Context, in *Inspector, prefix string, keys []string) error {
	var names []string
	for _, key := range keys {
		names = append(names, strings.TrimPrefix(key, prefix))
	}
	stored, err := in.readLocks(ctx, prefix, names)
	if err != nil {
		return err
	}
	var held []storedLock
	for _, s := range stored {
		switch _, id, isOnce := lockfmt.ParseOnce(s.name); {
		case isOnce && s.value == lockfmt.Done:
			w.Done = append(w.Done, id)
		case isOnce && s.check() == nil:
			held = append(held, s)
		}
	}
	running, err := in.describeLocks(ctx, held)
	w.Running = append(w.Running, running...)
	return err
}

// A ForgottenWork is the result of ForgetWork.
type ForgottenWork struct {
	Name    string `json:"name"`
	ID      string `json:"id"`
	Applied bool   `json:"applied"`
}

// ForgetWork lets finished work run again, as Once.Forget does. An empty prefix stands for
// lock.Options.NoPrefix. The error wraps ErrNotFound if the work is running or unknown.
func (in *Inspector) ForgetWork(ctx context.Context, prefix, name, id string, apply bool) (ForgottenWork, error) {
	result := ForgottenWork{Name: name, ID: id}
	locks, err := in.locker(prefix)
	if err != nil {
		return result, err
	}
	defer locks.Close()
	once := locks.Once(name, time.Hour) // The time matters only to a call that does the work.
	status, err := once.Status(ctx, id)
	if err != nil {
		return result, err
	}
	notFound := fmt.Errorf("finished work %q of the Once %q: %w", id, name, ErrNotFound)
	switch {
	case status.Running:
		return result, fmt.Errorf("%w; it is still running on %q, so wait for it or stop that process", notFound, cmp.Or(status.Label, "an unknown host"))
	case !status.Done:
		return result, fmt.Errorf("%w; locks show NAME names the IDs of finished work, and another Options.Prefix needs -prefix", notFound)
	case !apply:
		return result, nil
	}
	err = once.Forget(ctx, id)
	result.Applied = err == nil
	return result, err
}
