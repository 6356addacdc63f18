package inspect_test

import (
	"context"
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/cmd/redispatterns/internal/inspect"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/session"
)

type sessionData struct {
	User string `redis:"uid"`
	Note string `redis:"note,omitempty"`
}

// A sessionSite is an application that writes sessions, and an Inspector of its Redis.
type sessionSite struct {
	*session.Store[sessionData]
	t      *testing.T
	client redis.UniversalClient
	prefix string
	in     *inspect.Inspector
}

func newSessionSite(t *testing.T, c redis.UniversalClient, prefix string) sessionSite {
	t.Helper()
	store, err := session.New[sessionData](c, &session.Options{Prefix: prefix, UserField: "uid", Timeout: time.Minute})
	require.NoError(t, err)
	return sessionSite{store, t, c, prefix, &inspect.Inspector{Client: c}}
}

func (s sessionSite) login(user, note string) *session.Session[sessionData] {
	s.t.Helper()
	sess, err := s.Start(s.t.Context(), sessionData{user, note})
	require.NoError(s.t, err)
	return sess
}

// loginWithout stores a session that lacks the given fields of the library, as older data does.
func (s sessionSite) loginWithout(user, note string, fields ...string) *session.Session[sessionData] {
	s.t.Helper()
	sess := s.login(user, note)
	require.NoError(s.t, s.client.HDel(s.t.Context(), s.prefix+sess.ID, fields...).Err())
	return sess
}

func (s sessionSite) alive(sess *session.Session[sessionData]) bool {
	s.t.Helper()
	_, err := s.Load(s.t.Context(), sess.Token())
	if err != nil {
		require.ErrorIs(s.t, err, session.ErrNotFound)
	}
	return err == nil
}

func (s sessionSite) listed(user string) (ids []string) {
	s.t.Helper()
	list, err := s.in.ListSessions(s.t.Context(), s.prefix, user, false)
	require.NoError(s.t, err)
	for _, sess := range list.Sessions {
		ids = append(ids, sess.ID)
	}
	return ids
}

func TestListSessions(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c, ctx := s.Client(t), t.Context()
		n := redistest.Count(c)
		site := newSessionSite(t, c, redistest.ID()+":")
		phone := site.login("42", "confidential")
		s.Advance(t, 2*time.Millisecond)
		laptop := site.login("42", "")
		require.NoError(t, c.PExpire(ctx, site.prefix+phone.ID, 10*time.Minute).Err()) // a Load would renew it

		n.Reset()
		list, err := site.in.ListSessions(ctx, site.prefix, "42", false)
		require.NoError(t, err)
		require.Subset(t, []string{"zscan", "pttl", "hgetall"}, n.Commands())
		require.Equal(t, []string{phone.ID, laptop.ID}, site.listed("42"))
		got := list.Sessions[0]
		require.True(t, phone.CreatedAt.Equal(got.Created))
		require.WithinDuration(t, phone.CreatedAt, got.LastSeen, time.Millisecond)
		require.WithinDuration(t, time.Now().Add(10*time.Minute), got.Expires, time.Minute)
		require.NotContains(t, string(redistest.Must[[]byte](t)(json.Marshal(list))), "confidential")

		require.NoError(t, c.Persist(ctx, site.prefix+phone.ID).Err())
		list, err = site.in.ListSessions(ctx, site.prefix, "42", true)
		require.NoError(t, err)
		require.Equal(t, map[string]string{"uid": "42", "note": "confidential"}, list.Sessions[0].Data)
		require.Zero(t, list.Sessions[0].Expires)

		_, err = site.in.ListSessions(ctx, site.prefix, "4*", false)
		require.ErrorIs(t, err, inspect.ErrNotFound)
		require.ErrorContains(t, err, "Options.UserField")
	})
}

func TestEndSessions(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c, ctx := s.Client(t), t.Context()
		site := newSessionSite(t, c, redistest.ID()+":")
		format1 := site.loginWithout("42", "other", "_o", "_u")
		require.NoError(t, c.HSet(ctx, site.prefix+format1.ID, "_c", s.Now(t).UnixMilli()).Err())
		require.NoError(t, c.ZRem(ctx, site.prefix+"~user:42", format1.ID).Err())
		require.NoError(t, c.ZAdd(ctx, site.prefix+"user:42", redis.Z{Member: format1.ID}).Err())
		promoted := site.login("", "")
		promoted.Data.User = "42"
		require.NoError(t, promoted.Rotate(ctx))
		theirs := []*session.Session[sessionData]{site.login("42", "other"), site.loginWithout("42", "other", "_o"), format1, promoted}

		// These are in the index of 42 and have that value in another field, but belong to others by now.
		moved, unmarked, left := site.login("42", "42"), site.loginWithout("42", "42", "_o"), site.login("42", "42")
		moved.Data.User, left.Data.User = "43", ""
		require.NoError(t, moved.Save(ctx))
		require.NoError(t, left.Save(ctx))
		require.NoError(t, c.HSet(ctx, site.prefix+unmarked.ID, "uid", "43", "_u", "43").Err())
		others := []*session.Session[sessionData]{moved, unmarked, left, site.login("420", ""), site.login("42:x", "")}

		var want []string
		for _, sess := range theirs {
			want = append(want, sess.ID)
		}
		for _, apply := range []bool{false, true} {
			require.ElementsMatch(t, want, site.listed("42"))
			result, err := site.in.EndSessions(ctx, site.prefix, "42", apply)
			require.NoError(t, err)
			require.ElementsMatch(t, want, result.IDs)
			require.Equal(t, apply, result.Applied)
		}
		for _, sess := range theirs {
			require.False(t, site.alive(sess))
		}
		for _, sess := range others {
			require.True(t, site.alive(sess))
		}
		require.True(t, site.alive(site.login("42", "")), "the user can log in again")
	})
}

