package main

import (
	"context"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/examples/internal/apptest"
	"github.com/redispatterns/redispatterns/memredis"
	"github.com/redispatterns/redispatterns/session"
)

func TestDevices(t *testing.T) {
	t.Parallel()
	rdb, _ := apptest.Redis(t)
	handler, err := newAccount(rdb, nil)
	require.NoError(t, err)
	site := apptest.Serve(t, handler)
	logIn := func(device string) *apptest.Browser {
		b := site.Browser(t)
		b.Header.Set("User-Agent", device)
		status, _ := b.Do(t, "POST", "/login")
		require.Equal(t, http.StatusOK, status)
		return b
	}
	list := func(b *apptest.Browser) (devices []device) {
		status, body := b.Do(t, "GET", "/devices")
		if status != http.StatusOK {
			return nil
		}
		require.NoError(t, json.Unmarshal([]byte(body), &devices))
		return devices
	}
	phone, laptop, tv := logIn("phone"), logIn("laptop"), logIn("tv")
	devices := list(laptop)
	require.Len(t, devices, 3)
	require.Equal(t, "phone", devices[0].Name)
	require.False(t, devices[0].Current)
	require.True(t, devices[1].Current)

	status, _ := laptop.Do(t, "DELETE", "/devices/"+devices[0].ID)
	require.Equal(t, http.StatusOK, status)
	require.Empty(t, list(phone))
	require.Len(t, list(tv), 2)

	status, _ = laptop.Do(t, "POST", "/password")
	require.Equal(t, http.StatusOK, status)
	require.Empty(t, list(tv))
	require.Len(t, list(laptop), 1)

	phone = logIn("phone")
	status, _ = laptop.Do(t, "DELETE", "/devices")
	require.Equal(t, http.StatusOK, status)
	require.Empty(t, list(phone))
	require.Empty(t, list(laptop))
}

// A victim is logged in on a laptop, whose cookie a thief has copied, and on a lost phone.
type victim struct {
	rdb           *memredis.Client
	store         *session.Store[User]
	sessions      *session.Manager[User]
	laptop, phone *session.Session[User]
}

func newVictim(t *testing.T) (v victim) {
	var err error
	v.rdb = memredis.New()
	t.Cleanup(func() { _ = v.rdb.Close() })
	v.store, err = session.New[User](v.rdb, &session.Options{UserField: "user_id"})
	require.NoError(t, err)
	v.sessions, err = session.NewManager(v.store, nil)
	require.NoError(t, err)
	v.laptop, err = v.store.Start(t.Context(), User{ID: 42})
	require.NoError(t, err)
	v.phone, err = v.store.Start(t.Context(), User{ID: 42})
	require.NoError(t, err)
	return v
}

// changePassword sends the laptop's request, and calls meanwhile once its session is loaded.
func (v victim) changePassword(ctx context.Context, meanwhile func()) int {
	w, r := httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, "POST", "/password", nil)
	r.AddCookie(v.sessions.Cookie(v.laptop))
	v.sessions.RequireUser(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		meanwhile()
		changePassword(v.sessions)(w, r)
	})).ServeHTTP(w, r)
	return w.Code
}

func (v victim) requireOldTokensGone(t *testing.T) {
	t.Helper()
	for _, sess := range []*session.Session[User]{v.laptop, v.phone} {
		_, err := v.store.Load(t.Context(), sess.Token())
		require.ErrorIs(t, err, session.ErrNotFound)
	}
}

func TestPasswordChangeIfTheClientHangsUp(t *testing.T) {
	t.Parallel()
	v := newVictim(t)
	ctx, hangUp := context.WithCancel(t.Context())
	v.changePassword(ctx, hangUp)
	v.requireOldTokensGone(t)
}

func TestPasswordChangeWhileAThiefRotates(t *testing.T) {
	t.Parallel()
	v := newVictim(t)
	require.Equal(t, http.StatusOK, v.changePassword(t.Context(), func() { require.NoError(t, v.laptop.Rotate(t.Context())) }))
	v.requireOldTokensGone(t) // v.laptop has the thief's new token by now
}

func TestPasswordChangeIsRepeatedAfterAnOutage(t *testing.T) {
	t.Parallel()
	v := newVictim(t)
	require.Equal(t, http.StatusServiceUnavailable, v.changePassword(t.Context(), func() { v.rdb.SetDown(true) }))
	v.rdb.SetDown(false)
	require.Equal(t, http.StatusOK, v.changePassword(t.Context(), func() {}))
	v.requireOldTokensGone(t)
	require.Equal(t, http.StatusUnauthorized, v.changePassword(t.Context(), func() {}), "the old cookie cannot do it again")
}
