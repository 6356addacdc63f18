package session_test

import (
	"net/http"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/session"
)

func TestCopyFromBeforeALogin(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		s.OnlyOurs(t)
		c := s.Client(t)
		store := newStore[user](t, c, &session.Options{UserField: "user_id", Grace: time.Minute, TouchEvery: -1})
		type old = *session.Session[user]
		for name, tt := range map[string]struct {
			use  func(old) error
			want error
		}{
			"save":               {func(o old) error { return writes["save"](o, rename) }, session.ErrNotFound},
			"save, other user":   {func(o old) error { return writes["save"](o, func(u *user) { u.UserID = 7 }) }, session.ErrNotFound},
			"save, only renewal": {func(o old) error { return o.Save(ctx) }, session.ErrNotFound},
			"update":             {func(o old) error { return writes["update"](o, rename) }, session.ErrNotFound},
			"reload":             {func(o old) error { return o.Reload(ctx) }, session.ErrNotFound},
			"rotate":             {func(o old) error { return writes["rotate"](o, rename) }, session.ErrConflict},
			"end":                {func(o old) error { return o.End(ctx) }, nil},
			"Store.Save":         {func(o old) error { return store.Save(ctx, o) }, session.ErrNotFound},
		} {
			for _, before := range []int64{0, 43} {
				victim := start(t, store, user{UserID: before})
				planted := load(t, store, victim.Token())
				require.NoError(t, writes["rotate"](victim, logIn))
				stored := c.HGetAll(ctx, "session:"+victim.ID).Val()
				for range 2 {
					require.ErrorIs(t, tt.use(planted), tt.want, name)
				}
				require.NotEqualValues(t, 42, planted.Data.UserID, name)
				require.Equal(t, stored, c.HGetAll(ctx, "session:"+victim.ID).Val(), name)
				require.Contains(t, members(c, "42"), victim.ID, name)
			}
		}
	})
}

func TestRequestFromBeforeALogin(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	store, m := newStore[user](t, c, &indexed), newManager(t, c, &indexed, nil)
	methods := ends(m)
	methods["remember"] = func(w http.ResponseWriter, r *http.Request) error { return second(m.Remember(w, r, tanaka, time.Hour)) }
	for name, method := range methods {
		for _, before := range []int64{0, 43} {
			victim := start(t, store, user{UserID: before})
			serve(m, func(w http.ResponseWriter, r *http.Request) {
				require.NoError(t, second(m.Get(r.Context())))
				require.NoError(t, writes["rotate"](victim, logIn))
				require.NoError(t, method(w, r), name)
			}, m.Cookie(victim))
			require.True(t, exists(t, c, victim.ID), name)
		}
	}
}

// The token was valid when the copy saw the user, but it was issued before the login.
func TestCopyThatReadsBetweenSaveAndRotate(t *testing.T) {
	t.Parallel()
	store := newStore[user](t, redistest.Mini(t).Client(t), &indexed)
	victim := start(t, store, user{})
	planted := load(t, store, victim.Token())
	require.NoError(t, writes["save"](victim, logIn))
	require.NoError(t, planted.Reload(ctx))
	require.NoError(t, victim.Rotate(ctx))
	require.ErrorIs(t, writes["save"](planted, rename), session.ErrNotFound)
	require.Equal(t, user{UserID: 42}, load(t, store, victim.Token()).Data)
}

// End reports nothing if it spares a session, so it must not spare one whose user the copy shows.
func TestEndOfACopyThatShowsTheUser(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	store := newStore[user](t, c, &indexed)
	for name, prepare := range map[string]func() *session.Session[user]{
		"reloaded after a login by Save": func() *session.Session[user] {
			sess := start(t, store, user{})
			require.NoError(t, writes["save"](load(t, store, sess.Token()), logIn))
			require.NoError(t, sess.Reload(ctx))
			return sess
		},
		"from a Store without UserField": func() *session.Session[user] {
			return start(t, newStore[user](t, c, nil), tanaka)
		},
	} {
		sess := prepare()
		require.NoError(t, load(t, store, sess.Token()).Rotate(ctx), name)
		require.NoError(t, sess.End(ctx), name)
		if exists(t, c, sess.ID) {
			t.Errorf("%s: the session has not ended", name)
		}
	}
}

