package ratelimit_test

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

func user(r *http.Request) (string, error) {
	if u := r.Header.Get("User"); u != "" {
		return u, nil
	}
	return "", errors.New("the session cannot be loaded")
}

var hello = http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "hello") })

func get(h http.Handler, user string) *http.Response {
	r := httptest.NewRequest(http.MethodGet, "/", nil)
	if user != "" {
		r.Header.Set("User", user)
	}
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w.Result()
}

// fields returns the header fields about limits.
func fields(r *http.Response) map[string][]string {
	found := map[string][]string{}
	for _, name := range []string{"RateLimit-Policy", "RateLimit", "X-RateLimit-Limit", "X-RateLimit-Remaining", "X-RateLimit-Reset", "Retry-After"} {
		if values := r.Header.Values(name); values != nil {
			found[name] = values
		}
	}
	return found
}

func TestMiddleware(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		l := must(t)(algorithms["fixed window"](client(t, s), `a"b`, ratelimit.PerMinute(2), nil))
		h := l.Middleware(user, &ratelimit.MiddlewareOptions{LegacyHeaders: true})(hello)
		time.Sleep(time.Until(time.Now().Truncate(time.Minute).Add(90 * time.Second))) // half past
		for i, want := range []string{`"a\"b";r=1;t=30;a=1;w=30`, `"a\"b";r=0;t=30;a=0;w=30`} {
			r := get(h, "u")
			require.Equal(t, 200, r.StatusCode)
			require.Equal(t, "hello", redistest.Body(t, r))
			require.Equal(t, map[string][]string{
				"RateLimit-Policy": {`"a\"b";q=2;w=60`}, "RateLimit": {want},
				"X-RateLimit-Limit": {"2"}, "X-RateLimit-Remaining": {[]string{"1", "0"}[i]}, "X-RateLimit-Reset": {"30"},
			}, fields(r))
		}
		r := get(h, "u")
		require.Equal(t, 429, r.StatusCode)
		require.Equal(t, "30", r.Header.Get("Retry-After"))
		require.Equal(t, `"a\"b";r=0;t=30;a=0;w=30`, r.Header.Get("RateLimit"))
		require.Equal(t, "application/problem+json", r.Header.Get("Content-Type"))
		require.JSONEq(t, `{"type":"https://iana.org/assignments/http-problem-types#quota-exceeded","title":"Request quota exceeded","status":429,"violated-policies":["a\"b"]}`, redistest.Body(t, r))
		require.Equal(t, 200, get(h, "v").StatusCode)

		r = get(h, "")
		require.Equal(t, 503, r.StatusCode, "an error of the KeyFunc")
		require.Empty(t, fields(r))
		time.Sleep(29*time.Second + 100*time.Millisecond) // 900 ms are left
		require.Equal(t, "1", get(h, "u").Header.Get("Retry-After"), "rounded up")
		time.Sleep(time.Second)
		require.Equal(t, 200, get(h, "u").StatusCode)
	})
}

