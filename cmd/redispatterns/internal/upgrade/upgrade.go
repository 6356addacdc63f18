// Package upgrade converts the data of release 0.1 (format 1) to the format of later releases
// (format 2). docs/upgrading-from-0.1.md describes it for operators.
//
// Run scans all primaries, groups the keys that are named like format 1 into tasks, and runs those. A
// name alone proves little, because format 2 allows names that format 1 reserved. So each task
// checks the content first.
//
// A task within one hash slot checks under WATCH and commits in one transaction. A task that spans
// slots records that it has begun, and deletes that record last. Either way, the next run completes
// what a killed run has left.
package upgrade

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"sync"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/logging"
	"github.com/redispatterns/redispatterns/internal/rediskey"
)

// Options select the data to convert.
type Options struct {
	// The key prefixes of each kind of data. They are text, not patterns.
	Boards, Limits, Locks, PersistentSessions []string

	// LowestFirst matches the names of ascending boards. Nil matches none.
	LowestFirst *regexp.Regexp

	// Unmixed matches the names of boards and buckets that format 2 has certainly not written.
	// They are converted even if their times or their neighbors suggest otherwise. Nil matches none.
	Unmixed *regexp.Regexp

	// Apply converts the data. Without it, Run only reports what it would do.
	Apply bool

	// Report receives each outcome, and Progress a line about the current step. Either may be nil.
	// They are never called concurrently.
	Report   func(Outcome)
	Progress func(string)

	workers, chunk int // concurrency and members per command; tests lower both
}

const (
	defaultWorkers = 8    // fewer than the smallest default pool of go-redis
	defaultChunk   = 1000 // members per command
)

// Validate returns an error if a prefix is unusable, or if there is none.
func (o Options) Validate() error {
	all := slices.Concat(o.Boards, o.Limits, o.Locks, o.PersistentSessions)
	if len(all) == 0 {
		return errors.New("no prefix: give at least one of -boards, -limits, -locks and -persistent-sessions")
	}
	if slices.Contains(all, "") {
		return errors.New(`a prefix is empty: the defaults are "ranking:", "ratelimit:", "lock:" and "session:"`)
	}
	for _, prefix := range slices.Concat(o.Boards, o.Locks) {
		if err := rediskey.CheckPrefix(prefix); err != nil {
			return fmt.Errorf("%w, which format 2 does not support", err)
		}
	}
	return nil
}

// An Outcome is what became of a key of format 1, together with its companions.
type Outcome struct {
	Key       string
	Ambiguous bool   // whether the key was left alone
	Detail    string // the change, or the reason for leaving the key alone
}

// A Summary counts the outcomes of a run.
type Summary struct {
	Converted, Ambiguous int
	UnusedPrefixes       []string // prefixes that match no key of either format, and may be mistyped
}

// A task converts one key with its companions.
type task struct {
	key string

	// run describes its change, and makes it if Options.Apply is set. The description is empty if
	// the key is gone or does not hold format 1.
	run func(context.Context) (change string, err error)
}

// An ambiguity is the error of a task that leaves its key alone. It does not stop the other tasks.
type ambiguity string

func (a ambiguity) Error() string { return string(a) }

func ambiguous(format string, args ...any) error { return ambiguity(fmt.Sprintf(format, args...)) }

func targetExists(key string) error { return ambiguous("its target %q exists", key) }

const errInUse = ambiguity("another process is writing it; stop that process")

// An upgrader is the state of one run.
type upgrader struct {
	Options
	client     redis.UniversalClient
	progressMu sync.Mutex

	buckets            bucketCheck
	fractionalExpiries bool // whether windows expire off the whole second; see sampleWindowExpiry

	leftovers logging.Throttle // warnings about copies that could not be removed
}

// Run converts the data, or only reports the plan without Options.Apply. It stops at the first error of Redis, and can then be run
// again. Ambiguous data is not an error: the Summary counts it.
func Run(ctx context.Context, client redis.UniversalClient, opts Options) (Summary, error) {
	if err := opts.Validate(); err != nil {
		return Summary{}, err
	}
	opts.workers, opts.chunk = cmp.Or(opts.workers, defaultWorkers), cmp.Or(opts.chunk, defaultChunk)
	u := &upgrader{Options: opts, client: client}
	keys, unused, err := u.scan(ctx)
	if err != nil {
		return Summary{}, fmt.Errorf("scan: %w", err)
	}
	if err := u.classifyBuckets(ctx, keys); err != nil {
		return Summary{}, fmt.Errorf("read the limits: %w", err)
	}
	if err := u.sampleWindowExpiry(ctx, keys); err != nil {
		return Summary{}, fmt.Errorf("read a window: %w", err)
	}
	// Limits come first, because they expire soonest.
	tasks := slices.Concat(u.limitTasks(keys), u.lockTasks(keys), u.sessionTasks(keys), u.boardTasks(keys))
	summary, done := Summary{UnusedPrefixes: unused}, 0
	for batch := range slices.Chunk(tasks, u.workers) {
		if err := u.runBatch(ctx, batch, &summary); err != nil {
			return summary, err
		}
		done += len(batch)
		u.progress("checked %d of %d candidate keys", done, len(tasks))
	}
	return summary, nil
}

// runBatch runs tasks concurrently and reports them in order.
func (u *upgrader) runBatch(ctx context.Context, batch []task, summary *Summary) (failure error) {
	changes, errs := make([]string, len(batch)), make([]error, len(batch))
	var wg sync.WaitGroup
	for i, t := range batch {
		wg.Go(func() { changes[i], errs[i] = t.run(ctx) })
	}
	wg.Wait()
	for i, t := range batch {
		reason, isAmbiguous := errors.AsType[ambiguity](errs[i])
		switch {
		case isAmbiguous:
			summary.Ambiguous++
			u.report(Outcome{Key: t.key, Ambiguous: true, Detail: string(reason)})
		case errs[i] != nil:
			failure = cmp.Or(failure, fmt.Errorf("%q: %w", t.key, errs[i]))
		case changes[i] != "":
			summary.Converted++
			u.report(Outcome{Key: t.key, Detail: changes[i]})
		}
	}
	return failure
}

// forEach calls fn concurrently, until it fails. The progress format takes the numbers of done and of all keys.
func (u *upgrader) forEach(keys []string, progress string, fn func(key string) error) error {
	done := 0
	for batch := range slices.Chunk(keys, u.workers) {
		errs := make([]error, len(batch))
		var wg sync.WaitGroup
		for i, key := range batch {
			wg.Go(func() { errs[i] = fn(key) })
		}
		wg.Wait()
		if err := cmp.Or(errs...); err != nil {
			return err
		}
		done += len(batch)
		u.progress(progress, done, len(keys))
	}
	return nil
}

func (u *upgrader) report(o Outcome) {
	if u.Report != nil {
		u.Report(o)
	}
}

func (u *upgrader) progress(format string, args ...any) {
	if u.Progress != nil {
		u.progressMu.Lock()
		defer u.progressMu.Unlock()
		u.Progress(fmt.Sprintf(format, args...))
	}
}
