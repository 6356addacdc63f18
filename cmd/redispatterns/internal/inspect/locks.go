package inspect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/format/lockfmt"
	"github.com/redispatterns/redispatterns/internal/keyscan"
	"github.com/redispatterns/redispatterns/internal/rediskey"
	"github.com/redispatterns/redispatterns/lock"
)

// A Lock is a lock that is held, or the running work of a Once.
type Lock struct {
	Kind      LockKind `json:"kind"`
	Name      string   `json:"name"`
	ID        string   `json:"id,omitempty"`    // ID of a Once's work
	Label     string   `json:"label,omitempty"` // holder's Options.Label; empty for readers, permits and other libraries
	Lease     string   `json:"lease,omitempty"` // Lease.ID of an exclusive holder, as in logs
	Holders   int64    `json:"holders"`
	Waiters   int64    `json:"waiters"` // waiting calls, at most 100 of each process
	TTLMillis int64    `json:"ttl_ms"`  // time until the lock expires unless it is renewed; -1 for never
}

// A LockKind tells how a lock is held.
type LockKind string

const (
	LockMutex     LockKind = "mutex" // a mutex, or the writer of an RWMutex
	LockReaders   LockKind = "readers"
	LockSemaphore LockKind = "semaphore"
	LockOnce      LockKind = "once"
)

// A LockList is the result of Locks.
type LockList struct {
	Locks []Lock `json:"locks"`

	// OtherPrefixes are longer prefixes of other Lockers. Locks lacks their labels, waiters and Once work.
	OtherPrefixes PrefixList `json:"other_prefixes,omitempty"`

	// Skipped counts the keys that are named like locks but hold something else. Each blocks a mutex of its name.
	Skipped int `json:"skipped,omitempty"`
}

// Locks returns the held locks and the running work with the given prefix, ordered by name.
func (in *Inspector) Locks(ctx context.Context, prefix string) (LockList, error) {
	if prefix == "" {
		return LockList{}, errors.New("the prefix is empty: without one, locks cannot be told from other keys")
	}
	if err := rediskey.CheckPrefix(prefix); err != nil {
		return LockList{}, err
	}
	list := LockList{Locks: []Lock{}}
	err := in.scan(ctx, keyscan.Escape(prefix)+"*", func(keys []string) error {
		var names []string
		for _, key := range keys {
			name := strings.TrimPrefix(key, prefix)
			_, _, isOnce := lockfmt.ParseOnce(name)
			if at := lockCompanion.FindStringIndex(name); at != nil && at[0] > 0 {
				list.OtherPrefixes.add(prefix + name[:at[0]])
			}
			if isOnce || rediskey.CheckName(name) == nil {
				names = append(names, name)
			}
		}
		stored, err := in.readLocks(ctx, prefix, names)
		if err != nil {
			return err
		}
		var held []storedLock
		for _, s := range stored {
			switch err := s.check(); {
			case err == nil:
				held = append(held, s)
			case !errors.Is(err, ErrNotFound) && !lockCompanion.MatchString(s.name):
				list.Skipped++
			}
		}
		locks, err := in.describeLocks(ctx, held)
		list.Locks = append(list.Locks, locks...)
		return err
	})
	if err != nil {
		return LockList{}, err
	}
	compare := func(a, b Lock) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) }
	slices.SortFunc(list.Locks, compare)
	list.Locks = slices.CompactFunc(list.Locks, func(a, b Lock) bool { return compare(a, b) == 0 })
	return list, nil
}

// Lock returns the lock with the given name. An empty prefix stands for lock.Options.NoPrefix. The
// error wraps ErrNotFound if the lock is free, but not if its key holds something else.
func (in *Inspector) Lock(ctx context.Context, prefix, name string) (Lock, error) {
	held, _, err := in.heldLock(ctx, prefix, name)
	return held, err
}

