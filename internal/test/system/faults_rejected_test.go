package system_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// A rejection is a failure in which some operations return an error at once and change nothing.
type rejection struct {
	is           func(error) bool // matches the error
	reads, frees bool             // these operations succeed meanwhile
	retry        bool             // afterward, an operation may need several attempts
}

// operations are those of a package: reads, writes, and writes that free memory.
type operations struct{ reads, writes, frees ops }

// strike begins the failure, and checks the operations during it.
func (r rejection) strike(c *check, o operations, decisions ...error) {
	c.strike()
	for _, group := range []struct {
		ops      ops
		succeeds bool
	}{{o.reads, r.reads}, {o.writes, false}, {o.frees, r.frees}} {
		if group.succeeds {
			c.work(group.ops)
		} else {
			c.refused(group.ops, r.is, decisions...)
		}
	}
}

// work checks that all operations succeed without the failure.
func (r rejection) work(c *check, o operations) {
	all := o.reads.and(o.writes).and(o.frees)
	if r.retry {
		c.recovers(all)
	} else {
		c.work(all)
	}
}

func (r rejection) sessions(c *check) {
	s := c.store()
	sess := c.login(s)
	all := operations{c.sessionReads(s, sess), c.sessionStores(s), c.sessionEnds(s)}
	r.strike(c, all, unsent...)
	c.heal()
	c.stillLoggedIn(s, sess)
	r.work(c, all)
}

func (r rejection) limits(c *check) {
	limiters := c.limiters(perDecade(5), ratelimit.FailWithError)
	open, closed := c.limiters(perDecade(5), ratelimit.FailOpen), c.limiters(perDecade(5), ratelimit.FailClosed)
	all := operations{c.peek(limiters), c.take(limiters), c.reset(limiters)}
	r.work(c, all)
	r.is = isRefusal
	r.strike(c, all, errDenied)
	c.policies(open, closed)
	c.heal()
	c.recovers(c.reset(limiters)) // a write, because Peek works while the breaker is open for writes
	c.remaining(limiters, 4)
	r.work(c, all)
}

func (r rejection) scores(c *check) {
	boards := c.boards()
	all := operations{c.boardReads(boards), c.boardWrites(boards), c.boardRemoves(boards)}
	r.strike(c, all, neverSent...)
	c.heal()
	c.score(boards, "alice", 10)
	r.work(c, all)
	c.score(boards, "erin", 1)
	c.score(boards, "frank", 1)
}

func (r rejection) locks(c *check) {
	l, name := c.locker(nil), c.name()
	held, all := c.hold(l, name), operations{reads: c.lockReads(l), writes: c.acquisitions(l)}
	r.strike(c, all, notAcquired...)
	c.lostInTime(held)
	c.heal()
	r.work(c, all)
	c.eventually(func() bool { s, err := l.Mutex(name).Status(c); return err == nil && s.Holders == 0 }, "it has expired")
	r.work(c, operations{writes: ops{"TryLock of the lost lock": c.acquireAndRelease(l.Mutex(name).TryLock)}})
}

var notWritable = rejection{is: redis.IsReadOnlyError, reads: true}

var readOnly = fault{
	name:  "The server is a replica",
	story: "The client is connected to a server that has become a replica, for example after a failover. The server rejects writes with the READONLY error.",
	start: func(t *testing.T) *world {
		w, admin, _ := oneServer(t)
		w.strike = commands(admin, []any{"replicaof", "127.0.0.1", "1"}) // a master that does not exist, so it keeps its data
		w.heal = commands(admin, []any{"replicaof", "no", "one"})
		return w
	},
	cells: map[string]cell{
		"session": {
			text:  "Reads work. Writes return the READONLY error and change nothing.",
			check: notWritable.sessions,
		},
		"ratelimit": {
			text:  "`Peek` works. For events, `OnFailure` decides, and nothing is counted.",
			check: notWritable.limits,
		},
		"ranking": {
			text:  "Reads work. Writes return the READONLY error and change nothing.",
			check: notWritable.scores,
		},
		"lock": {
			loss:  "leases expire",
			text:  "`Status` works. Locks cannot be acquired. Leases cannot be renewed, so they end after their TTL.",
			check: notWritable.locks,
		},
	},
}

var notLoaded = rejection{is: redis.IsLoadingError}

