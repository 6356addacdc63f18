package session_test

import (
	"net/http"
	"net/netip"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/session"
)

type identified[ID any] struct {
	ID ID `redis:"user_id"`
}

type retagged struct {
	ID int64 `redis:"uid"`
}

// A deployment replaces the struct while a session exists.
type deployment[Old, New any] struct {
	old  Old
	user string // "" for a guest
	tag  string // the new UserField
	want *New   // nil if the session counts as not found
}

func (d deployment[Old, New]) check(t *testing.T, c *redis.Client, marked bool) {
	t.Helper()
	require.NoError(t, c.FlushDB(ctx).Err())
	old := start(t, newStore[Old](t, c, &indexed), d.old)
	if !marked { // as the previous release writes it
		require.NoError(t, c.HDel(ctx, "session:"+old.ID, "_o").Err())
	}
	store := newStore[New](t, c, &session.Options{UserField: d.tag})
	m, err := session.NewManager(store, nil)
	require.NoError(t, err)
	makeDue(t, c, old.ID)
	if d.want == nil {
		require.ErrorIs(t, second(store.Load(ctx, old.Token())), session.ErrNotFound)
	} else {
		require.Equal(t, *d.want, load(t, store, old.Token()).Data)
	}
	admitted := statusOf(m.RequireUser(okay), &http.Cookie{Name: "__Host-session", Value: old.Token()}) == http.StatusOK
	require.Equal(t, d.user != "" && d.want != nil, admitted)
	if d.user != "" {
		require.NoError(t, store.EndAll(ctx, d.user))
		requireGone(t, c, old.ID)
	}
}

func TestChangedUserField(t *testing.T) {
	t.Parallel()
	type (
		number  = identified[int64]
		text    = identified[string]
		pointer = identified[*int64]
		address = identified[netip.Addr]
		member  struct {
			ID  int64 `redis:"user_id"`
			Org int64 `redis:"org"`
		}
		swapped struct {
			ID  int64 `redis:"org"`
			Org int64 `redis:"user_id"`
		}
	)
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		s.OnlyOurs(t)
		c := s.Client(t)
		for _, marked := range []bool{true, false} {
			deployment[number, retagged]{number{42}, "42", "uid", nil}.check(t, c, marked)
			deployment[number, retagged]{number{}, "", "uid", &retagged{}}.check(t, c, marked)
			deployment[number, text]{number{42}, "42", "user_id", &text{"42"}}.check(t, c, marked)
			deployment[number, text]{number{}, "", "user_id", &text{}}.check(t, c, marked)
			deployment[number, pointer]{number{}, "", "user_id", &pointer{}}.check(t, c, marked)
			deployment[number, address]{number{42}, "42", "user_id", nil}.check(t, c, marked)
			deployment[text, number]{text{}, "", "user_id", &number{}}.check(t, c, marked)
			deployment[text, number]{text{"042"}, "042", "user_id", nil}.check(t, c, marked)
			deployment[text, text]{text{"0"}, "0", "user_id", &text{"0"}}.check(t, c, marked)
			deployment[user, user]{tanaka, "tanaka", "username", &tanaka}.check(t, c, marked) // only the option
		}
		deployment[member, swapped]{member{42, 7}, "42", "org", nil}.check(t, c, true)
		deployment[member, swapped]{member{0, 7}, "", "org", &swapped{}}.check(t, c, true)
	})
}

// The previous release leaves _u behind when it clears the user.
func TestFormerUserIsAGuest(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	store := newStore[identified[*int]](t, c, &indexed)
	for _, removed := range [][]string{{"user_id"}, {"user_id", "_o"}} {
		sess := start(t, store, identified[*int]{new(42)})
		require.NoError(t, c.HDel(ctx, "session:"+sess.ID, removed...).Err())
		require.NoError(t, store.EndAll(ctx, "42"))
		require.True(t, survivesRenewal(t, c, store, sess.Token()))
	}
}
