package session

import (
	"cmp"
	"context"
	_ "embed"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/script"
	"github.com/redispatterns/redispatterns/internal/topology"
)

var (
	//go:embed create.lua
	createSource string
	//go:embed save.lua
	saveSource string
	//go:embed rotate.lua
	rotateSource string
	//go:embed renew.lua
	renewSource string
	//go:embed end.lua
	endSource string
	//go:embed enter.lua
	enterSource string

	createScript = script.New(createSource).NoRetry()
	saveScript   = script.New(saveSource)
	rotateScript = script.New(rotateSource)
)

// eval returns the command that runs a script by its source. Unlike a cached script, it cannot fail
// because Redis does not know it, which would be a nuisance in a pipeline.
func eval(ctx context.Context, source, key string, args ...any) *redis.IntCmd {
	return redis.NewIntCmd(ctx, append([]any{"eval", source, 1, key}, args...)...)
}

// The fields of the hash that belong to this package. There are few, because each costs two
// allocations when a session is read.
const (
	fieldVersion  = "_v" // a random number of the last writer; a hash without it is not a session
	fieldSecret   = "_t" // the hash of the secret
	fieldPrevious = "_p" // the hash of the secret before the last Rotate
	fieldGrace    = "_g" // the time in milliseconds when that secret becomes invalid
	fieldTimes    = "_c" // see times
	fieldUser     = "_u" // the user whose index has the session
	fieldRemember = "_r" // present if the cookie lasts
)

// A db sends the commands of a Store. "Which command" is decided here, and "when" in the other
// files, except that processRenewal drops renewals if there are too many.
type db struct {
	*rediscall.Client
	prefix   string
	timeout  time.Duration
	renewing sync.Map // the renewals that hold a connection: a chan struct{} for each server
}

func newDB(client redispatterns.Client, opts Options) (*db, error) {
	c, err := rediscall.NewClient(client, opts.Timeout)
	if err != nil {
		return nil, err
	}
	if topology.ReadsReplicas(client) {
		return nil, errors.New("the client reads from replicas, which lack the latest sessions: ClusterOptions.ReadOnly, " +
			"RouteByLatency and RouteRandomly must be false")
	}
	if topology.IsAutoPipeliner(client) {
		c.Redis = &merging{Client: client}
	}
	return &db{Client: c, prefix: opts.Prefix, timeout: opts.Timeout}, nil
}

func (d *db) key(id string) string { return d.prefix + id }

// indexKey returns the key of a user's index. No session has it, because IDs have no ~.
func (d *db) indexKey(user string) string { return d.prefix + "~user:" + user }

// create creates a session with the given fields, names and values in turn. It returns the time of
// Redis.
func (d *db) create(ctx context.Context, id string, t times, fields []string) (time.Time, error) {
	args := appendStrings([]any{t.idle.Milliseconds(), t.lifetime.Milliseconds()}, fields)
	created, err := createScript.Int(ctx, d.Client, script.Keys{d.key(id)}, args...)
	if err == nil && created == 0 {
		err = errors.New("the key exists")
	}
	return time.UnixMicro(created), err
}

// A record is a session as Redis has it.
type record struct {
	id   string
	hash map[string]string
	left time.Duration // negative if the key has no TTL
	times
}

// times are those of a session, by the clock of Redis. The hash has them as four numbers:
// microseconds, then milliseconds.
type times struct {
	created        time.Time
	idle, lifetime time.Duration
	renewed        time.Time // when the idle timeout last began
}

func parseTimes(text string) times {
	created, text, _ := strings.Cut(text, " ")
	idle, text, _ := strings.Cut(text, " ")
	lifetime, renewed, _ := strings.Cut(text, " ")
	return times{
		created:  time.UnixMicro(number(created)),
		idle:     milliseconds(number(idle)),
		lifetime: milliseconds(number(lifetime)),
		renewed:  time.UnixMilli(number(renewed)),
	}
}

func milliseconds(n int64) time.Duration { return time.Duration(n) * time.Millisecond }