func (in *Inspector) heldLock(ctx context.Context, prefix, name string) (Lock, storedLock, error) {
	if err := cmp.Or(rediskey.CheckPrefix(prefix), rediskey.CheckName(name)); err != nil {
		return Lock{}, storedLock{}, err
	}
	stored, err := in.readLocks(ctx, prefix, []string{name})
	if err != nil {
		return Lock{}, storedLock{}, err
	}
	if err := stored[0].check(); err != nil {
		return Lock{}, storedLock{}, err
	}
	s, err := in.withLockerPrefix(ctx, stored[0])
	if err != nil {
		return Lock{}, s, err
	}
	held, err := in.describeLocks(ctx, []storedLock{s})
	if err != nil {
		return Lock{}, s, err
	}
	held[0].Name = name
	return held[0], s, nil
}

// ReleaseLock takes a lock away from its holders, as Mutex.ForceUnlock does, and returns the lock as
// it was. It fails where Lock does, so it never deletes a key that is not a lock.
func (in *Inspector) ReleaseLock(ctx context.Context, prefix, name string, apply bool) (Lock, error) {
	held, s, err := in.heldLock(ctx, prefix, name)
	if err != nil || !apply {
		return held, err
	}
	locks, err := in.locker(s.prefix)
	if err != nil {
		return held, err
	}
	defer locks.Close()
	return held, locks.Mutex(s.name).ForceUnlock(ctx)
}

// locker returns a Locker, which the caller must close. An empty prefix stands for lock.Options.NoPrefix.
func (in *Inspector) locker(prefix string) (*lock.Locker, error) {
	return lock.New(in.Client, &lock.Options{Prefix: prefix, NoPrefix: prefix == "", TTL: timeout})
}

// lockKey reports whether key belongs to a Locker with this prefix. Each such key has a TTL.
func lockKey(key, prefix string) (ours, needsTTL bool) {
	ours = strings.HasPrefix(key, prefix)
	return ours, ours
}

// A storedLock is what Redis has under the key of a lock.
type storedLock struct {
	prefix, name string
	value        string // possibly a token, which must not be printed
	isString     bool
	pttl         int64
}

func (s storedLock) isShared() bool { return s.value == lockfmt.Readers || s.value == lockfmt.Permits }

// maxLockValue is far above the length of any library's token. No more than this is read of a value.
const maxLockValue = 1024

// otherThanLock matches keys that can look like the lock of another library, because they are strings
// with a TTL: the state of the other packages, and the companions of a Locker with a longer prefix.
var otherThanLock = regexp.MustCompile(`^(ratelimit|ranking):|~(fence|label|result|once):`)

var (
	// onlyForLocks matches a prefix with the word "lock" or "locks". The application may keep its own data under any other.
	onlyForLocks = regexp.MustCompile(`(?i)(^|[^a-z])locks?([^a-z]|$)`)

	// ourToken matches exactly the tokens that a Locker makes.
	ourToken = regexp.MustCompile(`^[\da-f]{8}-[\da-f]{4}-4[\da-f]{3}-[89ab][\da-f]{3}-[\da-f]{12}$`)
)

// MayShareLockPrefix reports whether the application may keep its own data under a Locker's prefix.
func MayShareLockPrefix(prefix string) bool { return !onlyForLocks.MatchString(prefix) }

// check returns an error unless s is a lock that is held.
func (s storedLock) check() error {
	const noKey, noTTL = -2, -1 // replies to PTTL
	key := s.prefix + s.name
	_, isOurToken := lockfmt.LockerID(s.value)
	isJSON := strings.IndexAny(s.value, "{[") == 0
	looksLikeToken := len(s.value) <= maxLockValue && !isJSON
	// A string without a TTL blocks its mutex forever, whatever its value.
	mayBeForeignLock := (looksLikeToken || s.pttl == noTTL) && !otherThanLock.MatchString(key)
	switch {
	case !s.isString:
		return fmt.Errorf("the key %q is no lock: it is not a string", key)
	case s.pttl == noTTL && s.prefix == "":
		return fmt.Errorf("the key %q is no lock: it has no TTL; if it is one, pass the start of the key as -prefix", key)
	case s.pttl == noTTL && MayShareLockPrefix(s.prefix) && !ourToken.MatchString(s.value) && !s.isShared():
		return fmt.Errorf("the key %q is no lock: it has neither a TTL nor a Locker's token, so it may be the application's data; "+
			"if you know that it is a lock, delete it with redis-cli", key)
	case s.pttl == noKey, s.value == "" && s.pttl != noTTL: // An empty value means that it was acquired after the read.
		return fmt.Errorf("lock %q: %w", s.name, ErrNotFound)
	case !isOurToken && !s.isShared() && !mayBeForeignLock: // This includes finished work.
		return fmt.Errorf("the key %q is no lock: its value is not a holder's token", key)
	}
	return nil
}

