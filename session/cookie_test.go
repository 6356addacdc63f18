package session_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/session"
)

func TestCookie(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	for want, opts := range map[string]*session.ManagerOptions{
		"__Host-session=*; Path=/; HttpOnly; Secure; SameSite=Lax":               nil,
		"session=*; Path=/; HttpOnly; SameSite=Lax":                              {Insecure: true},
		"session=*; Path=/; Domain=example.com; HttpOnly; Secure; SameSite=Lax":  {Domain: "example.com"},
		"session=*; Path=/app; HttpOnly; Secure; SameSite=Lax":                   {Path: "/app"},
		"__Host-session=*; Path=/; HttpOnly; Secure; SameSite=Strict":            {SameSite: http.SameSiteStrictMode},
		"__Host-session=*; Path=/; HttpOnly; Secure; SameSite=None; Partitioned": {Partitioned: true},
		"__Secure-id=*; Path=/; HttpOnly; Secure; SameSite=Lax":                  {Cookie: "__Secure-id"},
	} {
		m := newManager(t, c, nil, opts)
		cookie := login(t, m, tanaka)
		require.Equal(t, strings.Replace(want, "*", cookie.Value, 1), cookie.Raw)
		cleared := serve(m, func(w http.ResponseWriter, r *http.Request) { require.NoError(t, m.End(w, r)) }, cookie)
		want = strings.NewReplacer("*", "", "; HttpOnly", "; Max-Age=0; HttpOnly").Replace(want)
		require.Equal(t, []string{want}, cleared.Header["Set-Cookie"], "browsers compare the attributes")
	}
}

func TestNewManagerWithInvalidOptions(t *testing.T) {
	t.Parallel()
	store := newStore[user](t, redistest.Mini(t).Client(t), nil)
	for _, opts := range []session.ManagerOptions{
		{SameSite: http.SameSiteNoneMode, Insecure: true},
		{Partitioned: true, Insecure: true, SameSite: http.SameSiteLaxMode},
		{Cookie: "__Host-session", Domain: "example.com"},
		{Cookie: "__Host-session", Path: "/app"},
		{Cookie: "__hOST-session", Insecure: true},
		{Cookie: "__secure-session", Insecure: true},
		{Cookie: "__Http-session", Insecure: true},
		{Cookie: "a b"},
		{Path: "/;"},
		{Path: "app"},
		{Domain: "exa mple"},
	} {
		require.ErrorContains(t, second(session.NewManager(store, &opts)), "session: new manager: ManagerOptions", "%+v", opts)
	}
	require.EqualError(t, second(session.NewManager[user](nil, nil)), "session: new manager: the store is nil")
}

// Caches must not show one user the page of another.
func TestCacheHeaders(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	m := newManager(t, c, nil, &session.ManagerOptions{Bearer: true})
	cookie := login(t, m, tanaka)
	page := func(http.ResponseWriter, *http.Request) {}
	private := func(h http.HandlerFunc) http.HandlerFunc { return m.Require(h).ServeHTTP }
	start := func(w http.ResponseWriter, r *http.Request) { require.NoError(t, second(m.Start(w, r, tanaka))) }
	for name, tt := range map[string]struct {
		handler http.HandlerFunc
		want    string // Cache-Control
	}{
		"page":                  {page, ""},
		"required":              {private(page), "private"},
		"cookie":                {start, "no-store"},
		"required, then cookie": {private(start), "no-store"},
		"cookie, then required": {func(w http.ResponseWriter, r *http.Request) { start(w, r); private(page)(w, r) }, "no-store"},
		"logout":                {func(w http.ResponseWriter, r *http.Request) { require.NoError(t, m.End(w, r)) }, "no-store"},
		"rejected":              {private(page), "private"},
		"policy of the handler": {private(func(w http.ResponseWriter, _ *http.Request) { w.Header().Set("Cache-Control", "no-cache") }), "no-cache"},
		"policy set before that": {func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("Cache-Control", "no-cache")
			private(page)(w, r)
		}, "no-cache"},
	} {
		cookies := []*http.Cookie{login(t, m, tanaka)}
		if name == "rejected" {
			cookies = nil
		}
		resp := serve(m, func(w http.ResponseWriter, r *http.Request) {
			require.Equal(t, []string{"Cookie", "Authorization"}, w.Header()["Vary"], "a handler that streams sends the headers early")
			tt.handler(w, r)
		}, cookies...)
		require.Equal(t, []string{"Cookie", "Authorization"}, resp.Header["Vary"], name)
		require.Equal(t, tt.want, resp.Header.Get("Cache-Control"), name)
	}
	m = newManager(t, c, nil, nil)
	require.Equal(t, []string{"Cookie"}, serve(m, page, cookie).Header["Vary"])
}
