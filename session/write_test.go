package session_test

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/session"
)

// loadAll returns n copies of a session, as concurrent requests have them.
func loadAll[T any](t *testing.T, store *session.Store[T], token string, n int) []*session.Session[T] {
	t.Helper()
	requests := make([]*session.Session[T], n)
	for i := range requests {
		requests[i] = load(t, store, token)
	}
	return requests
}

func TestParallelSavesMerge(t *testing.T) {
	t.Parallel()
	type counters struct {
		A int `redis:"a"`
		B int `redis:"b"`
		C int `redis:"c"`
		D int `redis:"d"`
		E int `redis:"e"`
		F int `redis:"f"`
		G int `redis:"g"`
		H int `redis:"h"`
	}
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		store := newStore[counters](t, s.Client(t), nil)
		for range 5 {
			sess := start(t, store, counters{})
			var all sync.WaitGroup
			for i, mine := range loadAll(t, store, sess.Token(), 8) {
				all.Go(func() {
					reflect.ValueOf(&mine.Data).Elem().Field(i).SetInt(int64(i + 1))
					if err := mine.Save(ctx); err != nil {
						t.Error(err)
					}
				})
			}
			all.Wait()
			require.Equal(t, counters{1, 2, 3, 4, 5, 6, 7, 8}, load(t, store, sess.Token()).Data)
		}
	})
}

// roles are written in the order of a map and with a number, so never the same way twice.
type roles map[string]bool

var timesWritten atomic.Int64

func (r roles) MarshalText() ([]byte, error) {
	var names []string
	for name := range r {
		names = append(names, name)
	}
	return fmt.Appendf(nil, "%d:%s", timesWritten.Add(1), strings.Join(names, ",")), nil
}

func (r *roles) UnmarshalText(text []byte) error {
	*r = roles{}
	_, names, _ := strings.Cut(string(text), ":")
	for name := range strings.SplitSeq(names, ",") {
		if name != "" {
			(*r)[name] = true
		}
	}
	return nil
}

// A value that MarshalText writes differently each time has not changed. Saving another field does not overwrite it.
func TestSaveWithTextThatIsNeverTheSame(t *testing.T) {
	t.Parallel()
	type account struct {
		Name  string `redis:"name"`
		Roles roles  `redis:"roles"`
		Old   *roles `redis:"old"`
	}
	store := newStore[account](t, redistest.Mini(t).Client(t), nil)
	created := start(t, store, account{Name: "tanaka", Roles: roles{"admin": true, "member": true}, Old: &roles{"guest": true}})
	loaded, other := load(t, store, created.Token()), load(t, store, created.Token())
	delete(other.Data.Roles, "admin")
	(*other.Data.Old)["admin"] = true
	require.NoError(t, other.Save(ctx))
	for _, slow := range []*session.Session[account]{created, loaded} {
		slow.Data.Name += "x"
		require.NoError(t, slow.Save(ctx))
		now := load(t, store, created.Token()).Data
		require.Equal(t, account{slow.Data.Name, roles{"member": true}, &roles{"guest": true, "admin": true}}, now)
	}
}

// A plan has no valid zero value, as enumerations from a code generator often do.
type plan int

func (p plan) MarshalText() ([]byte, error) { return fmt.Appendf(nil, "plan(%d)", p), nil }

func (p *plan) UnmarshalText(text []byte) error {
	_, err := fmt.Sscanf(string(text), "plan(%d)", p)
	if err == nil && *p == 0 {
		err = errors.New("no such plan")
	}
	return err
}

type customer struct {
	Name string `redis:"username"`
	Plan plan   `redis:"plan"`
}

// Otherwise the session would count as not found from then on.
func TestTextThatCannotBeRead(t *testing.T) {
	t.Parallel()
	store := newStore[customer](t, redistest.Mini(t).Client(t), nil)
	const want = `field "plan": UnmarshalText does not accept the text of MarshalText`
	require.ErrorContains(t, second(store.Start(ctx, customer{Name: "tanaka"})), want)
	sess := start(t, store, customer{"tanaka", 1})
	sess.Data.Plan = 0
	require.ErrorContains(t, sess.Save(ctx), want)
	require.Equal(t, customer{"tanaka", 1}, load(t, store, sess.Token()).Data)
}

// 1000 increments of one session at the same time: each that succeeds is counted once.
func TestContendedUpdates(t *testing.T) {
	// Not parallel: its goroutines would starve tests whose timeouts are real.
	test := func(t *testing.T, s *redistest.Server) {
		store := newStore[user](t, s.Client(t), &session.Options{Timeout: time.Minute})
		sess := start(t, store, user{})
		var all sync.WaitGroup
		for _, mine := range loadAll(t, store, sess.Token(), 50) {
			all.Go(func() {
				for range 20 {
					if err := mine.Update(ctx, increment); err != nil {
						t.Error(err)
					}
				}
			})
		}
		all.Wait()
		require.EqualValues(t, 1000, load(t, store, sess.Token()).Data.UserID)
	}
	t.Run("miniredis", func(t *testing.T) { redistest.Virtual(t, test) })
	t.Run("redis", func(t *testing.T) { test(t, redistest.Real(t)) })
}

