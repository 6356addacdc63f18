package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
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
			warnOfOwnData(p, r.prefix, list.Locks...)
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
Options.Label, by default its host and process ID. For the name of a Once, or
NAME:ID, the error names its running and its finished work.`,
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
			if !r.apply {
				warnOfOwnData(p, r.prefix, held)
			}
		}}, explainFreeLock(ctx, in, r, err)
	},
}

var locksForget = command{
	name: "locks forget", args: []string{"NAME", "ID"},
	summary: "let finished work of a Once run again",
	details: `Deletes the record and the result of finished work, as Once.Forget does, so that
the next call with this ID does the work again. It does not start the work.
NAME is that of the Once. locks show NAME names the IDs of its finished work.`,
	example: "nightly-report 2026-08-09 -apply",
	flags:   []string{"apply"},
	prefix:  optionsPrefix(lockfmt.DefaultPrefix).orNoPrefix(),
	run: func(ctx context.Context, in *inspect.Inspector, r request) (report, error) {
		work, err := in.ForgetWork(ctx, r.prefix, r.args[0], r.args[1], r.apply)
		return report{json: work, text: func(p *page) {
			p.outcome(work.Applied, "Forgot", "forget", "the finished work %q of the Once %q", work.ID, work.Name)
		}}, err
	},
}

// warnOfOwnData says if a lock without a TTL may be a UUID that the application has stored.
func warnOfOwnData(p *page, prefix string, locks ...inspect.Lock) {
	if inspect.MayShareLockPrefix(prefix) && slices.ContainsFunc(locks, func(l inspect.Lock) bool { return l.TTLMillis < 0 }) {
		p.say("If the application shares this prefix, a key without a TTL may be its own data: a UUID cannot be told from a holder's token.")
	}
}

// maxNamedWork limits the IDs in one message.
const maxNamedWork = 5

// explainFreeLock completes the error for a lock that is not held. The operator may mean the work of a Once,
// which locks list shows beside the locks.
func explainFreeLock(ctx context.Context, in *inspect.Inspector, r request, err error) error {
	if !errors.Is(err, inspect.ErrNotFound) {
		return err
	}
	work, searchErr := in.FindWork(ctx, r.prefix, r.args[0])
	var facts []string
	if len(work.Running) > 0 {
		facts = append(facts, describeRunning(work))
	}
	if len(work.Done) > 0 {
		facts = append(facts, describeDone(work, r))
	}
	switch {
	case len(facts) > 0:
		err = fmt.Errorf("%w, but %s", err, strings.Join(facts, "; "))
	case searchErr == nil:
		err = fmt.Errorf("%w, so nobody holds it; locks list names the held locks, and another Options.Prefix needs -prefix", err)
	default:
		err = fmt.Errorf("%w; another Options.Prefix needs -prefix", err)
	}
	if searchErr != nil {
		err = fmt.Errorf("%w; the search for the work of a Once %s; locks list searches all keys for running work, "+
			"and locks forget NAME ID, without -apply, tells whether work is done", err, howSearchEnded(searchErr))
	}
	return err
}

func describeRunning(work inspect.Work) string {
	var running []string
	for _, w := range work.Running[:min(len(work.Running), maxNamedWork)] {
		until := timestamp(time.Now().Add(time.Duration(w.TTLMillis) * time.Millisecond))
		running = append(running, fmt.Sprintf("%q on %q until %s", w.ID, cmp.Or(w.Label, "an unknown host"), until))
	}
	if more := len(work.Running) - maxNamedWork; more > 0 {
		running = append(running, fmt.Sprintf("and %d more that locks list shows", more))
	}
	return fmt.Sprintf("the Once %q is running %s; such work is renewed while its process lives and cannot be released, so stop that process",
		work.Name, strings.Join(running, ", "))
}

// describeDone names the IDs that sort last, which for dates are the latest.
func describeDone(work inspect.Work, r request) string {
	var done []string
	for _, id := range work.Done[max(0, len(work.Done)-maxNamedWork):] {
		done = append(done, strconv.Quote(id))
	}
	if more := len(work.Done) - maxNamedWork; more > 0 {
		done = append(done, fmt.Sprintf("and %d more", more))
	}
	forget := "locks forget " + shellWord(work.Name, "NAME") + " ID"
	if len(work.Done) == 1 {
		forget = "locks forget " + shellWord(work.Name, "NAME") + " " + shellWord(work.Done[0], "ID")
	}
	if r.given["prefix"] {
		forget += " -prefix " + shellWord(r.prefix, "PREFIX")
	}
	return fmt.Sprintf("the work %s of the Once %q is done; to let it run again, use %s", strings.Join(done, ", "), work.Name, forget)
}

var plainWord = regexp.MustCompile(`^\w[\w.:+-]*$`)

// shellWord returns text for a command that the operator may paste, or the placeholder if a shell could misread it.
func shellWord(text, placeholder string) string {
	switch {
	case text == "":
		return "''"
	case plainWord.MatchString(text):
		return text
	}
	return placeholder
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
