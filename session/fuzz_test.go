package session_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/session"
)

var (
	wellFormedID    = regexp.MustCompile(`^[A-Z2-7]{20}$`)
	wellFormedToken = regexp.MustCompile(`^[A-Z2-7]{20}\.[A-Z2-7]{26}$`)
)

// Any other text is not found, as a token and as an ID. If it is malformed, nothing is sent.
func FuzzToken(f *testing.F) {
	c := redistest.Mini(f).Client(f)
	n := redistest.Count(c)
	store := newStore[user](f, c, nil)
	sess := start(f, store, tanaka)
	token, secret := sess.Token(), sess.Token()[21:]
	for _, text := range append(redistest.Hostile(), token, secret, sess.ID[1:], strings.ToLower(token), token+"A", token+"\n", token[:46]+"0") {
		f.Add(text)
		f.Add(sess.ID + "." + text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if text != token {
			n.Reset()
			err := second(store.Load(ctx, text))
			require.ErrorIs(t, err, session.ErrNotFound)
			require.NotContains(t, err.Error(), secret)
			require.Equal(t, wellFormedToken.MatchString(text), n.Trips() > 0)
		}
		if text != sess.ID {
			n.Reset()
			require.ErrorIs(t, second(store.ByID(ctx, text)), session.ErrNotFound)
			require.Equal(t, wellFormedID.MatchString(text), n.Trips() > 0)
		}
	})
}

// A Cookie header opens a session or not. It never causes another error.
func FuzzCookie(f *testing.F) {
	m := newManager(f, redistest.Mini(f).Client(f), nil, nil)
	token := login(f, m, tanaka).Value
	for _, text := range append(redistest.Hostile(), token, `"`+token+`"`) {
		f.Add(text)
		f.Add("__Host-session=" + text)
		f.Add("__Host-session=" + text + "; __Host-session=" + token)
	}
	f.Fuzz(func(t *testing.T, header string) {
		r := httptest.NewRequest(http.MethodGet, "/", nil)
		r.Header["Cookie"] = []string{header}
		serveRequest(m, func(_ http.ResponseWriter, r *http.Request) {
			if sess, err := m.Get(r.Context()); err == nil {
				require.Contains(t, header, token)
				require.Equal(t, token, sess.Token())
			} else {
				require.ErrorIs(t, err, session.ErrNotFound)
			}
		}, r)
	})
}

// Any text can identify a user.
func FuzzUser(f *testing.F) {
	type data struct {
		User string `redis:"user"`
	}
	for _, text := range redistest.Hostile() {
		f.Add(text)
	}
	c := redistest.Mini(f).Client(f)
	store := newStore[data](f, c, &session.Options{UserField: "user"})
	other := start(f, store, data{"somebody else"})
	f.Fuzz(func(t *testing.T, name string) {
		if name == other.Data.User {
			return
		}
		sess, err := store.Start(ctx, data{name})
		if errors.Is(err, session.ErrTooLarge) {
			require.Greater(t, len(name), 15<<10)
			return
		}
		require.NoError(t, err)
		require.Equal(t, name, load(t, store, sess.Token()).Data.User)
		if name != "" {
			require.Equal(t, []string{sess.ID}, ids(t, store, name))
			require.NoError(t, store.EndAll(ctx, name))
		}
		require.NoError(t, sess.End(ctx))
		require.ElementsMatch(t, []string{"session:" + other.ID, "session:~user:somebody else"},
			slices.DeleteFunc(c.Keys(ctx, "*").Val(), func(key string) bool { return strings.HasPrefix(key, "session:~revoked:") }))
	})
}

// Options are refused, or the response has one cookie that a browser can read.
func FuzzManagerOptions(f *testing.F) {
	store := newStore[user](f, redistest.Mini(f).Client(f), nil)
	for _, text := range redistest.Hostile() {
		f.Add(text, "", "")
		f.Add("", text, "")
		f.Add("", "", text)
	}
	f.Add("id", "example.org", "/app")
	f.Fuzz(func(t *testing.T, name, domain, path string) {
		m, err := session.NewManager(store, &session.ManagerOptions{Cookie: name, Domain: domain, Path: path})
		if err != nil {
			require.False(t, strings.ContainsAny(err.Error(), "\n\r\x00"), "%q", err.Error())
			return
		}
		got := login(t, m, tanaka)
		load(t, store, got.Value)
		require.True(t, got.HttpOnly && got.Secure)
		require.Equal(t, strings.TrimPrefix(domain, "."), got.Domain)
		if name != "" {
			require.Equal(t, name, got.Name)
		}
		if path != "" { // net/http does not read back each that browsers do
			require.Contains(t, got.Raw, "; Path="+path+";")
		}
	})
}