// readLocks reads the keys of locks in one round trip.
func (in *Inspector) readLocks(ctx context.Context, prefix string, names []string) ([]storedLock, error) {
	values, ttls := make([]*redis.StringCmd, len(names)), make([]*redis.IntCmd, len(names))
	var cmds []redis.Cmder
	for i, name := range names {
		values[i] = redis.NewStringCmd(ctx, "getrange", prefix+name, 0, maxLockValue)
		ttls[i] = redis.NewIntCmd(ctx, "pttl", prefix+name)
		cmds = append(cmds, values[i], ttls[i])
	}
	if err := in.pipeline(ctx, "", cmds...); err != nil {
		return nil, err
	}
	stored := make([]storedLock, len(names))
	for i, name := range names {
		stored[i] = storedLock{prefix, name, values[i].Val(), values[i].Err() == nil, ttls[i].Val()}
	}
	return stored, nil
}

// describeLocks adds what the companions and labels say. It does not call Mutex.Status, which takes two
// round trips for each lock and fails while a slot moves.
func (in *Inspector) describeLocks(ctx context.Context, stored []storedLock) ([]Lock, error) {
	clock := redis.NewTimeCmd(ctx, "time")
	if slices.ContainsFunc(stored, storedLock.isShared) {
		if err := in.pipeline(ctx, "", clock); err != nil {
			return nil, err
		}
	}
	afterNow := "(" + strconv.FormatInt(clock.Val().UnixMilli(), 10)
	waiters, holders := make([]*redis.IntCmd, len(stored)), make([]*redis.IntCmd, len(stored))
	labels := make([]*redis.StringCmd, len(stored))
	var cmds []redis.Cmder
	for i, s := range stored {
		waiters[i] = redis.NewIntCmd(ctx, "zcard", lockfmt.Companion(s.prefix, lockfmt.Queue, s.name))
		cmds = append(cmds, waiters[i])
		if s.isShared() {
			holders[i] = redis.NewIntCmd(ctx, "zcount", lockfmt.Companion(s.prefix, lockfmt.Holders, s.name), afterNow, "+inf")
			cmds = append(cmds, holders[i])
		} else if id, ok := lockfmt.LockerID(s.value); ok {
			labels[i] = redis.NewStringCmd(ctx, "get", lockfmt.LabelKey(s.prefix, id))
			cmds = append(cmds, labels[i])
		}
	}
	if err := in.pipeline(ctx, "", cmds...); err != nil {
		return nil, err
	}
	locks := make([]Lock, len(stored))
	for i, s := range stored {
		l := Lock{Kind: LockMutex, Name: s.name, Holders: 1, Waiters: waiters[i].Val(), TTLMillis: s.pttl}
		switch s.value {
		case lockfmt.Readers:
			l.Kind, l.Holders = LockReaders, holders[i].Val()
		case lockfmt.Permits:
			l.Kind, l.Holders = LockSemaphore, holders[i].Val()
		default:
			l.Lease = lockfmt.LeaseID(s.value)
		}
		if name, id, ok := lockfmt.ParseOnce(s.name); ok {
			l.Kind, l.Name, l.ID = LockOnce, name, id
		}
		if labels[i] != nil {
			l.Label = labels[i].Val()
		}
		locks[i] = l
	}
	return locks, nil
}
