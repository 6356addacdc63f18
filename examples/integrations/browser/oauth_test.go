package browser

import (
	"fmt"
	"html"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/examples/integrations/oauthstate"
	"github.com/redispatterns/redispatterns/session"
)

// The provider is on localhost and the application on 127.0.0.1, which are different sites.
func TestOAuthCallback(t *testing.T) {
	rdb := redis.NewClient(&redis.Options{Addr: miniredis.RunT(t).Addr()})
	defer rdb.Close()
	store, err := session.New[user](rdb, nil)
	require.NoError(t, err)
	sessions, err := session.NewManager(store, nil)
	require.NoError(t, err)
	attempts, err := oauthstate.NewAttempts(rdb)
	require.NoError(t, err)

	mux := http.NewServeMux()
	csrf := http.NewCrossOriginProtection()
	csrf.AddInsecureBypassPattern("POST /callback")
	app := httptest.NewTLSServer(csrf.Handler(sessions.Middleware(attempts.Middleware(mux))))
	defer app.Close()
	provider := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `<body onload="setTimeout(() => document.forms[0].submit())">
			<form method="%s" action="%s/callback"><input name=state value="%s"></form>`,
			html.EscapeString(r.FormValue("method")), app.URL, html.EscapeString(r.FormValue("state")))
	}))
	defer provider.Close()
	authorize := strings.Replace(provider.URL, "127.0.0.1", "localhost", 1)

	mux.Handle("/", routes(sessions))
	mux.HandleFunc("/begin", func(w http.ResponseWriter, r *http.Request) {
		state, err := oauthstate.Begin(attempts, w, r)
		if err != nil {
			t.Error(err)
		}
		http.Redirect(w, r, authorize+"?"+r.URL.RawQuery+"&state="+state, http.StatusSeeOther)
	})
	mux.HandleFunc("/callback", func(w http.ResponseWriter, r *http.Request) {
		if err := oauthstate.Verify(attempts, r); err != nil {
			fmt.Fprint(w, "<p id=who>refused</p>")
			return
		}
		_, err := r.Cookie("__Host-session")
		if _, err := sessions.Start(w, r, user{Name: fmt.Sprint(r.Method, " with the Lax cookie: ", err == nil)}); err != nil {
			t.Error(err)
		}
		http.Redirect(w, r, "/", http.StatusSeeOther)
	})

	browser, stop := startBrowser(t, t.TempDir())
	defer stop()
	shows(t, browser, "tanaka", app.URL+"/login")
	shows(t, browser, "GET with the Lax cookie: true", app.URL+"/begin?method=get")
	shows(t, browser, "POST with the Lax cookie: false", app.URL+"/begin?method=post")
	shows(t, browser, "refused", authorize+"?method=post&state=another")
}
