package session_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/session"
)

// operations returns what can be done with a session that exists.
func operations(store *session.Store[user]) map[string]func(context.Context, *session.Session[user]) error {
	return map[string]func(context.Context, *session.Session[user]) error{
		"load": func(ctx context.Context, sess *session.Session[user]) error {
			return second(store.Load(ctx, sess.Token()))
		},
		"peek": func(ctx context.Context, sess *session.Session[user]) error {
			return second(store.Peek(ctx, sess.Token()))
		},
		"reload": func(ctx context.Context, sess *session.Session[user]) error { return sess.Reload(ctx) },
		"by ID":  func(ctx context.Context, sess *session.Session[user]) error { return second(store.ByID(ctx, sess.ID)) },
		"save": func(ctx context.Context, sess *session.Session[user]) error {
			sess.Data.UserID++
			return sess.Save(ctx)
		},
		"update": func(ctx context.Context, sess *session.Session[user]) error { return sess.Update(ctx, increment) },
		"rotate": func(ctx context.Context, sess *session.Session[user]) error { return sess.Rotate(ctx) },
		"end":    func(ctx context.Context, sess *session.Session[user]) error { return sess.End(ctx) },
	}
}

// cacheScripts runs each script that is cached, so that its next run is one request.
func cacheScripts(t *testing.T, store *session.Store[user]) {
	t.Helper()
	sess := start(t, store, tanaka)
	require.NoError(t, sess.Update(ctx, increment))
	require.NoError(t, sess.Rotate(ctx))
	require.NoError(t, sess.End(ctx))
}

// Each reply is lost once. The operation takes effect once.
func TestLostReplies(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		s.OnlyOurs(t)
		p := s.Proxy(t)
		direct, store := newStore[user](t, s.Client(t), &indexed), newStore[user](t, p.Client(t), &indexed)
		cacheScripts(t, direct)
		for name, lose := range map[string]func(int, ...string){
			"reply dropped": p.DropReplies, "closed after": p.CloseAfter, "closed before": p.CloseBefore,
		} {
			var sess *session.Session[user]
			for _, step := range []struct {
				command string
				op      func() error
			}{
				{"evalsha", func() (err error) { sess, err = store.Start(ctx, tanaka); return err }},
				{"eval", func() (err error) { sess, err = store.Start(ctx, tanaka); return err }},
				{"hgetall", func() (err error) { sess, err = store.Load(ctx, sess.Token()); return err }},
				{"evalsha", func() error { sess.Data.Role = "member"; return sess.Save(ctx) }},
				{"evalsha", func() error { return sess.Update(ctx, increment) }},
				{"evalsha", func() error { sess.Data.UserID--; return sess.Rotate(ctx) }},
				{"zrange", func() error { return second(store.List(ctx, "42")) }},
			} {
				lose(1, step.command)
				require.NoError(t, step.op(), name)
				require.Equal(t, 1, p.Hits(), name)
			}
			require.Equal(t, user{42, "tanaka", "member"}, load(t, direct, sess.Token()).Data, name)
			require.Len(t, ids(t, direct, "42"), 2, name)
			lose(1, "eval")
			require.NoError(t, store.EndAll(ctx, "42"), name)
			require.Empty(t, ids(t, direct, "42"), name)
		}
	})
}

// The reply is lost, and another process writes before Update can ask again.
func TestUpdateWithoutAReply(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		p := s.Proxy(t)
		c := p.Client(t)
		direct, store := newStore[user](t, s.Client(t), nil), newStore[user](t, c, nil)
		sess := load(t, store, start(t, direct, tanaka).Token())
		require.NoError(t, sess.Update(ctx, increment))
		scripts := 0
		c.AddHook(onScript(func(redis.Cmder) {
			if scripts++; scripts == 2 {
				rival := load(t, direct, sess.Token())
				rival.Data.Role = "other"
				require.NoError(t, rival.Save(ctx))
			}
		}))
		p.CloseAfter(1, "evalsha")
		err := sess.Update(ctx, increment)
		require.ErrorIs(t, err, session.ErrNoReply)
		require.NotErrorIs(t, err, session.ErrConflict)
		require.Equal(t, user{44, "tanaka", "other"}, load(t, direct, sess.Token()).Data, "once, and never twice")

		p.CloseAfter(1000, "evalsha")
		require.ErrorIs(t, sess.Update(ctx, increment), session.ErrNoReply, "no reply ever came")
		p.CloseAfter(0)
		require.EqualValues(t, 45, load(t, direct, sess.Token()).Data.UserID)
	})
}

