package session_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/session"
)

func TestEvents(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		s.OnlyOurs(t)
		var got []session.Event
		expect := func(want ...session.Event) {
			t.Helper()
			require.Equal(t, want, got)
			got = nil
		}
		event := func(kind session.EventKind, id string) session.Event {
			return session.Event{Kind: kind, ID: id, User: "42"}
		}
		c, p := s.Client(t), s.Proxy(t)
		store := newStore[user](t, p.Client(t), &session.Options{
			UserField: "user_id", MaxPerUser: 1,
			Observer: session.ObserverFunc(func(_ context.Context, e session.Event) { got = append(got, e) }),
		})
		phone, guest := start(t, store, tanaka), start(t, store, user{})
		expect(event(session.Started, phone.ID), session.Event{Kind: session.Started, ID: guest.ID})
		require.NoError(t, writes["rotate"](guest, logIn))
		expect(event(session.Displaced, phone.ID), event(session.Rotated, guest.ID))
		p.CloseAfter(1, "eval")
		require.NoError(t, guest.End(ctx))
		require.NoError(t, guest.End(ctx))
		expect(event(session.Ended, guest.ID))

		missed := start(t, store, tanaka)
		evictIndex(t, c)
		listed := start(t, store, tanaka)
		got = nil
		require.NoError(t, store.EndAll(ctx, "42"))
		require.False(t, survivesRenewal(t, c, store, missed.Token()))
		expect(event(session.Ended, listed.ID), event(session.Ended, missed.ID))

		sess := start(t, store, tanaka)
		require.NoError(t, c.Set(ctx, "session:~user:42", "theirs", 0).Err())
		require.True(t, survivesRenewal(t, c, store, sess.Token()))
		require.Len(t, got, 2)
		require.Equal(t, session.Failed, got[1].Kind)
		require.ErrorContains(t, got[1].Err, "WRONGTYPE")
		require.NotContains(t, fmt.Sprintf("%+v", got), sess.Token()[21:])
	})
}

func TestHooksSeeNoValues(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	var seen strings.Builder
	c.AddHook(onScript(func(cmd redis.Cmder) { seen.WriteString(cmd.String()) }))
	sess := start(t, newStore[user](t, c, nil), tanaka)
	for _, write := range writes {
		require.NoError(t, write(sess, rename))
	}
	require.Contains(t, seen.String(), "username")
	require.NotContains(t, seen.String(), "tanaka")
}