func TestMiddlewareOfSeveralRulesAndLimiters(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		c := client(t, s)
		many := must(t)(ratelimit.NewRules(c, "api", []ratelimit.Rule{
			{Name: "burst", Limit: ratelimit.Limit{Events: 10, Per: time.Minute, Burst: 3}, Algorithm: ratelimit.TokenBucket},
			{Name: "day", Limit: ratelimit.Daily(1000, nil)},
			{Name: "tick", Limit: ratelimit.Limit{Events: 50, Per: 100 * time.Millisecond}},
			{Name: "free", Limit: ratelimit.Unlimited},
		}, nil))
		other := must(t)(algorithms["sliding window"](c, "other", ratelimit.PerMinute(100), nil))
		legacy := &ratelimit.MiddlewareOptions{LegacyHeaders: true}
		var seen, outer ratelimit.Result
		h := other.Middleware(user, legacy)(many.Middleware(user, legacy)(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
			var ok, also bool
			seen, ok = many.ResultFrom(r.Context())
			outer, also = other.ResultFrom(r.Context())
			require.True(t, ok && also)
		})))
		time.Sleep(time.Until(time.Now().Truncate(24 * time.Hour).Add(34 * time.Hour)))
		r := get(h, "u")
		require.Equal(t, map[string][]string{
			"RateLimit-Policy":  {`"other";q=100;w=60`, `"api/burst";q=3;w=18, "api/day";q=1000;w=86400, "api/tick";q=50`},
			"RateLimit":         {`"other";r=99;t=60;a=99;w=60`, `"api/burst";r=2;t=6;a=2;w=6, "api/day";r=999;t=50400;a=999;w=50400, "api/tick";r=49;t=1;a=49`},
			"X-RateLimit-Limit": {"3"}, "X-RateLimit-Remaining": {"2"}, "X-RateLimit-Reset": {"6"}, // all three of the tightest
		}, fields(r))
		require.Equal(t, 2, seen.Remaining)
		require.Equal(t, 99, outer.Remaining)
		require.NoError(t, seen.Refund(ctx))
		get(h, "u")
		get(h, "u")
		get(h, "u")
		r = get(h, "u")
		require.Equal(t, 429, r.StatusCode)
		require.Equal(t, `"api/burst";r=0;t=6;a=0;w=6, "api/day";r=997;a=997, "api/tick";r=47;t=1;a=47`, r.Header.Values("RateLimit")[1])
		require.Equal(t, []string{"6"}, r.Header.Values("Retry-After"))
		require.Equal(t, []string{"18"}, r.Header.Values("X-RateLimit-Reset"))
		require.Contains(t, redistest.Body(t, r), `"violated-policies":["api/burst"]`)
		_, ok := many.ResultFrom(ctx)
		require.False(t, ok)
	})
}

func TestMiddlewareOptions(t *testing.T) {
	t.Parallel()
	c := client(t, redistest.Mini(t))
	var p plan
	l := must(t)(algorithms["token bucket"](c, "x", perDay(10), p.options()))
	cost := 4
	var seen error
	h := l.Middleware(user, &ratelimit.MiddlewareOptions{
		Cost:      func(*http.Request) int { return cost },
		Skip:      func(r *http.Request) bool { return r.Header.Get("User") == "admin" },
		OnLimited: func(w http.ResponseWriter, _ *http.Request, r ratelimit.Result) { w.WriteHeader(420) },
		OnError: func(w http.ResponseWriter, _ *http.Request, err error) {
			seen = err
			w.WriteHeader(500)
		},
	})(hello)
	require.Equal(t, 200, get(h, "u").StatusCode)
	require.Equal(t, 200, get(h, "u").StatusCode)
	require.Equal(t, 420, get(h, "u").StatusCode)
	for range 20 {
		r := get(h, "admin")
		require.Equal(t, 200, r.StatusCode)
		require.Empty(t, fields(r))
	}
	cost = 0
	require.Equal(t, 200, get(h, "u").StatusCode, "free")
	cost = -1
	require.Equal(t, 500, get(h, "u").StatusCode)
	require.ErrorContains(t, seen, "the cost is -1")
	require.Equal(t, 500, get(h, "").StatusCode)
	require.ErrorContains(t, seen, "the session cannot be loaded")

	plain := l.Middleware(user, &ratelimit.MiddlewareOptions{Cost: func(*http.Request) int { return 11 }})(hello)
	r := get(plain, "u")
	require.Equal(t, 429, r.StatusCode, "it is never allowed")
	require.Equal(t, map[string][]string{"RateLimit-Policy": {`"x";q=10;w=86400`}, "RateLimit": {`"x";a=2`}}, fields(r))
	p.set(ratelimit.Unlimited)
	r = get(plain, "u")
	require.Equal(t, 200, r.StatusCode)
	require.Empty(t, fields(r))
	p.set(ratelimit.PerMinute(0))
	r = get(plain, "u")
	require.Equal(t, 429, r.StatusCode)
	require.Equal(t, map[string][]string{"RateLimit-Policy": {`"x";q=0;w=60`}, "RateLimit": {`"x";a=0`}}, fields(r))
	for _, broken := range []http.Handler{(*ratelimit.Limiter)(nil).Middleware(user, nil)(hello), l.Middleware(nil, nil)(hello)} {
		require.Equal(t, 503, get(broken, "u").StatusCode)
	}
}