func TestUpdate(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c := s.Client(t)
		store := newStore[user](t, c, nil)
		sess := start(t, store, tanaka)
		other := load(t, store, sess.Token())
		other.Data.Username = "suzuki"
		require.NoError(t, other.Save(ctx))

		sess.Data.Role = "dropped"
		require.NoError(t, sess.Update(ctx, increment))
		require.Equal(t, user{43, "suzuki", "admin"}, sess.Data, "fresh, and without what was not saved")
		require.Equal(t, other.Token(), sess.Token())
		sess.Data.Role = "member"
		require.NoError(t, sess.Save(ctx), "it can be saved afterwards")

		mine := errors.New("mine")
		before := c.HGetAll(ctx, "session:"+sess.ID).Val()
		require.ErrorIs(t, sess.Update(ctx, func(u *user) error { u.UserID = 0; return mine }), mine)
		require.Equal(t, user{43, "suzuki", "member"}, sess.Data)
		require.NoError(t, sess.Update(ctx, func(*user) error { return nil }))
		require.Equal(t, before, c.HGetAll(ctx, "session:"+sess.ID).Val(), "nothing changed, nothing is written")
	})
}

func TestWriteThatAlwaysConflicts(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		c := s.Client(t)
		rival := start(t, newStore[user](t, s.Client(t), nil), tanaka)
		sess := load(t, newStore[user](t, c, nil), rival.Token())
		tries := 0
		c.AddHook(onScript(func(redis.Cmder) {
			tries++
			redistest.Sleep(100 * time.Millisecond)
			require.NoError(t, rival.Update(ctx, increment))
		}))
		for name, write := range map[string]func() error{
			"save":   func() error { sess.Data.Role += "x"; return sess.Save(ctx) },
			"update": func() error { return sess.Update(ctx, increment) },
			"rotate": func() error { return sess.Rotate(ctx) },
		} {
			tries = 0
			began := time.Now()
			err := write()
			require.ErrorIs(t, err, session.ErrConflict, name)
			require.NotErrorIs(t, err, session.ErrNoReply, name)
			require.Greater(t, tries, 10, name) // Update pauses for a random time
			require.InDelta(t, 2*time.Second, time.Since(began), float64(200*time.Millisecond), name)
		}
		ended, cancel := context.WithCancel(ctx)
		err := sess.Update(ended, func(u *user) error { cancel(); return increment(u) })
		require.ErrorIs(t, err, context.Canceled)
	})
}

// The network delivers a request late or twice, after another request has changed the same field.
func TestLateWrite(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c, direct := s.Client(t), s.Client(t)
		var late []any
		c.AddHook(onScript(func(cmd redis.Cmder) { late = cmd.Args() }))
		store, others := newStore[user](t, c, nil), newStore[user](t, direct, nil)
		for name, write := range map[string]func(*session.Session[user]) error{
			"save":   func(sess *session.Session[user]) error { return sess.Save(ctx) },
			"rotate": func(sess *session.Session[user]) error { return sess.Rotate(ctx) },
			"update": func(sess *session.Session[user]) error { return sess.Update(ctx, increment) },
		} {
			for _, executed := range []bool{true, false} {
				sess := start(t, store, tanaka)
				before := c.HGetAll(ctx, "session:"+sess.ID).Val()
				sess.Data.UserID++
				require.NoError(t, write(sess), name)
				if !executed {
					require.NoError(t, direct.HSet(ctx, "session:"+sess.ID, before).Err())
				}
				other, err := others.ByID(ctx, sess.ID)
				require.NoError(t, err)
				other.Data.UserID = 1
				require.NoError(t, other.Save(ctx))
				after := c.HGetAll(ctx, "session:"+sess.ID).Val()
				require.NoError(t, direct.Do(ctx, late...).Err())
				require.Equal(t, after, c.HGetAll(ctx, "session:"+sess.ID).Val(), "%s, executed before: %v", name, executed)
			}
		}
	})
}

// The reply to a Save is lost. Another request reads the new value and replaces it.
func TestLostReplyBeforeANewerChange(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c := s.Client(t)
		sess := start(t, newStore[user](t, c, nil), tanaka)
		others := newStore[user](t, s.Client(t), nil)
		var once sync.Once
		c.AddHook(lostReply(func() (lost bool) {
			once.Do(func() {
				lost = true
				require.NoError(t, load(t, others, sess.Token()).Update(ctx, increment))
			})
			return lost
		}))
		sess.Data.UserID = 7
		require.ErrorIs(t, sess.Save(ctx), session.ErrNoReply)
		require.EqualValues(t, 8, load(t, others, sess.Token()).Data.UserID)
	})
}

