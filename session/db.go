package session

import (
	"context"
	"embed"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/format/sessionfmt"
	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/script"
	"github.com/redispatterns/redispatterns/internal/topology"
)

//go:embed lua
var luaFiles embed.FS

var (
	renewSource  = script.Source(luaFiles, "renew")
	endSource    = script.Source(luaFiles, "end")
	enterSource  = script.Source(luaFiles, "enter")
	revokeSource = script.Source(luaFiles, "revoke")
	nowSource    = script.Source(luaFiles, "now")

	createScript = script.New(script.Source(luaFiles, "create")).NoRetry()
	saveScript   = script.New(script.Source(luaFiles, "save"))
	rotateScript = script.New(script.Source(luaFiles, "rotate"))
)

// eval returns a command that runs a script by its source. Pipelines use it, because EVALSHA could fail
// with NOSCRIPT halfway through them.
func eval(ctx context.Context, source, key string, args ...any) *redis.IntCmd {
	return redis.NewIntCmd(ctx, append([]any{"eval", source, 1, key}, args...)...)
}

// A db sends the commands of a Store. It decides which commands make up a step, and the Store decides
// when to take the step.
type db struct {
	*rediscall.Client
	appClient     redispatterns.Client // the application's client, unwrapped so that its servers can be listed
	prefix        string
	timeout       time.Duration
	idle          time.Duration
	hasMaxPerUser bool
	schema        *schema

	oneSlot   *budget // the budget of calls whose keys share a slot; its client is the embedded one
	crossSlot *budget // the budget of pipelines that may reach several servers
}

func newDB(client redispatterns.Client, opts Options, schema *schema) (*db, error) {
	c, err := rediscall.NewClient(client, opts.Timeout)
	if err != nil {
		return nil, err
	}
	if topology.ReadsReplicas(client) {
		return nil, errors.New("the client reads from replicas, which lack the latest sessions: ClusterOptions.ReadOnly, " +
			"RouteByLatency and RouteRandomly must be false")
	}
	crossSlot, err := rediscall.NewClient(client, opts.Timeout)
	if err != nil {
		return nil, err
	}
	if topology.IsAutoPipeliner(client) {
		c.Redis = &autoPipelined{Client: client}
	}
	return &db{
		Client: c, appClient: client, prefix: opts.Prefix, timeout: opts.Timeout, idle: opts.IdleTimeout,
		hasMaxPerUser: opts.MaxPerUser > 0, schema: schema, oneSlot: &budget{calls: c}, crossSlot: &budget{calls: crossSlot},
	}, nil
}

func (d *db) key(id string) string { return d.prefix + id }

// create creates a session with the given alternating names and values. It returns the time of
// creation by the clock of Redis.
func (d *db) create(ctx context.Context, id string, t sessionfmt.Times, fields []string) (time.Time, error) {
	args := appendFieldArgs([]any{t.Idle.Milliseconds(), t.Lifetime.Milliseconds()}, fields)
	created, err := createScript.Int(ctx, d.Client, script.Keys{d.key(id)}, args...)
	if err != nil {
		return time.Time{}, err
	}
	if created == 0 {
		return time.Time{}, errors.New("the key exists")
	}
	return time.UnixMicro(created), nil
}

// read returns the session with the given ID.
func (d *db) read(ctx context.Context, id string) (record, error) {
	key := d.key(id)
	r, err := rediscall.Retry(ctx, d.Client, key, func(ctx context.Context) (record, error) {
		ttl, hash := readCommands(ctx, key)
		if err := d.Pipelined(ctx, ttl, hash); err != nil {
			return record{}, err
		}
		return d.newRecord(id, ttl, hash), nil
	})
	if err == nil && !r.exists() {
		err = ErrNotFound
	}
	return r, err
}

// A typePolicy says what a read does about a key that is not a hash.
type typePolicy int

const (
	failOnOtherTypes typePolicy = iota // for keys that an index lists as sessions
	skipOtherTypes                     // for keys that are only named like sessions
)

// readAll returns the sessions with the given IDs, except those that do not exist.
func (d *db) readAll(ctx context.Context, ids []string, policy typePolicy) ([]record, error) {
	return rediscall.Retry(ctx, d.crossSlot.calls, d.key(ids[0]), func(ctx context.Context) ([]record, error) {
		cmds := make([]redis.Cmder, 0, 2*len(ids))
		for _, id := range ids {
			ttl, hash := readCommands(ctx, d.key(id))
			cmds = append(cmds, ttl, hash)
		}
		err := d.Pipelined(ctx, cmds...)
		if policy == skipOtherTypes {
			err = errorExceptWrongType(cmds)
		}
		if err != nil {
			return nil, err
		}
		var records []record
		for i, id := range ids {
			r := d.newRecord(id, cmds[2*i].(*redis.IntCmd), cmds[2*i+1].(*redis.MapStringStringCmd))
			if r.exists() {
				records = append(records, r)
			}
		}
		return records, nil
	})
}