// A write that failed may have been executed. Saving the old value again restores it, and another Rotate finds out
// which token is valid.
func TestWriteAfterOneWithoutAReply(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		p := s.Proxy(t)
		direct, store := newStore[user](t, s.Client(t), nil), newStore[user](t, p.Client(t), nil)
		cacheScripts(t, direct)
		for name, write := range map[string]func(*session.Session[user], context.Context) error{
			"save": (*session.Session[user]).Save, "rotate": (*session.Session[user]).Rotate,
		} {
			sess := start(t, store, tanaka)
			token := sess.Token()
			sess.Data.Role = "root"
			p.CloseAfter(1000, "evalsha")
			require.ErrorIs(t, write(sess, ctx), session.ErrNoReply, name)
			p.CloseAfter(0)
			require.Equal(t, token, sess.Token())
			stored, err := direct.ByID(ctx, sess.ID)
			require.NoError(t, err)
			require.Equal(t, role("root"), stored.Data.Role, "%s: it was written", name)

			sess.Data.Role = "admin"
			require.NoError(t, write(sess, ctx), name)
			require.Equal(t, tanaka, load(t, direct, sess.Token()).Data, name)

			stored.Data.Role = "guest"
			require.NoError(t, stored.Save(ctx))
			require.NoError(t, sess.Save(ctx))
			require.Equal(t, role("guest"), load(t, direct, sess.Token()).Data.Role, "%s: a value that was written is not written again", name)
		}
	})
}

// delaying is a client whose first request is on its way for long.
type delaying struct {
	redispatterns.Client
	late []any
}

func (d *delaying) Process(ctx context.Context, cmd redis.Cmder) error {
	if d.late == nil {
		if err := redistest.NoScript(ctx, cmd, d.Client.Process); err != nil {
			return err
		}
		d.late = slices.Clone(cmd.Args())
		cmd.SetErr(os.ErrDeadlineExceeded)
		return cmd.Err()
	}
	return d.Client.Process(ctx, cmd)
}

// The request of a login arrives after the logout. It creates a session, but its token is lost.
func TestLateStart(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c := s.Client(t)
		store := newStore[user](t, c, nil)
		d := &delaying{Client: c}
		sess := start(t, newStore[user](t, d, nil), tanaka)
		require.NoError(t, sess.End(ctx))
		created, err := c.Do(ctx, d.late...).Int64()
		require.NoError(t, err)
		require.Positive(t, created)
		require.ErrorIs(t, second(store.Load(ctx, sess.Token())), session.ErrNotFound)
	})
}

func TestEndedContextSendsNothing(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	n := redistest.Count(c)
	ended, cancel := context.WithCancel(ctx)
	cancel()
	store := newStore[user](t, c, nil)
	sess := start(t, store, tanaka)
	n.Reset()
	for name, op := range operations(store) {
		err := op(ended, sess)
		require.ErrorIs(t, err, context.Canceled, name)
		require.ErrorContains(t, err, "session: "+name)
	}
	require.ErrorIs(t, second(store.Start(ended, tanaka)), context.Canceled)
	require.Zero(t, n.Trips())
}

func TestKeyOfAnotherType(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c := s.Client(t)
		store := newStore[user](t, c, nil)
		sess := start(t, store, tanaka)
		key, token := "session:"+sess.ID, sess.Token()
		require.NoError(t, c.Set(ctx, key, "theirs", 0).Err())
		for name, op := range operations(store) {
			err := op(ctx, sess)
			require.ErrorContains(t, err, "WRONGTYPE", name)
			require.ErrorContains(t, err, key, name)
			require.NotErrorIs(t, err, session.ErrNotFound, name)
		}
		require.Equal(t, "theirs", c.Get(ctx, key).Val())
		require.Equal(t, token, sess.Token())
	})
}