var loading = fault{
	name:  "Redis is loading its data",
	story: "Redis has restarted and is reading its data from disk. Until it has finished, it replies LOADING to every command.",
	start: func(t *testing.T) *world {
		w, admin, _ := oneServer(t)
		var reloaded chan error
		w.strike = func(ctx context.Context) error {
			// Loading must last until heal, so there are many keys with a delay (in µs) each. Redis
			// replies after every kilobyte.
			err := commands(admin,
				[]any{"eval", "for i = 1, 100000 do redis.call('SET', 'filler:' .. i, string.rep('x', 100)) end return 1", 0},
				[]any{"config", "set", "rdbcompression", "no"}, []any{"config", "set", "key-load-delay", 500},
				[]any{"config", "set", "loading-process-events-interval-bytes", 1024},
			)(ctx)
			if err != nil {
				return err
			}
			reloaded = make(chan error, 1)
			go func() { reloaded <- admin.Do(context.WithoutCancel(ctx), "debug", "reload").Err() }()
			for ctx.Err() == nil {
				if redis.IsLoadingError(admin.Get(ctx, "filler:1").Err()) {
					return nil
				}
			}
			return ctx.Err()
		}
		w.heal = func(ctx context.Context) error {
			if reloaded == nil {
				return nil
			}
			return errors.Join(commands(admin, []any{"config", "set", "key-load-delay", 0})(context.WithoutCancel(ctx)), <-reloaded)
		}
		return w
	},
	cells: map[string]cell{
		"session": {
			text:  "Calls return the LOADING error. Afterward, users are still logged in.",
			check: notLoaded.sessions,
		},
		"ratelimit": {
			text:  "`OnFailure` decides, and nothing is counted.",
			check: notLoaded.limits,
		},
		"ranking": {
			text:  "Calls return the LOADING error and change nothing.",
			check: notLoaded.scores,
		},
		"lock": {
			loss:  "leases expire",
			text:  "Calls return the LOADING error. Leases cannot be renewed, so they end after their TTL.",
			check: notLoaded.locks,
		},
	},
}

var noMemory = rejection{is: redis.IsOOMError, reads: true, frees: true}

var outOfMemory = fault{
	name:  "Redis is out of memory",
	story: "Redis has reached `maxmemory`, and its policy is `noeviction`. It rejects commands that need memory with the OOM error.",
	start: func(t *testing.T) *world {
		w, admin, _ := oneServer(t)
		w.strike = commands(admin, []any{"config", "set", "maxmemory-policy", "noeviction"}, []any{"config", "set", "maxmemory", 1})
		w.heal = commands(admin, []any{"config", "set", "maxmemory", 0})
		return w
	},
	cells: map[string]cell{
		"session": {
			text:  "Users remain logged in and can log out. `Start`, `Save`, `Update` and `Rotate` return the OOM error and change nothing.",
			check: noMemory.sessions,
		},
		"ratelimit": {
			text:  "`Peek` and `Reset` work. For events, `OnFailure` decides, and nothing is counted.",
			check: noMemory.limits,
		},
		"ranking": {
			text:  "Reads and `Remove` work. Other writes return the OOM error and change nothing.",
			check: noMemory.scores,
		},
		"lock": {
			text: "Locks cannot be acquired. Leases are renewed and can be released.",
			check: func(c *check) {
				l := c.locker(&lock.Options{TTL: longLease})
				held, others, released := c.hold(l, c.name()), c.acquisitions(l), c.hold(l, c.name())
				c.strike()
				c.refused(others, redis.IsOOMError, notAcquired...)
				require.NoError(c, released.Release(c))
				until := time.Now().Add(longLease)
				c.eventually(func() bool { return held.Deadline().After(until) }, "it is renewed beyond its first TTL")
				require.True(c, held.Held())
				c.heal()
				c.work(others)
				require.NoError(c, held.Release(c))
			},
		},
	},
}

var noConnection = rejection{is: isPoolTimeout, retry: true}

var fullPool = fault{
	name:  "The connection pool is full",
	story: "All connections of the client are in use, and none becomes free within its `PoolTimeout`.",
	start: func(t *testing.T) *world {
		w, admin, _ := oneServer(t, func(o *redis.Options) {
			o.PoolSize, o.PipelinePoolSize, o.PoolTimeout, o.ReadTimeout = 1, 1, 20*time.Millisecond, time.Minute
		})
		const held = "hold"
		var busy sync.WaitGroup
		var taken []*redis.Conn
		w.strike = func(ctx context.Context) error {
			for _, c := range w.clients {
				conn := c.(*redis.Client).Conn()
				taken = append(taken, conn)
				for conn.Ping(ctx).Err() != nil && ctx.Err() == nil { // a renewal may use it
					continue
				}
				busy.Go(func() { // pipelines have their own pool
					wait := func(p redis.Pipeliner) error { return p.BLPop(ctx, 0, held).Err() }
					for {
						if _, err := c.Pipelined(ctx, wait); !isPoolTimeout(err) {
							return
						}
					}
				})
			}
			for ctx.Err() == nil {
				info, err := admin.InfoMap(ctx, "clients").Result()
				if err != nil || info["Clients"]["blocked_clients"] == fmt.Sprint(len(w.clients)) {
					return err
				}
			}
			return ctx.Err()
		}
		w.heal = func(ctx context.Context) error {
			errs := []error{admin.RPush(ctx, held, 1, 2, 3, 4).Err()}
			busy.Wait()
			for _, conn := range taken {
				errs = append(errs, conn.Close())
			}
			return errors.Join(errs...)
		}
		return w
	},
	cells: map[string]cell{
		"session": {
			text:  "Calls return `redis.ErrPoolTimeout` and change nothing.",
			check: noConnection.sessions,
		},
		"ratelimit": {
			text:  "`OnFailure` decides, and nothing is counted.",
			check: noConnection.limits,
		},
		"ranking": {
			text:  "Calls return `redis.ErrPoolTimeout` and change nothing.",
			check: noConnection.scores,
		},
		"lock": {
			loss:  "leases expire",
			text:  "Calls return `redis.ErrPoolTimeout`. Leases cannot be renewed, so they end after their TTL.",
			check: noConnection.locks,
		},
	},
}

func isPoolTimeout(err error) bool { return errors.Is(err, redis.ErrPoolTimeout) }