func TestRotate(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c := s.Client(t)
		store := newStore[user](t, c, nil)
		sess := start(t, store, tanaka)
		old, other := sess.Token(), load(t, store, sess.Token())
		other.Data.Username = "suzuki"
		require.NoError(t, other.Save(ctx))

		sess.Data.Role = "root"
		require.NoError(t, sess.Rotate(ctx))
		require.Equal(t, old[:20], sess.Token()[:20], "the ID stays")
		require.ErrorIs(t, second(store.Load(ctx, old)), session.ErrNotFound, "without Grace the old token has ended")
		require.Equal(t, user{42, "suzuki", "root"}, load(t, store, sess.Token()).Data, "only the changed field was written")
		requireTTL(t, c, sess.ID, 30*time.Minute)
		require.NoError(t, sess.Rotate(ctx), "again")
		other.Data.Role = "member"
		require.NoError(t, other.Save(ctx), "a concurrent request can still save")

		byID, err := store.ByID(ctx, sess.ID)
		require.NoError(t, err)
		require.ErrorContains(t, byID.Rotate(ctx), "the session has no token, because it was not loaded by its token")
	})
}

func TestParallelRotates(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		store := newStore[user](t, s.Client(t), nil)
		sess := start(t, store, tanaka)
		old := sess.Token()
		var all sync.WaitGroup
		var succeeded atomic.Int32
		for _, request := range loadAll(t, store, old, 10) {
			all.Go(func() {
				err := request.Rotate(ctx)
				if err == nil {
					succeeded.Add(1)
					err = second(store.Load(ctx, request.Token()))
				} else if errors.Is(err, session.ErrConflict) && request.Token() == old {
					err = nil
				}
				if err != nil {
					t.Error(err)
				}
			})
		}
		all.Wait()
		require.EqualValues(t, 1, succeeded.Load())
	})
}

func TestGrace(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c := s.Client(t)
		store := newStore[user](t, c, &session.Options{Grace: time.Minute})
		sess := start(t, store, tanaka)
		first := sess.Token()
		require.NoError(t, sess.Rotate(ctx))
		late := load(t, store, first)
		require.ErrorIs(t, late.Rotate(ctx), session.ErrConflict, "the previous token cannot rotate")
		late.Data.Role = "member"
		require.NoError(t, late.Save(ctx))
		previous := sess.Token()
		require.NoError(t, sess.Rotate(ctx))
		require.ErrorIs(t, second(store.Load(ctx, first)), session.ErrNotFound, "only the previous token is valid")
		load(t, store, previous)

		if !s.IsReal() {
			s.Advance(t, time.Minute-2*time.Millisecond)
			load(t, store, previous)
			s.Advance(t, 4*time.Millisecond)
			require.ErrorIs(t, second(store.Load(ctx, previous)), session.ErrNotFound)
		}
		for _, damaged := range []string{"soon", ""} {
			require.NoError(t, c.HSet(ctx, "session:"+sess.ID, "_g", damaged).Err())
			require.ErrorIs(t, second(store.Load(ctx, previous)), session.ErrNotFound)
		}
		require.NoError(t, load(t, newStore[user](t, c, nil), sess.Token()).Rotate(ctx))
		require.Equal(t, []any{nil, nil}, c.HMGet(ctx, "session:"+sess.ID, "_p", "_g").Val(), "without Grace nothing remains")
	})
}

func TestNoGraceAfterAChangeOfUser(t *testing.T) {
	t.Parallel()
	store := newStore[user](t, redistest.Mini(t).Client(t), &session.Options{UserField: "user_id", Grace: time.Minute})
	for name, write := range writes {
		for _, change := range []struct{ from, to int64 }{{0, 42}, {43, 42}, {42, 0}} {
			earlier := start(t, store, user{UserID: change.from}).Token()
			sess := load(t, store, earlier)
			require.NoError(t, write(sess, func(u *user) { u.UserID = change.to }))
			if name != "rotate" {
				require.NoError(t, sess.Reload(ctx))
				require.NoError(t, sess.Rotate(ctx))
			}
			require.ErrorIs(t, second(store.Load(ctx, earlier)), session.ErrNotFound, "%s %v", name, change)

			earlier = sess.Token()
			require.NoError(t, writes["rotate"](sess, rename))
			require.NoError(t, second(store.Load(ctx, earlier)), "%s %v: the next Rotate has Grace again", name, change)
		}
	}
}
