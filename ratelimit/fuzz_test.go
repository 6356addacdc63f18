package ratelimit_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

func FuzzClientIP(f *testing.F) {
	f.Add("10.0.0.1:80", "203.0.113.7, 10.0.0.2")
	f.Add("[::1%x]:1", ",,::,")
	for _, text := range redistest.Hostile() {
		f.Add(text, "203.0.113.7")
		f.Add("10.0.0.1:80", text)
		f.Add("10.0.0.1:80", "203.0.113.7, "+text+", 10.0.0.2")
	}
	key := ratelimit.ClientIP(netip.MustParsePrefix("10.0.0.0/8"), netip.MustParsePrefix("::/0"))
	f.Fuzz(func(t *testing.T, remote, forwarded string) {
		r := httptest.NewRequest(http.MethodGet, "/", nil)
		r.RemoteAddr, r.Header["X-Forwarded-For"] = remote, []string{forwarded}
		got, err := key(r)
		if err != nil {
			redistest.OneLine(t, err)
			return
		}
		if prefix, err := netip.ParsePrefix(got); err == nil {
			require.Equal(t, 64, prefix.Bits())
			return
		}
		addr, err := netip.ParseAddr(got)
		require.NoError(t, err, "the key is an address")
		require.True(t, addr.Is4())
	})
}

// A name, of a limiter or a rule, is refused, or it limits: one event is allowed, the second is
// not, and all keys have a TTL.
func FuzzNameAndKey(f *testing.F) {
	for _, text := range redistest.Hostile() {
		f.Add(text[:min(len(text), 500)], "user42")
		f.Add("api", text)
	}
	c := client(f, redistest.Mini(f))
	f.Fuzz(func(t *testing.T, name, key string) {
		limits := func(kind string, l *ratelimit.Limiter) {
			r, err := l.Allow(ctx, key)
			if err != nil {
				redistest.OneLine(t, err)
				require.Empty(t, key)
				return
			}
			require.True(t, r.Allowed, kind)
			require.False(t, take(t, l, key, 1).Allowed, kind)
			keys := c.Keys(ctx, "*").Val()
			require.Len(t, keys, 1)
			require.Positive(t, c.PTTL(ctx, keys[0]).Val())
			require.True(t, strings.HasPrefix(keys[0], "ratelimit:"))
			require.NoError(t, l.Reset(ctx, key))
			require.Empty(t, c.Keys(ctx, "*").Val())
		}
		l, err := ratelimit.NewRules(c, "x", []ratelimit.Rule{{Name: name, Limit: perDay(1)}}, &ratelimit.Options{Timeout: time.Minute})
		if err != nil {
			redistest.OneLine(t, err)
			require.Empty(t, name)
		} else {
			limits("rule", l)
		}
		for kind, build := range algorithms {
			l, err := build(c, name, perDay(1), nil)
			if err != nil {
				redistest.OneLine(t, err)
				require.True(t, name == "" || strings.Contains(name, ":"))
				return
			}
			limits(kind, l)
		}
	})
}

// Whatever another program has written where a limiter counts, the decision makes sense, or there is
// an error and the value remains.
func FuzzStored(f *testing.F) {
	for _, text := range append(redistest.Hostile(), "3", "70", "-5", "3.7", " 3", "3 ", "1e1", "inf", "-nan", "0x1p2000",
		"1764432000000000 5 5", "1764432000000000 5 5 1764432000000000", "1764432000000000 -5 1e300",
		"99999999999999999999 1", "99999999999999999999 1 5", "9764432000000000 5 5 1") {
		f.Add(text)
	}
	c, prefix := client(f, redistest.Real(f)), redistest.ID()
	limiters := map[string]*ratelimit.Limiter{}
	for kind, build := range algorithms {
		limit := perDay(5)
		if kind == "fixed window" {
			limit = perCentury(5)
		}
		limiters[kind] = must(f)(build(c, "x", limit, &ratelimit.Options{Prefix: prefix}))
	}
	f.Fuzz(func(t *testing.T, text string) {
		for kind, l := range limiters {
			key := prefix + "u"
			put := func() error { return c.Set(ctx, key, text, time.Hour).Err() }
			switch kind {
			case "fixed window":
				key += ":1970-01-01/876000h0m0s"
			case "sliding window":
				put = func() error { return c.ZAdd(ctx, key, redis.Z{Score: 1e15, Member: text}).Err() }
			case "rules", "rule of bucket":
				put = func() error { return c.HSet(ctx, key, "a", text, "b", text).Err() }
			}
			require.NoError(t, c.Del(ctx, key).Err()) // another input may have failed
			require.NoError(t, put())
			before, failed := c.Dump(ctx, key).Val(), false
			for _, ask := range []func(context.Context, string) (ratelimit.Result, error){l.Peek, l.Allow, l.Peek} {
				r, err := ask(ctx, "u")
				if err != nil {
					failed = true
					redistest.OneLine(t, err)
					require.Equal(t, before, c.Dump(ctx, key).Val(), "%s of %q", kind, text)
					continue
				}
				consistent(t, r)
				require.False(t, failed && r.Allowed, "%s of %q", kind, text)
				if kind == "token bucket" && !strings.Contains(strings.TrimSpace(text), " ") {
					require.LessOrEqual(t, r.ResetAfter, 24*time.Hour, "a bucket is never more than empty: %q", text)
				}
			}
		}
		require.NoError(t, c.Del(ctx, prefix+"u").Err())
	})
}

// The header fields are Structured Fields whatever the limiter is called.
func FuzzHeaders(f *testing.F) {
	for _, text := range redistest.Hostile() {
		text = text[:min(len(text), 500)]
		f.Add(text, "rule", 5, int64(time.Second))
		f.Add("a", text, 1<<50, int64(time.Millisecond))
	}
	str := `"(?:[ !#-\[\]-~]|\\["\\])*"`
	policy := regexp.MustCompile(`^` + str + `;q=\d{1,15}(;w=\d{1,15})?(, ` + str + `;q=\d{1,15}(;w=\d{1,15})?)*$`)
	limit := regexp.MustCompile(`^` + str + `;r=\d{1,15}(;t=\d{1,15})?;a=\d{1,15}(;w=\d{1,15})?(, ` + str + `;r=\d{1,15}(;t=\d{1,15})?;a=\d{1,15}(;w=\d{1,15})?)*$`)
	c := client(f, redistest.Mini(f))
	f.Fuzz(func(t *testing.T, name, rule string, events int, per int64) {
		l, err := ratelimit.NewRules(c, name, []ratelimit.Rule{
			{Name: rule, Limit: ratelimit.Limit{Events: events, Per: time.Duration(per)}}, {Name: "other", Limit: perDay(2)},
		}, nil)
		if err != nil {
			redistest.OneLine(t, err)
			return
		}
		h := l.Middleware(user, &ratelimit.MiddlewareOptions{LegacyHeaders: true})(hello)
		for range 3 {
			for field, values := range fields(get(h, "u")) {
				require.Len(t, values, 1)
				switch field {
				case "RateLimit-Policy":
					require.Regexp(t, policy, values[0])
				case "RateLimit":
					require.Regexp(t, limit, values[0])
				default:
					require.Regexp(t, `^\d+$`, values[0], field)
				}
			}
		}
		require.NoError(t, c.FlushDB(ctx).Err())
	})
}