// A logger outside the middleware reads the pattern that a ServeMux inside it sets. The server deletes
// the files of a form if it finds the form in its own request.
func TestRequestOutsideMiddleware(t *testing.T) {
	t.Parallel()
	l := must(t)(algorithms["token bucket"](client(t, redistest.Mini(t)), "x", perDay(10), nil))
	mux := http.NewServeMux()
	mux.HandleFunc("POST /files/{name}", func(_ http.ResponseWriter, r *http.Request) {
		require.NoError(t, r.ParseMultipartForm(0))
	})
	r := httptest.NewRequest(http.MethodPost, "/files/a", strings.NewReader("--x--\r\n"))
	r.Header.Set("Content-Type", "multipart/form-data; boundary=x")
	l.Middleware(ratelimit.ClientIP(), nil)(mux).ServeHTTP(httptest.NewRecorder(), r)
	require.Equal(t, "POST /files/{name}", r.Pattern)
	require.NotNil(t, r.MultipartForm)
}

// A failure of Redis is not the client's fault.
func TestMiddlewareWithoutRedis(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	for policy, want := range map[ratelimit.FailurePolicy][]int{
		ratelimit.FailWithError: {503, 503, 503}, ratelimit.FailClosed: {503, 503, 503},
		ratelimit.FailOpen: {200, 200, 200}, ratelimit.FailLocal: {200, 200, 429},
	} {
		var seen error
		l := must(t)(algorithms["sliding counter"](client(t, s), "x", perDay(2), &ratelimit.Options{
			OnFailure: policy, Observe: func(_ context.Context, e ratelimit.Event) { seen = e.Err },
		}))
		h := l.Middleware(user, nil)(hello)
		s.Mini.SetError("OOM no memory")
		for _, status := range want {
			r := get(h, "u")
			require.Equal(t, status, r.StatusCode, "%v", policy)
			require.Empty(t, r.Header.Get("RateLimit"))
			require.Equal(t, status == 429, r.Header.Get("Retry-After") != "")
			require.ErrorContains(t, seen, "OOM")
		}
		var cause error
		get(l.Middleware(user, &ratelimit.MiddlewareOptions{
			OnError: func(_ http.ResponseWriter, _ *http.Request, err error) { cause = err },
		})(hello), "u")
		if want[0] == 503 {
			require.ErrorContains(t, cause, "OOM")
		}
		s.Mini.SetError("")
	}
}