// Redis refuses writes for longer than it takes until renewals are due. All users remain logged in.
func TestReadsWhileRedisRefusesWrites(t *testing.T) {
	t.Parallel()
	s, _ := redistest.Own(t)
	c, counted := s.Client(t), s.Client(t)
	n := redistest.Count(counted)
	store := newStore[user](t, counted, &indexed)
	sess := start(t, store, tanaka)
	dir := c.ConfigGet(ctx, "dir").Val()["dir"]
	require.NoError(t, os.MkdirAll(filepath.Join(dir, "dump.rdb", "x"), 0o755)) // so that snapshots fail
	for want, tt := range map[string]struct{ refuse, accept []any }{
		"READONLY":   {[]any{"REPLICAOF", "127.0.0.1", "1"}, []any{"REPLICAOF", "NO", "ONE"}},
		"NOREPLICAS": {[]any{"CONFIG", "SET", "min-replicas-to-write", "1"}, []any{"CONFIG", "SET", "min-replicas-to-write", "0"}},
		"MISCONF":    {[]any{"CONFIG", "SET", "save", "3600 1000"}, []any{"CONFIG", "SET", "save", ""}},
		"can't run this command|no permissions": {
			[]any{"ACL", "SETUSER", "default", "-@write"}, []any{"ACL", "SETUSER", "default", "+@write"},
		},
	} {
		require.NoError(t, c.Expire(ctx, "session:"+sess.ID, 10*time.Minute).Err()) // as if renewals had failed for long
		require.NoError(t, c.Do(ctx, tt.refuse...).Err())
		if want == "MISCONF" {
			require.NoError(t, c.BgSave(ctx).Err())
			redistest.Eventually(t, func() bool {
				return c.InfoMap(ctx, "persistence").Item("Persistence", "rdb_last_bgsave_status") == "err"
			}, "failed")
		}
		n.Reset()
		loaded := load(t, store, sess.Token())
		require.Equal(t, tanaka, loaded.Data, want)
		require.Greater(t, time.Since(loaded.LastSeen), 19*time.Minute, want)
		require.Equal(t, 2, n.Trips(), "%s: a read does not repeat the renewal", want)
		require.Regexp(t, want, second(store.Start(ctx, tanaka)))
		require.NoError(t, c.Do(ctx, tt.accept...).Err())
	}
}

// A full Redis refuses a login, but renews the sessions of all users.
func TestFullRedis(t *testing.T) {
	t.Parallel()
	s, _ := redistest.Own(t)
	c := s.Client(t)
	store := newStore[user](t, c, &indexed)
	sess := start(t, store, tanaka)
	require.NoError(t, c.ConfigSet(ctx, "maxmemory", "1").Err())
	require.ErrorContains(t, second(store.Start(ctx, tanaka)), "OOM")
	for _, key := range []string{"session:" + sess.ID, "session:~user:42"} {
		require.NoError(t, c.Expire(ctx, key, 10*time.Minute).Err())
	}
	load(t, store, sess.Token())
	for _, key := range []string{"session:" + sess.ID, "session:~user:42"} {
		require.Greater(t, c.TTL(ctx, key).Val(), 20*time.Minute, key)
	}
	require.NoError(t, store.EndAll(ctx, "42", sess.ID))
	require.NoError(t, sess.End(ctx))
}

// hanging is a client without replies to some commands, whatever the context says.
type hanging struct {
	redispatterns.Client
	hangs   func(redis.Cmder) bool // nil for none
	end     chan struct{}
	waiting atomic.Int32
}

func (h *hanging) wait(cmd redis.Cmder) {
	if h.hangs != nil && h.hangs(cmd) {
		h.waiting.Add(1)
		<-h.end
	}
}

func (h *hanging) Process(ctx context.Context, cmd redis.Cmder) error {
	if h.hangs != nil {
		if err := redistest.NoScript(ctx, cmd, h.Client.Process); err != nil {
			return err
		}
	}
	h.wait(cmd)
	return h.Client.Process(ctx, cmd)
}

func (h *hanging) Pipelined(ctx context.Context, fn func(redis.Pipeliner) error) ([]redis.Cmder, error) {
	return h.Client.Pipelined(ctx, func(p redis.Pipeliner) error {
		err := fn(p)
		h.wait(p.Cmds()[0])
		return err
	})
}

// patience is Options.Timeout, and the time that a call has to end by itself after it.
const patience = 2*time.Second + 10*time.Millisecond