func errorExceptWrongType(cmds []redis.Cmder) error {
	for _, cmd := range cmds {
		if err := cmd.Err(); err != nil && !redis.HasErrorPrefix(err, "WRONGTYPE") {
			return err
		}
	}
	return nil
}

// readCommands returns the commands that read a session. PTTL is first: if the session is renewed
// between the two, it seems older than it is, which is harmless.
func readCommands(ctx context.Context, key any) (*redis.IntCmd, *redis.MapStringStringCmd) {
	args := []any{"pttl", key, "hgetall", key} // one allocation for both
	return redis.NewIntCmd(ctx, args[:2:2]...), redis.NewMapStringStringCmd(ctx, args[2:]...)
}

// renew extends a session by its idle timeout and returns its new TTL. It also writes c,
// unless the session has changed since it was read.
func (d *db) renew(ctx context.Context, r record, c changes, maxWait time.Duration) (time.Duration, error) {
	key := d.key(r.id)
	args := c.args(r.Created.UnixMicro(), r.Idle.Milliseconds(), r.Lifetime.Milliseconds(), r.hash[sessionfmt.FieldVersion])
	ttl, err := renewalStep(ctx, d.oneSlot, key, maxWait, func(ctx context.Context) (int64, error) {
		cmd := eval(ctx, renewSource, key, args...)
		err := d.Process(ctx, cmd)
		return cmd.Val(), err
	})
	if err == nil && ttl == 0 {
		err = ErrNotFound
	}
	return milliseconds(ttl), err
}

// A writeResult is the reply to save.lua or rotate.lua.
type writeResult struct {
	ttl          time.Duration // the TTL, after a success
	newerVersion string        // the version that another request has written, after a conflict
	secretHash   string        // the hash of the session's secret, after a conflict
}

// save writes changes of a session that still has the given version. If another request has written
// since, save changes nothing and returns ErrConflict.
func (d *db) save(ctx context.Context, id, version string, c changes) (writeResult, error) {
	return d.write(ctx, saveScript, id, c, c.args(version, c.version))
}

// rotate is like save, but also replaces the secret whose hash is from with the one whose hash is to. It
// also accepts a session that has one of the hashes in tried.
func (d *db) rotate(
	ctx context.Context, id, version, from, tried, to string, grace time.Duration, c changes,
) (writeResult, error) {
	args := c.args(rediscall.Secret(from), rediscall.Secret(tried), rediscall.Secret(to), grace.Milliseconds(), version, c.version)
	return d.write(ctx, rotateScript, id, c, args)
}

// write runs save.lua or rotate.lua. If the reply is lost and time remains, it runs the script again, and
// the script recognizes its own change. A conflict in that second run is reported as ErrNoReply, because
// the first run may have succeeded before another request wrote.
func (d *db) write(ctx context.Context, s *script.Script, id string, c changes, args []any) (writeResult, error) {
	began, keys, conflict := time.Now(), script.Keys{d.key(id)}, ErrConflict
	reply, err := s.NoRetry().Strings(ctx, d.Client, script.AnyLength, keys, args...)
	if rediscall.MayHaveExecuted(err) {
		conflict = fmt.Errorf("%w: %w", ErrNoReply, err)
		ctx, cancel := context.WithDeadline(ctx, began.Add(d.timeout))
		defer cancel()
		reply, err = s.Strings(ctx, d.Client, script.AnyLength, keys, args...)
		if err != nil {
			return writeResult{}, conflict
		}
	}
	if err != nil {
		return writeResult{}, err
	}
	switch {
	case len(reply) < 2:
		return writeResult{}, fmt.Errorf("the script returned %d values, not 2 or 3", len(reply))
	case reply[0] == c.version:
		return writeResult{ttl: milliseconds(sessionfmt.Number(reply[1]))}, nil
	case reply[0] == "0":
		return writeResult{}, ErrNotFound
	case len(reply) == 2: // rotate.lua has found another secret
		return writeResult{}, conflict
	}
	return writeResult{newerVersion: reply[0], secretHash: reply[2]}, conflict
}

// runDetached runs a final step of an operation. The step gets one second, even if ctx has been canceled
// or has expired.
func runDetached(ctx context.Context, step func(context.Context) error) error {
	return runWithTimeout(context.WithoutCancel(ctx), time.Second, step)
}

// runWithTimeout runs step with a time limit. If only this limit is exceeded, the error does not match
// context.DeadlineExceeded: callers would take that for the end of their own context.
func runWithTimeout(ctx context.Context, limit time.Duration, step func(context.Context) error) error {
	limited, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err := step(limited)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		return fmt.Errorf("no reply from Redis within %v", max(limit, 0).Round(time.Millisecond))
	}
	return err
}

// appendFieldArgs appends alternating names and values. Hooks and traces do not see the values.
func appendFieldArgs(args []any, fields []string) []any {
	args = slices.Grow(args, len(fields))
	for i := 0; i < len(fields); i += 2 {
		args = append(args, fields[i], rediscall.Secret(fields[i+1]))
	}
	return args
}

func appendStrings(args []any, texts []string) []any {
	args = slices.Grow(args, len(texts))
	for _, text := range texts {
		args = append(args, text)
	}
	return args
}