func TestEndSessionsAfterAnEviction(t *testing.T) {
	t.Parallel()
	c, ctx := redistest.Mini(t).Client(t), t.Context()
	site := newSessionSite(t, c, "session:")
	sess := site.login("42", "")
	require.NoError(t, c.Del(ctx, "session:~user:42").Err())
	for _, apply := range []bool{false, true} {
		result, err := site.in.EndSessions(ctx, "session:", "42", apply)
		require.ErrorIs(t, err, inspect.ErrNotFound)
		require.Equal(t, inspect.Logout{User: "42", IDs: []string{}, Applied: apply}, result)
	}
	require.NoError(t, c.PExpire(ctx, "session:"+sess.ID, 10*time.Minute).Err())
	require.False(t, site.alive(sess), "the revocation record ends it at its next renewal")
}

func TestEndAllSessions(t *testing.T) {
	t.Parallel()
	for name, connect := range map[string]func(*testing.T) redis.UniversalClient{
		"miniredis": func(t *testing.T) redis.UniversalClient { return redistest.Mini(t).Client(t) },
		"redis":     func(t *testing.T) redis.UniversalClient { return redistest.Real(t).Client(t) },
		"cluster":   func(t *testing.T) redis.UniversalClient { return redistest.ThreeMasters(t).Client(t) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c, ctx, base := connect(t), t.Context(), redistest.ID()
			site := newSessionSite(t, c, base+"?:")
			var all []*session.Session[sessionData]
			for _, user := range strings.Split("a b c d e f g h  ", " ") {
				all = append(all, site.login(user, ""))
			}
			fromAFastClock := "99999999999999999 1800000 43200000 99999999999999"
			require.NoError(t, c.HSet(ctx, site.prefix+all[0].ID, "_c", fromAFastClock).Err())
			require.Equal(t, []string{all[1].ID}, site.listed("b"))
			foreign := []string{site.prefix + strings.Repeat("B", 20), site.prefix + strings.Repeat("C", 20)}
			require.NoError(t, c.Set(ctx, foreign[0], "theirs", 0).Err())
			require.NoError(t, c.HSet(ctx, foreign[1], "_v", "1").Err())
			for _, prefix := range []string{base + "x:", site.prefix + "staff:", site.prefix + "A"} {
				foreign = append(foreign, prefix+newSessionSite(t, c, prefix).login("a", "").ID)
			}

			for _, apply := range []bool{false, true} {
				result, err := site.in.EndAllSessions(ctx, site.prefix, apply)
				require.NoError(t, err)
				result.Elsewhere = nil // Other tests share the server.
				require.Equal(t, inspect.EverybodyLogout{Sessions: len(all), Applied: apply, Spared: []string{site.prefix + "A", site.prefix + "staff:"}}, result)
			}
			for _, sess := range all {
				require.False(t, site.alive(sess))
			}
			for _, key := range foreign {
				require.EqualValues(t, 1, c.Exists(ctx, key).Val(), key)
			}
		})
	}
}

func TestEndAllSessionsWhileUsersLogIn(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		site := newSessionSite(t, s.Client(t), "session:")
		earlier := site.login("42", "")
		var later []*session.Session[sessionData]
		site.in.Progress = func(int) {
			redistest.Sleep(time.Second)
			later = append(later, site.login("42", ""))
		}
		result, err := site.in.EndAllSessions(t.Context(), "session:", true)
		require.NoError(t, err)
		require.Equal(t, 1, result.Sessions)
		require.False(t, site.alive(earlier))
		require.True(t, site.alive(later[0]))
	})
}

func TestSessionCommandsFail(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	site := newSessionSite(t, s.Client(t), "session:")
	sess := site.login("42", "")
	commands := func(ctx context.Context, prefix, user string) []error {
		_, list := site.in.ListSessions(ctx, prefix, user, false)
		_, end := site.in.EndSessions(ctx, prefix, user, true)
		if user == "" {
			return []error{list, end}
		}
		_, endAll := site.in.EndAllSessions(ctx, prefix, true)
		return []error{list, end, endAll}
	}
	for _, err := range append(commands(t.Context(), "", "42"), commands(t.Context(), "session:", "")...) {
		require.ErrorContains(t, err, "must not be empty")
	}
	s.Mini.SetError("ERR broken")
	for _, err := range commands(t.Context(), "session:", "42") {
		require.ErrorContains(t, err, "ERR broken")
		require.NotErrorIs(t, err, inspect.ErrNotFound)
	}
	s.Mini.SetError("")
	require.True(t, site.alive(sess))
}
