package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redispatterns/redispatterns/cmd/redispatterns/internal/inspect"
	"github.com/redispatterns/redispatterns/internal/format/lockfmt"
)

var locksList = command{
	name:    "locks list",
	summary: "list held locks and running work, with their hosts",
	details: `Lists the held locks, and the running work of each Once. LABEL is the holder's
Options.Label, by default its host and process ID.`,
	example: "-url redis://localhost:6379",
	prefix:  optionsPrefix(lockfmt.DefaultPrefix),
	run: func(ctx context.Context, in *inspect.Inspector, r request) (report, error) {
		locks, err := in.Locks(ctx, r.prefix)
		return report{map[string]any{"locks": locks}, func(p *page) {
			p.table(lockRows(locks...))
			if len(locks) == 0 {
				p.say("No lock with the prefix %q is held.", r.prefix)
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
		return report{held, func(p *page) { p.table(lockRows(held)) }}, withOnceHint(err)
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
		return report{result, func(p *page) {
			p.table(lockRows(held))
			p.outcome(r.apply, "Released", "release", "the lock %q", held.Name)
		}}, withOnceHint(err)
	},
}

// withOnceHint helps an operator who has taken the name of a Once for that of a lock.
func withOnceHint(err error) error {
	if errors.Is(err, inspect.ErrNotFound) {
		return fmt.Errorf("%w; the running work of a Once appears only in locks list", err)
	}
	return err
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