func TestCopiesThatKeepTheirAccess(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		s.OnlyOurs(t)
		c := s.Client(t)
		store := newStore[user](t, c, &indexed)
		must := redistest.Must[*session.Session[user]](t)
		for name, prepare := range map[string]func() *session.Session[user]{
			"rotation of the same user": func() *session.Session[user] {
				sess := start(t, store, tanaka)
				require.NoError(t, load(t, store, sess.Token()).Rotate(ctx))
				return sess
			},
			"rotation of a guest": func() *session.Session[user] {
				sess := start(t, store, user{})
				require.NoError(t, load(t, store, sess.Token()).Rotate(ctx))
				return sess
			},
			"new user with the same token": func() *session.Session[user] {
				sess := start(t, store, user{})
				require.NoError(t, writes["save"](load(t, store, sess.Token()), logIn))
				return sess
			},
			"rotation after the copy's own login": func() *session.Session[user] {
				sess := start(t, store, user{})
				require.NoError(t, writes["save"](sess, logIn))
				require.NoError(t, load(t, store, sess.Token()).Rotate(ctx))
				return sess
			},
			"by ID": func() *session.Session[user] {
				sess := start(t, store, user{})
				byID := must(store.ByID(ctx, sess.ID))
				require.NoError(t, writes["rotate"](sess, logIn))
				return byID
			},
		} {
			for _, write := range []string{"save", "update"} {
				sess := prepare()
				require.NoError(t, writes[write](sess, rename), "%s: %s", name, write)
				require.Equal(t, sess.Data.Username, must(store.ByID(ctx, sess.ID)).Data.Username, "%s: %s", name, write)
			}
			sess := prepare()
			require.NoError(t, sess.End(ctx), name)
			requireGone(t, c, sess.ID)
		}
	})
}

// Redis has the new token, and the copy that made it has not heard so.
func TestCopyWhoseLoginGotNoReply(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		c := s.Client(t)
		var lose atomic.Bool
		c.AddHook(lostReply(lose.Load))
		store := newStore[user](t, c, &indexed)
		sess := start(t, store, user{})
		lose.Store(true)
		require.ErrorIs(t, writes["rotate"](sess, logIn), session.ErrNoReply)
		lose.Store(false)
		require.NoError(t, writes["update"](sess, rename))
		require.NoError(t, sess.End(ctx))
		requireGone(t, c, sess.ID)
	})
}

func TestListedCopyActsOnlyForItsUser(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	store := newStore[user](t, c, &indexed)
	sess := start(t, store, user{UserID: 43})
	listed := redistest.Must[[]*session.Session[user]](t)(store.List(ctx, "43"))[0]
	require.NoError(t, sess.Rotate(ctx))
	require.NoError(t, writes["save"](listed, rename))

	require.NoError(t, writes["rotate"](sess, logIn))
	require.ErrorIs(t, writes["save"](listed, rename), session.ErrNotFound)
	require.ErrorIs(t, writes["update"](listed, rename), session.ErrNotFound)
	require.ErrorIs(t, listed.Reload(ctx), session.ErrNotFound)
	require.NoError(t, listed.End(ctx))
	require.Equal(t, user{UserID: 42, Username: "x"}, load(t, store, sess.Token()).Data)
}

func TestMergeWithTheCurrentTokenReadsNothing(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	store, n := newStore[user](t, c, &indexed), redistest.Count(c)
	sess := start(t, store, tanaka)
	require.NoError(t, writes["save"](load(t, store, sess.Token()), rename))
	n.Reset()
	require.NoError(t, writes["save"](sess, func(u *user) { u.Role = "member" }))
	require.Equal(t, []string{"evalsha", "evalsha"}, n.Commands())
}