// read returns the session with the given ID.
func (d *db) read(ctx context.Context, id string) (record, error) {
	key := d.key(id)
	r, err := rediscall.Repeat(ctx, d.Client, key, func(ctx context.Context) (record, error) {
		left, hash := readCommands(ctx, key)
		if err := d.Pipelined(ctx, left, hash); err != nil {
			return record{}, err
		}
		return newRecord(id, left, hash), nil
	})
	if err == nil && !r.exists() {
		err = ErrNotFound
	}
	return r, err
}

// readAll returns the sessions with the given IDs, except those that do not exist.
func (d *db) readAll(ctx context.Context, ids []string) ([]record, error) {
	return rediscall.Repeat(ctx, d.Client, d.key(ids[0]), func(ctx context.Context) ([]record, error) {
		cmds := make([]redis.Cmder, 0, 2*len(ids))
		for _, id := range ids {
			left, hash := readCommands(ctx, d.key(id))
			cmds = append(cmds, left, hash)
		}
		if err := d.Pipelined(ctx, cmds...); err != nil {
			return nil, err
		}
		var records []record
		for i, id := range ids {
			r := newRecord(id, cmds[2*i].(*redis.IntCmd), cmds[2*i+1].(*redis.MapStringStringCmd))
			if r.exists() {
				records = append(records, r)
			}
		}
		return records, nil
	})
}

// readCommands returns the commands that read a session. PTTL is first: if the session is renewed
// between the two, it seems older than it is, which is harmless.
func readCommands(ctx context.Context, key any) (*redis.IntCmd, *redis.MapStringStringCmd) {
	return redis.NewIntCmd(ctx, "pttl", key), redis.NewMapStringStringCmd(ctx, "hgetall", key)
}

func newRecord(id string, left *redis.IntCmd, hash *redis.MapStringStringCmd) record {
	h := hash.Val()
	return record{id, h, milliseconds(left.Val()), parseTimes(h[fieldTimes])}
}

// exists reports whether the key has a session.
func (r record) exists() bool { return r.hash[fieldVersion] != "" }

// renew extends a session by its idle timeout and returns the time that is left, or 0 if it has
// ended. If user is not empty, the session is entered in the user's index first, so that it does
// not outlive its entry.
//
// Reads continue while Redis refuses writes, so renew does not repeat a command that fails. If many
// sessions are renewed at once, it gives up after patience.
func (d *db) renew(ctx context.Context, id, user string, idle, patience time.Duration) (time.Duration, error) {
	key := d.key(id)
	renewal := eval(ctx, renewSource, key, user)
	attempt := func(ctx context.Context) error {
		if user != "" {
			if err := d.processRenewal(ctx, d.indexKey(user), patience, d.entry(ctx, user, id, idle)); err != nil {
				return err
			}
		}
		return d.processRenewal(ctx, key, patience, renewal)
	}
	failed, err := rediscall.Repeat(ctx, d.Client, key, func(ctx context.Context) (failed, _ error) {
		return attempt(ctx), nil // as a value, because Repeat would repeat after an error
	})
	if err = cmp.Or(err, failed); err != nil {
		return 0, err
	}
	return milliseconds(renewal.Val()), nil
}

// parallelRenewals is how many renewals can hold a connection to one server, so that reads go on if the
// server holds writes back.
const parallelRenewals = 4

// processRenewal sends a command of a renewal. If others are running, it waits for its turn, but not for
// longer than patience.
func (d *db) processRenewal(ctx context.Context, key string, patience time.Duration, cmd redis.Cmder) error {
	c, _ := d.renewing.LoadOrStore(d.Server(key), make(chan struct{}, parallelRenewals))
	renewing := c.(chan struct{})
	wait, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	select {
	case renewing <- struct{}{}:
		defer func() { <-renewing }()
		return d.Process(ctx, cmd)
	case <-wait.Done():
		return errors.New("too many renewals")
	}
}

// save writes changes of a session that still has the given version. If another request has written
// since, save changes nothing and returns the newer version with ErrConflict.
func (d *db) save(ctx context.Context, id, version string, c changes) (newer string, err error) {
	return d.write(ctx, saveScript, id, c, c.args(version, c.version))
}

