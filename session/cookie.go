package session

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"net/http"
	"strings"
	"time"

	"github.com/redispatterns/redispatterns/internal/format/sessionfmt"
)

// maxCookieAge is how long browsers keep a cookie at most.
const maxCookieAge = 400 * 24 * time.Hour

// ManagerOptions configure a Manager. The zero value of each field selects its default.
//
// Two Managers on one site each need their own Cookie as well as their own [Options.Prefix].
// Otherwise a login with one replaces the cookie of the other.
type ManagerOptions struct {
	Cookie      string        // the cookie name; the default is "__Host-session", or "session" with Insecure, Domain or Path
	Domain      string        // the domain whose subdomains share the cookie; the default is only this host
	Path        string        // the cookie path; the default is "/"
	SameSite    http.SameSite // the SameSite attribute; the default is http.SameSiteLaxMode, or http.SameSiteNoneMode with Partitioned
	Partitioned bool          // the Partitioned attribute, for pages that other sites embed in a frame

	// Insecure allows plain HTTP, for development. Without it, browsers may ignore a
	// cookie that is set over HTTP.
	Insecure bool

	// Bearer also accepts "Authorization: Bearer <token>", for mobile apps. If a
	// request has both, the header is used and the cookie is ignored. Rejected requests
	// get a WWW-Authenticate header (RFC 6750).
	Bearer bool

	// OnMissing responds if RequireUser, RequireFunc or Require finds no session that it
	// accepts. The default is status 401.
	OnMissing func(http.ResponseWriter, *http.Request)

	// OnError responds if RequireUser, RequireFunc or Require cannot load the session.
	// The default logs the error with log/slog, at most every 10 seconds, and responds
	// with status 503.
	OnError func(http.ResponseWriter, *http.Request, error)

	// OnForbidden responds if the function of RequireFunc returns false. The default is
	// status 403.
	OnForbidden func(http.ResponseWriter, *http.Request)

	// Persistent makes browsers keep every cookie for the Lifetime of the Store, even
	// if they are closed.
	//
	// Deprecated: Use [Manager.Remember].
	Persistent bool
}

// withDefaults returns a copy of o, which may be nil, with its zero fields set.
func (o *ManagerOptions) withDefaults() ManagerOptions {
	var opts ManagerOptions
	if o != nil {
		opts = *o
	}
	opts.Path = cmp.Or(opts.Path, "/")
	if opts.Cookie == "" {
		opts.Cookie = "session"
		if opts.isHostOnly() {
			opts.Cookie = "__Host-session"
		}
	}
	if opts.SameSite == 0 {
		opts.SameSite = http.SameSiteLaxMode
		if opts.Partitioned {
			opts.SameSite = http.SameSiteNoneMode
		}
	}
	if opts.OnMissing == nil {
		opts.OnMissing = func(w http.ResponseWriter, _ *http.Request) { respond(w, http.StatusUnauthorized) }
	}
	if opts.OnForbidden == nil {
		opts.OnForbidden = func(w http.ResponseWriter, _ *http.Request) { respond(w, http.StatusForbidden) }
	}
	return opts
}

func respond(w http.ResponseWriter, status int) { http.Error(w, http.StatusText(status), status) }

// isHostOnly reports whether browsers accept a cookie whose name begins with __Host-.
func (o *ManagerOptions) isHostOnly() bool { return !o.Insecure && o.Domain == "" && o.Path == "/" }

// cookie returns what all cookies of a Manager have in common, or an error if browsers would refuse
// them.
func (o *ManagerOptions) cookie() (http.Cookie, error) {
	c := http.Cookie{
		Name: o.Cookie, Domain: o.Domain, Path: o.Path, SameSite: o.SameSite, Partitioned: o.Partitioned,
		Secure: !o.Insecure, HttpOnly: true,
	}
	name := strings.ToLower(o.Cookie) // browsers ignore the case of these prefixes
	switch {
	case strings.HasPrefix(name, "__host-") && !o.isHostOnly():
		return c, fmt.Errorf("ManagerOptions.Cookie is %q: browsers refuse this name with Insecure, Domain or Path", o.Cookie)
	case (strings.HasPrefix(name, "__secure-") || strings.HasPrefix(name, "__http-")) && o.Insecure:
		return c, fmt.Errorf("ManagerOptions.Cookie is %q: browsers refuse this name with Insecure", o.Cookie)
	case o.Partitioned && o.Insecure:
		return c, errors.New("ManagerOptions.Partitioned is set: browsers refuse this with Insecure")
	case o.SameSite == http.SameSiteNoneMode && o.Insecure:
		return c, errors.New("ManagerOptions.SameSite is None: browsers refuse this with Insecure")
	case o.Path[0] != '/':
		return c, fmt.Errorf("ManagerOptions.Path is %q, must begin with /", o.Path)
	}
	if err := c.Valid(); err != nil {
		return c, fmt.Errorf("ManagerOptions: %w", err)
	}
	return c, nil
}

// Cookie returns the cookie that presents sess to this Manager. A handler test logs in by
// adding it to its request. If sess has no Token, the cookie is empty and opens no session.
func (m *Manager[T]) Cookie(sess *Session[T]) *http.Cookie {
	c := m.cookie
	c.Value = sess.Token()
	if c.Value != "" && sess.state.hash[sessionfmt.FieldRemember] != "" {
		c.MaxAge = int(math.Ceil(cookieAge(sess.state.record).Seconds()))
	}
	return &c
}

// cookieAge returns how long browsers are to keep the cookie of a remembered session. Rotate sets the
// cookie again, and must not carry it beyond a RememberLifetime that the application has chosen.
func cookieAge(r record) time.Duration {
	if r.Lifetime >= maxCookieAge {
		return maxCookieAge
	}
	age := max(r.now().Sub(r.Created), 0)
	return max(r.Lifetime-age, time.Second)
}

func (m *Manager[T]) setCookie(w http.ResponseWriter, sess *Session[T]) {
	replaceCookie(w.Header(), m.Cookie(sess))
}

func (m *Manager[T]) clearCookie(w http.ResponseWriter) {
	c := m.cookie
	c.MaxAge = -1
	replaceCookie(w.Header(), &c)
}

// replaceCookie sets a cookie instead of an earlier one of the same name, and keeps caches from
// storing it.
func replaceCookie(h http.Header, c *http.Cookie) {
	const name = "Set-Cookie"
	var others []string
	for _, line := range h[name] {
		if !strings.HasPrefix(line, c.Name+"=") {
			others = append(others, line)
		}
	}
	h[name] = append(others, c.String())
	h.Set("Cache-Control", "no-store")
}
