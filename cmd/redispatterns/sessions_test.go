package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/cmd/redispatterns/internal/inspect"
	"github.com/redispatterns/redispatterns/internal/format/sessionfmt"
)

func TestSessions(t *testing.T) {
	t.Parallel()
	c, o := restricted(t)
	store, admins := newStore(t, c, ""), newStore(t, c, "session:admin:")
	user, admin := logIn(t, store, "42"), logIn(t, admins, "42")

	require.Regexp(t, `^ID +CREATED +LAST SEEN +EXPIRES\n`+user.ID+`(  \S+Z){3}\n\n.*-prefix "session:admin:"\.\n$`, o.text("sessions list 42"))
	require.Contains(t, o.text("sessions list 42 -data"), `  role="admin" user_id="42"`+"\n")
	require.NotContains(t, o.text("sessions list 42 -json"), "role")
	listed := decoded[inspect.UserSessions](o, "sessions list 42 -data -prefix session:admin:").Sessions
	require.Len(t, listed, 1)
	require.Equal(t, admin.ID, listed[0].ID)
	require.Equal(t, map[string]string{"role": "admin", "user_id": "42"}, listed[0].Data)

	record := sessionfmt.RevocationKey(sessionfmt.DefaultPrefix, "7")
	require.Contains(t, o.expect(exitNotFound, "sessions end 7").stderr, "-apply would write the revocation record")
	require.Zero(t, c.Exists(t.Context(), record).Val())
	require.Contains(t, o.expect(exitNotFound, "sessions end 7 -apply").stderr, "the revocation record was written")
	require.EqualValues(t, 1, c.Exists(t.Context(), record).Val())

	require.Contains(t, o.text("sessions end -all -prefix session:admin: -apply"), "Ended 1 session with the prefix \"session:admin:\".\n")
	requireLoggedIn(t, false, admins, admin)
	require.Equal(t, inspect.Logout{User: "42", IDs: []string{user.ID}, Applied: true}, decoded[inspect.Logout](o, "sessions end 42 -apply"))
	requireLoggedIn(t, false, store, user)
}
