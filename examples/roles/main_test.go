package main

import (
	"context"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/examples/internal/apptest"
	"github.com/redispatterns/redispatterns/memredis"
	"github.com/redispatterns/redispatterns/session"
)

func TestRoleAppliesToTheNextRequest(t *testing.T) {
	t.Parallel()
	rdb, _ := apptest.Redis(t)
	handler, err := newAdmin(rdb, nil)
	require.NoError(t, err)
	site := apptest.Serve(t, handler)
	root, alice := site.Browser(t), site.Browser(t)
	do := func(b *apptest.Browser, want int, method, path string, form ...string) {
		t.Helper()
		status, body := b.Do(t, method, path, form...)
		require.Equal(t, want, status, body)
	}
	do(root, http.StatusOK, "POST", "/login", "name", "root")
	do(alice, http.StatusOK, "POST", "/login", "name", "alice")
	do(alice, http.StatusForbidden, "PUT", "/users/bob/role", "role", "admin")
	do(root, http.StatusOK, "PUT", "/users/alice/role", "role", "admin")
	do(alice, http.StatusOK, "PUT", "/users/bob/role", "role", "admin")
}

// interrupted is a database that calls a function after its next query.
type interrupted struct {
	*database
	next func()
}

func (d *interrupted) interrupt() {
	if next := d.next; next != nil {
		d.next = nil
		next()
	}
}

func (d *interrupted) SetRole(ctx context.Context, user, role string) error {
	defer d.interrupt()
	return d.database.SetRole(ctx, user, role)
}

func (d *interrupted) Role(ctx context.Context, user string) (string, error) {
	defer d.interrupt()
	return d.database.Role(ctx, user)
}

// In each scenario something happens between the database and Redis, and root must end up a member.
func TestDemotionSurvivesInterruptions(t *testing.T) {
	t.Parallel()
	logIn := func(a admin) { a.login(httptest.NewRecorder(), httptest.NewRequest("POST", "/login?name=root", nil)) }
	demote := func(t *testing.T, a admin) { require.NoError(t, a.changeRole(t.Context(), "root", "member")) }
	for name, scenario := range map[string]func(*testing.T, admin, *interrupted, *memredis.Client){
		"the client hangs up": func(t *testing.T, a admin, db *interrupted, _ *memredis.Client) {
			ctx, hangUp := context.WithCancel(t.Context())
			db.next = hangUp
			require.NoError(t, a.changeRole(ctx, "root", "member"))
		},
		"it overtakes a promotion": func(t *testing.T, a admin, db *interrupted, _ *memredis.Client) {
			db.next = func() { demote(t, a) }
			require.NoError(t, a.changeRole(t.Context(), "root", "admin"))
		},
		"it overtakes a login": func(t *testing.T, a admin, db *interrupted, _ *memredis.Client) {
			db.next = func() { demote(t, a) }
			logIn(a)
		},
		"it is repeated after an outage": func(t *testing.T, a admin, db *interrupted, rdb *memredis.Client) {
			db.next = func() { rdb.SetDown(true) }
			require.Error(t, a.changeRole(t.Context(), "root", "member"))
			rdb.SetDown(false)
			demote(t, a)
		},
	} {
		t.Run(name, func(t *testing.T) {
			rdb, db := memredis.New(), &interrupted{database: newDatabase()}
			defer rdb.Close()
			store, err := session.New[User](rdb, &session.Options{UserField: "user_id"})
			require.NoError(t, err)
			sessions, err := session.NewManager(store, nil)
			require.NoError(t, err)
			a := admin{store, sessions, db}
			logIn(a)
			scenario(t, a, db, rdb)
			list, err := store.List(t.Context(), "root")
			require.NoError(t, err)
			require.NotEmpty(t, list)
			for _, sess := range list {
				require.Equal(t, "member", sess.Data.Role)
			}
		})
	}
}