func TestHangingRedis(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		h := &hanging{Client: s.Client(t), end: make(chan struct{})}
		defer close(h.end)
		store := newStore[user](t, h, &indexed)
		ops := operations(store)
		ops["start"] = func(ctx context.Context, _ *session.Session[user]) error { return second(store.Start(ctx, tanaka)) }
		ops["list"] = func(ctx context.Context, _ *session.Session[user]) error { return second(store.List(ctx, "42")) }
		ops["end all"] = func(ctx context.Context, _ *session.Session[user]) error { return store.EndAll(ctx, "42") }
		ops["update all"] = func(ctx context.Context, _ *session.Session[user]) error {
			return store.UpdateAll(ctx, "42", increment)
		}
		sess := start(t, store, tanaka)
		h.hangs = func(redis.Cmder) bool { return true }
		for name, op := range ops {
			began := time.Now()
			err := op(ctx, sess)
			require.ErrorContains(t, err, "no reply from Redis within 2s", name)
			require.NotErrorIs(t, err, session.ErrNotFound, name)
			require.NotErrorIs(t, err, context.DeadlineExceeded, "%s: the caller's context has not ended", name)
			require.LessOrEqual(t, time.Since(began), patience, name)
		}
	})
}

// Redis replies to reads and holds back writes, as it does during a failover. Reads succeed in time, and only a few
// renewals keep a connection that reads need.
func TestHangingRenewals(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		h := &hanging{Client: s.Client(t), end: make(chan struct{})}
		defer close(h.end)
		store := newStore[user](t, h, nil)
		sess := start(t, store, tanaka)
		redistest.Sleep(10 * time.Minute)
		h.hangs = func(cmd redis.Cmder) bool { return cmd.Name() == "eval" }
		began := time.Now()
		var all sync.WaitGroup
		for range 200 {
			all.Go(func() {
				if _, err := store.Load(ctx, sess.Token()); err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()
		require.LessOrEqual(t, time.Since(began), patience)
		require.EqualValues(t, 4, h.waiting.Load())
	})
}

// The server that has the index of a user hangs. The sessions of other users are renewed, except those on that server.
func TestHangingIndex(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		h := &hanging{Client: s.Client(t), end: make(chan struct{})}
		defer close(h.end)
		store := newStore[user](t, h, &indexed)
		var sessions, others []*session.Session[user]
		for range 400 {
			sessions = append(sessions, start(t, store, tanaka))
		}
		for range 10 {
			others = append(others, start(t, store, user{UserID: 43}))
		}
		redistest.Sleep(10 * time.Minute)
		h.hangs = func(cmd redis.Cmder) bool { return slices.Contains(cmd.Args(), any("session:~user:42")) }
		var all sync.WaitGroup
		for _, sess := range sessions {
			all.Go(func() {
				if _, err := store.Load(ctx, sess.Token()); err != nil {
					t.Error(err)
				}
			})
		}
		redistest.Sleep(time.Second)
		renewed := 0
		for _, sess := range others {
			if time.Since(load(t, store, sess.Token()).LastSeen) < time.Minute {
				renewed++
			}
		}
		require.Greater(t, renewed, 4)
		all.Wait()
	})
}

func TestEveryClient(t *testing.T) {
	t.Parallel()
	for name, c := range redistest.Clients(t) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			store := newStore[user](t, c, &session.Options{UserField: "username", MaxPerUser: 30, Prefix: redistest.ID() + ":"})
			var all sync.WaitGroup
			for range 20 { // on all masters, and so many that an AutoPipeliner merges them
				all.Go(func() { useOnce(t, store) })
			}
			all.Wait()
		})
	}
}

// useOnce runs the operations of a session's life.
func useOnce(t *testing.T, store *session.Store[user]) {
	sess, err := store.Start(ctx, user{UserID: 42, Username: redistest.ID()})
	if err == nil {
		sess, err = store.Load(ctx, sess.Token())
	}
	if err == nil {
		sess.Data.Role = "member"
		err = sess.Save(ctx)
	}
	if err == nil {
		err = sess.Update(ctx, increment)
	}
	if err == nil {
		err = sess.Rotate(ctx)
	}
	if err != nil {
		t.Error(err)
		return
	}
	list, err := store.List(ctx, sess.Data.Username)
	if err != nil || len(list) != 1 || list[0].Data != (user{43, sess.Data.Username, "member"}) {
		t.Errorf("%v, %v", list, err)
	}
	if err := store.EndAll(ctx, sess.Data.Username); err != nil {
		t.Error(err)
	}
	if _, err := store.Load(ctx, sess.Token()); !errors.Is(err, session.ErrNotFound) {
		t.Error(err)
	}
}