// rotate is like save, but also replaces the secret. The secrets are given by their hashes. The
// session may have one of those in tried instead of from.
func (d *db) rotate(
	ctx context.Context, id, version, from, tried, to string, grace time.Duration, c changes,
) (newer string, err error) {
	return d.write(ctx, rotateScript, id, c, c.args(from, tried, to, grace.Milliseconds(), version, c.version))
}

// write runs save.lua or rotate.lua. If the reply is lost and time remains, it runs the script again,
// which recognizes its own change. If that reports a conflict, the first run may have succeeded all
// the same.
func (d *db) write(ctx context.Context, s *script.Script, id string, c changes, args []any) (newer string, err error) {
	began, keys, conflict := time.Now(), script.Keys{d.key(id)}, ErrConflict
	version, err := s.NoRetry().Int(ctx, d.Client, keys, args...)
	if rediscall.IsUnknown(err) {
		conflict = fmt.Errorf("%w: %w", ErrNoReply, err)
		ctx, cancel := context.WithDeadline(ctx, began.Add(d.timeout))
		defer cancel()
		if version, err = s.Int(ctx, d.Client, keys, args...); err != nil {
			return "", conflict
		}
	}
	switch {
	case err != nil:
		return "", err
	case version == 0:
		return "", ErrNotFound
	case version < 0:
		return "", conflict
	case version == number(c.version):
		return "", nil
	}
	return strconv.FormatInt(version, 10), conflict
}

// end ends sessions, if owner is not empty only those that belong to this user.
func (d *db) end(ctx context.Context, userField, owner string, ids ...string) error {
	_, err := rediscall.Repeat(ctx, d.Client, d.key(ids[0]), func(ctx context.Context) (struct{}, error) {
		cmds := make([]redis.Cmder, len(ids))
		for i, id := range ids {
			cmds[i] = eval(ctx, endSource, d.key(id), userField, owner)
		}
		return struct{}{}, d.Pipelined(ctx, cmds...)
	})
	return err
}

// enter adds a session to a user's index and returns the number of entries.
func (d *db) enter(ctx context.Context, user, id string, idle time.Duration) (int64, error) {
	return rediscall.Repeat(ctx, d.Client, d.indexKey(user), func(ctx context.Context) (int64, error) {
		cmd := d.entry(ctx, user, id, idle)
		err := d.Process(ctx, cmd)
		return cmd.Val(), err
	})
}

// entry returns the command that adds a session to a user's index. The index keeps it for longer
// than the session lasts if it is not used again.
func (d *db) entry(ctx context.Context, user, id string, idle time.Duration) *redis.IntCmd {
	return eval(ctx, enterSource, d.indexKey(user), id, (2*idle + time.Minute).Milliseconds())
}

// leave removes sessions that have ended from a user's index.
func (d *db) leave(ctx context.Context, user string, ids ...string) error {
	args := appendStrings([]any{"zrem", d.indexKey(user)}, ids)
	_, err := rediscall.Repeat(ctx, d.Client, d.indexKey(user), func(ctx context.Context) (struct{}, error) {
		return struct{}{}, d.Process(ctx, redis.NewIntCmd(ctx, args...))
	})
	return err
}

// entries returns the IDs in a user's index. Some of their sessions may have ended.
func (d *db) entries(ctx context.Context, user string) ([]string, error) {
	return rediscall.Repeat(ctx, d.Client, d.indexKey(user), func(ctx context.Context) ([]string, error) {
		cmd := redis.NewStringSliceCmd(ctx, "zrange", d.indexKey(user), 0, -1)
		err := d.Process(ctx, cmd)
		return cmd.Val(), err
	})
}

// lastStep returns a context for the last step of an operation. It still has a second if the client hangs
// up or the deadline passes.
func lastStep(ctx context.Context) (context.Context, context.CancelFunc) {
	return context.WithTimeout(context.WithoutCancel(ctx), time.Second)
}

func appendStrings(args []any, texts []string) []any {
	args = slices.Grow(args, len(texts))
	for _, text := range texts {
		args = append(args, text)
	}
	return args
}

// number returns an integer that this package has stored, or 0.
func number(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n
}
