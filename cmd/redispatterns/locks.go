package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/redispatterns/redispatterns/cmd/redispatterns/internal/inspect"
	"github.com/redispatterns/redispatterns/internal/format/lockfmt"
)

var locksList = command{
	name:    "locks list",
	summary: "list held locks and running work, with their hosts",
	details: `Lists the held locks, and the running work of each Once. LABEL is the holder's
Options.Label, by default its host and process ID. A lock whose TTL is "never"
stays held until locks release frees it.`,
	example: "-url redis://localhost:6379",
	prefix:  optionsPrefix(lockfmt.DefaultPrefix),
	run: func(ctx context.Context, in *inspect.Inspector, r request) (report, error) {
		list, err := in.Locks(ctx, r.prefix)
		needsHints := len(list.Locks) == 0 || !strings.HasSuffix(r.prefix, ":")
		return report{json: list, needsHints: needsHints, text: func(p *page) {
			p.table(lockRows(list.Locks...))
			if len(list.Locks) == 0 {
				p.say("No lock with the prefix %q is held. %s", r.prefix, ownPrefixHint)
			}
			p.sayEach(list.OtherPrefixes, "Another Locker has a longer prefix: add -prefix %q to see its labels, waiters and Once work.")
			if list.Skipped > 0 {
				p.say("Skipped %s with a value that is not a lock's. Such a key blocks the mutex of its name: see usage -prefix %q.",
					count(list.Skipped, "key"), r.prefix)
			}
		}}, err
	},
}

var locksShow = command{
	name: "locks show", args: []string{"NAME"},
	summary: "show who holds a lock, and how many wait",
	details: `Shows who holds a lock, and how many wait for it. LABEL is the holder's
Options.Label, by default its host and process ID.`,
	example: "nightly-import",
	prefix:  optionsPrefix(lockfmt.DefaultPrefix).orNoPrefix(),
	run: func(ctx context.Context, in *inspect.Inspector, r request) (report, error) {
		held, err := in.Lock(ctx, r.prefix, r.args[0])
		return report{json: held, text: func(p *page) { p.table(lockRows(held)) }}, explainFreeLock(ctx, in, r, err)
	},
}

var locksRelease = command{
	name: "locks release", args: []string{"NAME"},
	summary: "take a lock away from its holders",
	details: `Takes a lock away from its holders, as Mutex.ForceUnlock does, and hands it to
the next waiter. A holder that ignores its lease's context goes on working.`,
	example: "nightly-import -apply",
	flags:   []string{"apply"},
	prefix:  optionsPrefix(lockfmt.DefaultPrefix).orNoPrefix(),
	run: func(ctx context.Context, in *inspect.Inspector, r request) (report, error) {
		held, err := in.ReleaseLock(ctx, r.prefix, r.args[0], r.apply)
		result := struct {
			inspect.Lock
			Applied bool `json:"applied"`
		}{held, r.apply}
		return report{json: result, text: func(p *page) {
			p.table(lockRows(held))
			p.outcome(r.apply, "Released", "release", "the lock %q", held.Name)
		}}, explainFreeLock(ctx, in, r, err)
	},
}

// explainFreeLock completes the error for a lock that is not held. The operator may mean the work of a Once,
// which locks list shows beside the locks.
func explainFreeLock(ctx context.Context, in *inspect.Inspector, r request, err error) error {
	if !errors.Is(err, inspect.ErrNotFound) {
		return err
	}
	work, scanErr := in.RunningWork(ctx, r.prefix, r.args[0])
	switch {
	case scanErr != nil:
		return fmt.Errorf("%w; locks list shows the running work of a Once, and the search for it here failed: %v", err, scanErr)
	case len(work) == 0:
		return fmt.Errorf("%w, so nobody holds it; locks list names the held locks, and another Options.Prefix needs -prefix", err)
	}
	const most = 5
	var running []string
	for _, w := range work[:min(len(work), most)] {
		until := timestamp(time.Now().Add(time.Duration(w.TTLMillis) * time.Millisecond))
		running = append(running, fmt.Sprintf("%q on %q until %s", w.ID, cmp.Or(w.Label, "an unknown host"), until))
	}
	if len(work) > most {
		running = append(running, fmt.Sprintf("and %d more that locks list shows", len(work)-most))
	}
	return fmt.Errorf("%w, but the Once %q is running %s; such work is renewed while its process lives and cannot be released, so stop that process",
		err, work[0].Name, strings.Join(running, ", "))
}

func lockRows(locks ...inspect.Lock) [][]string {
	rows := [][]string{{"NAME", "ID", "KIND", "LABEL", "HOLDERS", "WAITERS", "TTL"}}
	for _, l := range locks {
		ttl := span(time.Duration(l.TTLMillis) * time.Millisecond)
		if l.TTLMillis < 0 {
			ttl = "never"
		}
		rows = append(rows, []string{l.Name, l.ID, string(l.Kind), l.Label, number(l.Holders), number(l.Waiters), ttl})
	}
	return rows
}
