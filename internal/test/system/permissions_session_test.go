//lint:file-ignore SA1019 Deprecated methods must work under the ACL too.

package system_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/session"
)

type data struct {
	User string `redis:"user_id"`
	Role string `redis:"role,omitempty"`
}

func sessions(c *calls, client redispatterns.Client) {
	plain, err := session.New[data](client, &session.Options{Timeout: patient})
	c.did("New", err)
	for _, o := range []session.Options{
		{},
		{UserField: "user_id", Grace: time.Minute},
		{UserField: "user_id", MaxPerUser: 1},
	} {
		o.Timeout = patient
		store, err := session.New[data](client, &o)
		c.did("New", err)
		useStore(c, store, plain, o.UserField != "")
		useDeprecatedStore(c, store, o.UserField != "")
		useManager(c, store, o.UserField != "")
	}
	knows[session.Store[data]](c, "All") // which needs more than the others, and has a test of its own
	knows[session.Session[data]](c, "Token", "String", "GoString", "LogValue")
	knows[session.Manager[data]](c, "Middleware", "Handler", "Passive", "Require", "RequireUser", "RequireFunc", "Cookie", "Store")
}

func TestPermissionsOfStoreAll(t *testing.T) {
	t.Parallel()
	s, _ := redistest.Own(t)
	u := newUser(t, s.Client(t), append(granted(t)["sessions"], "+scan", "+info"))
	client := s.Client(t, func(o *redis.Options) { o.Username, o.Password = u.name, u.name })
	store, err := session.New[data](client, &session.Options{UserField: "user_id", Timeout: patient})
	require.NoError(t, err)
	started, err := store.Start(t.Context(), data{User: "alice"})
	require.NoError(t, err)

	var found []string
	for sess, err := range store.All(t.Context()) {
		require.NoError(t, err)
		found = append(found, sess.ID)
	}
	require.Equal(t, []string{started.ID}, found)
	require.Empty(t, u.refused())
}

func useStore(c *calls, store, plain *session.Store[data], indexed bool) {
	name := redistest.ID()
	before, err := plain.Start(c.ctx, data{User: name, Role: "member"})
	c.did("Store.Start", err)
	_, err = store.Load(c.ctx, before.Token()) // adds it to the index
	c.did("Store.Load", err)
	sess, err := store.Start(c.ctx, data{User: name, Role: "member"})
	c.did("Store.Start", err)
	old := sess.Token()
	sess.Data.Role = ""
	c.did("Session.Save", sess.Save(c.ctx))
	c.did("Session.Rotate", sess.Rotate(c.ctx))
	_, err = store.Load(c.ctx, old)
	if !errors.Is(err, session.ErrNotFound) { // the old token can still be valid
		c.did("Store.Load", err)
	}
	sess, err = store.Load(c.ctx, sess.Token())
	c.did("Store.Load", err)
	c.did("Session.Update", sess.Update(c.ctx, func(d *data) error { d.User += "2"; return nil }))
	_, err = store.Remember(c.ctx, data{User: redistest.ID()}, time.Hour)
	c.did("Store.Remember", err)
	_, err = store.Peek(c.ctx, sess.Token())
	c.did("Store.Peek", err)
	c.did("Session.Reload", sess.Reload(c.ctx))
	_, err = store.ByID(c.ctx, sess.ID)
	c.did("Store.ByID", err)
	if indexed {
		second, err := store.Start(c.ctx, sess.Data)
		c.did("Store.Start", err)
		_, err = store.List(c.ctx, sess.Data.User)
		c.did("Store.List", err)
		c.did("Store.UpdateAll", store.UpdateAll(c.ctx, sess.Data.User, func(d *data) error { d.Role = "x"; return nil }))
		c.did("Store.EndAll", store.EndAll(c.ctx, sess.Data.User, second.ID))
	}
	c.did("Session.End", sess.End(c.ctx))
}

func useDeprecatedStore(c *calls, store *session.Store[data], indexed bool) {
	sess, err := store.Create(c.ctx, data{User: redistest.ID()})
	c.did("Store.Create", err)
	c.did("Store.Save", store.Save(c.ctx, sess))
	c.did("Store.Update", store.Update(c.ctx, sess, func(d *data) error { d.Role = "x"; return nil }))
	c.did("Store.Rotate", store.Rotate(c.ctx, sess))
	c.did("Store.Touch", store.Touch(c.ctx, sess.ID))
	if indexed {
		_, err = store.DestroyAll(c.ctx, sess.Data.User, sess.ID)
		c.did("Store.DestroyAll", err)
	}
	c.did("Store.Destroy", store.Destroy(c.ctx, sess.ID))
}

// useManager calls all methods of a Manager in requests.
func useManager(c *calls, store *session.Store[data], indexed bool) {
	m, err := session.NewManager(store, nil)
	c.did("NewManager", err)
	cookie := ""
	visit := func(method string, do func(w http.ResponseWriter, r *http.Request) error) {
		var err error
		handler := m.Middleware(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { err = do(w, r) }))
		if cookie != "" {
			handler = m.Require(handler)
		}
		w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "https://localhost/", nil)
		r.Header.Set("Cookie", cookie)
		handler.ServeHTTP(w, r)
		if err == nil && w.Code != http.StatusOK {
			err = errors.New(w.Body.String())
		}
		c.did("Manager."+method, err)
		for _, set := range w.Result().Cookies() {
			cookie = set.Name + "=" + set.Value
		}
	}
	visit("Logout", m.Logout)
	cookie = ""
	visit("GetOrStart", func(w http.ResponseWriter, r *http.Request) error {
		_, err := m.GetOrStart(w, r)
		return err
	})
	visit("Start", func(w http.ResponseWriter, r *http.Request) error {
		_, err := m.Start(w, r, data{User: redistest.ID()})
		return err
	})
	visit("Remember", func(w http.ResponseWriter, r *http.Request) error {
		_, err := m.Remember(w, r, data{User: redistest.ID()}, time.Hour)
		return err
	})
	visit("Get", func(_ http.ResponseWriter, r *http.Request) error {
		_, err := m.Get(r.Context())
		return err
	})
	visit("Rotate", func(w http.ResponseWriter, r *http.Request) error {
		_, err := m.Rotate(w, r)
		return err
	})
	if indexed {
		visit("List", func(_ http.ResponseWriter, r *http.Request) error {
			_, err := m.List(r.Context())
			return err
		})
		visit("EndOthers", func(_ http.ResponseWriter, r *http.Request) error { return m.EndOthers(r.Context()) })
		visit("LogoutOthers", func(_ http.ResponseWriter, r *http.Request) error {
			_, err := m.LogoutOthers(r)
			return err
		})
		visit("EndByID", func(_ http.ResponseWriter, r *http.Request) error {
			err := m.EndByID(r.Context(), redistest.ID()[:20])
			if errors.Is(err, session.ErrNotFound) {
				return nil
			}
			return err
		})
		visit("EndAll", func(w http.ResponseWriter, r *http.Request) error { return m.EndAll(w, r) })
		cookie = ""
	}
	visit("End", func(w http.ResponseWriter, r *http.Request) error { return m.End(w, r) })
}
