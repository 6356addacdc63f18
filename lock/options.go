package lock

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/redispatterns/redispatterns/internal/format/lockfmt"
	"github.com/redispatterns/redispatterns/internal/rediskey"
)

// Options configure a Locker. The zero value of each field selects its default.
type Options struct {
	// Prefix is prepended to every Redis key. The default is "lock:".
	Prefix string

	// NoPrefix makes the key of a lock exactly its name, so that a Mutex excludes programs
	// that lock the same key with redsync or redislock. Prefix must be empty.
	//
	// Those programs do not announce a release, so a waiter behind one polls every 100 ms.
	// They do not join the queue either, so they starve while a lock always has waiters from
	// this package.
	NoPrefix bool

	// TTL is how long a lock stays held after its holder has crashed. The default is 10
	// seconds. Mutex.WithTTL sets another TTL for one lock. If the crashed process also had
	// waiters queued, recovery can take up to 5 seconds, even with a shorter TTL.
	//
	// If Redis does not reply, calls fail after this TTL, or after a second if that is
	// longer.
	TTL time.Duration

	// NoRenew disables renewal: each lease expires after the TTL. This also applies to the
	// work of a Once and the terms of Lead.
	NoRenew bool

	// MaxHold is the maximum time for which a lease is renewed, so that a stuck holder does not
	// keep the lock forever. The default is no limit.
	MaxHold time.Duration

	// Replicas is how many replicas must confirm an acquisition. This makes it less
	// likely, but not impossible, that a failover loses the lock. The default is 0.
	Replicas int

	// Label tells operators who holds a mutex or does the work of a Once: see Status.Label.
	// It has at most 1024 bytes. The default is the host name and the process ID, such as
	// "web-3:4711".
	Label string

	// Observe, if not nil, is called for every event. It must not block. Background
	// failures, such as a failed renewal, are also logged to slog's default logger, with or
	// without an observer. Each kind is logged at most once every 10 seconds.
	Observe func(ctx context.Context, e Event)

	// PollInterval is the longest pause between two polls of a waiter.
	//
	// Deprecated: Waiters are woken by messages, and poll at least once a second.
	PollInterval time.Duration

	// ReplicaTimeout is how long the replicas may take to confirm an acquisition.
	//
	// Deprecated: Use the default of 500 ms.
	ReplicaTimeout time.Duration

	// FenceRetention is how long the last fencing token of a mutex is stored.
	//
	// Deprecated: Use the default of 24 hours. Fencing tokens keep growing after that.
	FenceRetention time.Duration
}

// withDefaults returns a copy of o with the defaults. It returns an error if a value is not valid.
func (o *Options) withDefaults() (Options, error) {
	if o == nil {
		o = &Options{}
	}
	opts := *o
	if !opts.NoPrefix {
		opts.Prefix = cmp.Or(opts.Prefix, lockfmt.DefaultPrefix)
	} else if opts.Prefix != "" {
		return opts, fmt.Errorf("Options.Prefix is %q, must be empty with Options.NoPrefix", opts.Prefix)
	}
	opts.TTL = cmp.Or(opts.TTL, 10*time.Second)
	if err := rediskey.CheckPrefix(opts.Prefix); err != nil {
		return opts, err
	}
	if err := checkTime("Options.TTL", opts.TTL); err != nil {
		return opts, err
	}
	opts.TTL = opts.TTL.Truncate(time.Millisecond)
	if opts.MaxHold < 0 {
		return opts, fmt.Errorf("Options.MaxHold is %v, must not be negative", opts.MaxHold)
	}
	if opts.Replicas < 0 {
		return opts, fmt.Errorf("Options.Replicas is %d, must not be negative", opts.Replicas)
	}
	if err := opts.setDeprecatedDefaults(); err != nil {
		return opts, err
	}
	opts.Label = cmp.Or(opts.Label, defaultLabel())
	return opts, checkLength("Options.Label", opts.Label, maxLabel)
}

// maxTime is a duration that neither Redis nor time.Time overflows on.
const maxTime = 100 * 365 * 24 * time.Hour

// checkTime returns an error if Redis cannot keep a key for the duration d.
func checkTime(name string, d time.Duration) error {
	if d < time.Millisecond || d > maxTime {
		return fmt.Errorf("%s is %v, must be at least 1ms and at most %v", name, d, maxTime)
	}
	return nil
}

// checkLength returns an error if text has more than limit bytes.
func checkLength(name, text string, limit int) error {
	if len(text) > limit {
		return fmt.Errorf("%s has %d bytes, must have at most %d", name, len(text), limit)
	}
	return nil
}