func TestClientIP(t *testing.T) {
	t.Parallel()
	proxies := []netip.Prefix{netip.MustParsePrefix("10.0.0.0/8"), netip.MustParsePrefix("2001:db8:1::/48"), netip.MustParsePrefix("::ffff:192.168.0.0/112")}
	for _, test := range []struct {
		name, remote string
		forwarded    []string
		want         string
	}{
		{"the client", "203.0.113.7:1234", nil, "203.0.113.7"},
		{"a client that is not a proxy can claim anything", "203.0.113.7:1234", []string{"1.1.1.1"}, "203.0.113.7"},
		{"behind a proxy", "10.0.0.1:80", []string{"203.0.113.7"}, "203.0.113.7"},
		{"the leftmost can be forged", "10.0.0.1:80", []string{"6.6.6.6, 203.0.113.7, 10.0.0.2"}, "203.0.113.7"},
		{"all lines, in order", "10.0.0.1:80", []string{"6.6.6.6", "203.0.113.7", "10.0.0.2, 10.0.0.3"}, "203.0.113.7"},
		{"an unreadable hop ends it", "10.0.0.1:80", []string{"203.0.113.7, what, 10.0.0.2"}, "10.0.0.2"},
		{"an empty one too", "10.0.0.1:80", []string{""}, "10.0.0.1"},
		{"only proxies", "10.0.0.1:80", []string{"10.0.0.9, 10.0.0.2"}, "10.0.0.9"},
		{"no header", "10.0.0.1:80", nil, "10.0.0.1"},
		{"with ports", "10.0.0.1:80", []string{"203.0.113.7:99"}, "203.0.113.7"},
		{"v6 by /64", "[2001:db8:2:3:4:5:6:7]:80", nil, "2001:db8:2:3::/64"},
		{"v6 behind v6", "[2001:db8:1::1]:80", []string{"[2001:db8:2:3::9]:80"}, "2001:db8:2:3::/64"},
		{"v6 in brackets", "10.0.0.1:80", []string{"[2001:db8:2:3::9]"}, "2001:db8:2:3::/64"},
		{"mapped", "[::ffff:203.0.113.7]:80", nil, "203.0.113.7"},
		{"mapped proxy", "[::ffff:10.0.0.1]:80", []string{"::ffff:203.0.113.7"}, "203.0.113.7"},
		{"trusted by a mapped prefix", "192.168.3.4:80", []string{"203.0.113.7"}, "203.0.113.7"},
		{"zone", "[fe80::1%eth0]:80", nil, "fe80::/64"},
		{"no port", "203.0.113.7", nil, "203.0.113.7"},
		{"v6, no port", "2001:db8:2:3:4:5:6:7", nil, "2001:db8:2:3::/64"},
		{"nothing", "", nil, ""},
		{"a socket", "@", nil, "127.0.0.1"},
	} {
		r := httptest.NewRequest(http.MethodGet, "/", nil)
		r.RemoteAddr = test.remote
		r.Header["X-Forwarded-For"] = test.forwarded
		key, err := ratelimit.ClientIP(proxies...)(r)
		require.Equal(t, test.want, key, test.name)
		require.Equal(t, test.want == "", err != nil, test.name)
	}
}

// A client can send a header of a megabyte. What it claims there is not read.
func TestClientIPWithAHugeHeader(t *testing.T) {
	r := httptest.NewRequest(http.MethodGet, "/", nil)
	r.Header.Set("X-Forwarded-For", strings.Repeat(",", 1<<20))
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := ratelimit.ClientIP()(r)
	runtime.ReadMemStats(&after)
	require.NoError(t, err)
	require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(1<<20))
}

func TestDryRun(t *testing.T) {
	log := redistest.CaptureLog(t)
	for i, policy := range []ratelimit.FailurePolicy{ratelimit.FailWithError, ratelimit.FailClosed, ratelimit.FailLocal} {
		s := redistest.Mini(t)
		var events []ratelimit.Event
		l := must(t)(algorithms["sliding window"](client(t, s), "x", perDay(1), &ratelimit.Options{
			OnFailure: policy, Observe: func(_ context.Context, e ratelimit.Event) { events = append(events, e) },
		}))
		var wouldDeny bool
		h := l.Middleware(user, &ratelimit.MiddlewareOptions{
			DryRun: true, LegacyHeaders: true,
			OnLimited: func(http.ResponseWriter, *http.Request, ratelimit.Result) { t.Error("OnLimited was called") },
			OnError:   func(http.ResponseWriter, *http.Request, error) { t.Error("OnError was called") },
		})(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			result, ok := l.ResultFrom(r.Context())
			wouldDeny = ok && !result.Allowed
			hello(w, r)
		}))
		pass := func(name string) ratelimit.Event {
			events = nil
			r := get(h, name)
			require.Equal(t, "hello", redistest.Body(t, r))
			require.Empty(t, fields(r))
			require.Len(t, events, 1)
			return events[0]
		}
		require.True(t, pass("u").Result.Allowed)
		require.False(t, wouldDeny)
		require.Positive(t, pass("u").Result.RetryAfter)
		require.True(t, wouldDeny)
		require.ErrorContains(t, pass("").Err, "the session cannot be loaded")
		s.Mini.SetError("OOM no memory")
		for range 2 {
			require.ErrorContains(t, pass("u").Err, "OOM")
		}
		require.Len(t, log.Lines(), 2*i+1, "each dry run logs once, and so does each policy that decides")
	}
}

func TestObserveSeesKeyFuncFailures(t *testing.T) {
	t.Parallel()
	var events []ratelimit.Event
	l := must(t)(algorithms["token bucket"](client(t, redistest.Mini(t)), "x", perDay(1), &ratelimit.Options{
		OnFailure: ratelimit.FailOpen, Observe: func(_ context.Context, e ratelimit.Event) { events = append(events, e) },
	}))
	for cause, key := range map[string]ratelimit.KeyFunc{
		"cannot be loaded": user, "no KeyFunc": nil, "empty": func(*http.Request) (string, error) { return "", nil },
	} {
		events = nil
		require.Equal(t, 503, get(l.Middleware(key, nil)(hello), "").StatusCode)
		require.Len(t, events, 1)
		require.Equal(t, "x", events[0].Name)
		require.ErrorContains(t, events[0].Err, cause)
	}
}

func TestMiddlewareLogsTheCauseOf503(t *testing.T) {
	log := redistest.CaptureLog(t)
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		l := must(t)(algorithms["token bucket"](client(t, s), "api", perDay(1), nil))
		h := l.Middleware(user, nil)(hello)
		gone, cancel := context.WithCancel(ctx)
		cancel()
		r := httptest.NewRequestWithContext(gone, http.MethodGet, "/", nil)
		r.Header.Set("User", "u")
		h.ServeHTTP(httptest.NewRecorder(), r)
		get(l.Middleware(user, &ratelimit.MiddlewareOptions{OnError: func(http.ResponseWriter, *http.Request, error) {}})(hello), "")
		require.Empty(t, log.Lines(), "neither a client that has gone nor an error that OnError has seen")

		s.Mini.SetError("WRONGPASS invalid username-password pair")
		for range 20 {
			require.NotContains(t, redistest.Body(t, get(h, "secret-key")), "WRONGPASS")
		}
		require.Len(t, log.Lines(), 1)
		require.Regexp(t, `level=ERROR .*limiter=api .*WRONGPASS`, log.Lines()[0])
		require.NotContains(t, log.Lines()[0], "secret-key")
		get(l.WithLimit(perDay(2)).Middleware(user, nil)(hello), "u")
		require.Len(t, log.Lines(), 1, "views share the throttle")
		redistest.Sleep(time.Minute)
		get(h, "")
		require.Regexp(t, `the session cannot be loaded.* suppressed=20`, log.Lines()[1])
	})
}

func TestMiddlewareOfAView(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"fixed window", "sliding window", "sliding counter", "token bucket"} {
		redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
			l := must(t)(algorithms[name](client(t, s), "x", perDay(10), nil))
			unrelated := must(t)(algorithms[name](client(t, s), "y", perDay(10), nil))
			view := l.WithLimit(perDay(2))
			var limits [3]int
			h := view.Middleware(user, nil)(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				for i, asked := range []*ratelimit.Limiter{view, l, unrelated} {
					result, _ := asked.ResultFrom(r.Context())
					limits[i] = result.Limit
				}
			}))
			for _, status := range []int{200, 200, 429} {
				r := get(h, "u")
				require.Equal(t, status, r.StatusCode, name)
				require.Equal(t, `"x";q=2;w=86400`, r.Header.Get("RateLimit-Policy"), name)
			}
			require.Equal(t, [3]int{2, 2, 0}, limits, name)
			require.Equal(t, 8, peek(t, l, "u").Remaining, name)
			get(l.Middleware(user, nil)(h), "v")
			require.Equal(t, [3]int{2, 10, 0}, limits, "%s: each finds its own result first", name)
			require.Equal(t, 503, get(l.WithLimit(perDay(-1)).Middleware(user, nil)(hello), "u").StatusCode, name)
		})
	}
}
