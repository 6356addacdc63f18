package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

func TestLimitsListAndResetAll(t *testing.T) {
	t.Parallel()
	c, o := restricted(t)
	require.NoError(t, c.ACLSetUser(t.Context(), "operator", "~shop:*", "~mine:*").Err())
	limiter := func(name string, opts ratelimit.Options, keys ...string) *ratelimit.Limiter {
		opts.Timeout = patient
		l := redistest.Must[*ratelimit.Limiter](t)(ratelimit.NewTokenBucket(c, name, ratelimit.PerHour(1), &opts))
		for _, key := range keys {
			exhaust(t, l, key, 1)
		}
		return l
	}
	api, api2 := limiter("api", ratelimit.Options{BlockFor: time.Hour}, "a", "b"), limiter("api2", ratelimit.Options{}, "a")
	shop, unnamed := limiter("api", ratelimit.Options{Namespace: "shop:"}, "a"), limiter("x", ratelimit.Options{Prefix: "ratelimit:"}, "a")
	limiter("x", ratelimit.Options{Prefix: "mine:"}, "a")
	require.NoError(t, c.Set(t.Context(), "shop:key:hunter2:ratelimit:daily:a", "5", 0).Err())

	require.Equal(t, `NAME  KEYS  BLOCKED  PREFIX
-     1     0        ratelimit:
api   2     2        -
api2  1     0        -

Hint: other limiters need -namespace "shop:".
`, o.text("limits list"))
	require.JSONEq(t, `{"limiters": [{"name": "api", "prefix": "shop:ratelimit:api:", "keys": 1, "blocked": 0}], "other_namespaces": [""]}`,
		o.text("limits list -namespace shop: -json"))
	require.Contains(t, o.text("limits list -namespace shop"), `try -namespace "shop:"`)
	require.Regexp(t, `\n1 +0 +mine:\n$`, o.text("limits list -prefix mine:"))

	require.Contains(t, o.text("limits reset api -all"), "Would reset 2 keys and 2 blocks")
	require.Contains(t, o.expect(exitFailure, "limits reset -prefix ratelimit:api -all -apply").stderr, "must end in a colon")
	o.expect(exitNotFound, "limits reset -prefix shop: -all -apply")
	require.Contains(t, o.text("limits reset -prefix ratelimit: -all -apply"), "Skipped 5 keys")
	require.True(t, peek(t, unnamed, "a").Allowed)
	require.False(t, peek(t, api, "a").Allowed)

	require.JSONEq(t, `{"prefix": "ratelimit:api:", "keys": 2, "blocked": 2, "skipped": 0, "applied": true}`, o.text("limits reset api -all -apply -json"))
	require.True(t, peek(t, api, "a").Allowed)
	require.False(t, peek(t, api2, "a").Allowed)
	require.False(t, peek(t, shop, "a").Allowed)
	require.Contains(t, o.expect(exitNotFound, "limits reset api -all -apply").stderr, "limits list")
}

func TestLimitsOfAnAddress(t *testing.T) {
	t.Parallel()
	c, o := restricted(t)
	l := redistest.Must[*ratelimit.Limiter](t)(ratelimit.NewSlidingWindow(c, "api", ratelimit.PerHour(1), &ratelimit.Options{Timeout: patient}))
	other := redistest.Must[*ratelimit.Limiter](t)(ratelimit.NewTokenBucket(c, "search", ratelimit.PerHour(1), &ratelimit.Options{Timeout: patient}))
	o.expect(exitFailure, "limits show api") // Only an address may stand alone.
	for address, key := range map[string]string{
		"2001:db8:1:2::abcd": "2001:db8:1:2::/64", "[2001:db8:1:3::1]:443": "2001:db8:1:3::/64",
		"::ffff:192.0.2.1": "192.0.2.1", "192.0.2.2:5050": "192.0.2.2", "64:ff9b::192.0.2.3": "192.0.2.3",
	} {
		exhaust(t, l, key, 1)
		for _, line := range []string{"limits show api", "limits reset -apply api"} {
			require.Contains(t, o.expect(exitNotFound, line, address).stderr, "counts this address as "+key+";")
		}
		exhaust(t, other, key, 1)
		found := o.text("limits show", address)
		for _, name := range []string{"api", "search"} {
			require.Contains(t, found, `The limiter "`+name+`" has the key "`+key+`"`)
			o.text("limits reset -apply", name, key)
		}
		o.expect(exitNotFound, "limits show", address)
	}
}

func TestResetOfOneRuleNamesTheOthers(t *testing.T) {
	t.Parallel()
	c, o := restricted(t)
	plan, err := ratelimit.NewRules(c, "plan", []ratelimit.Rule{
		{Name: "hour", Limit: ratelimit.PerHour(1)}, {Name: "long", Limit: ratelimit.Limit{Events: 9, Per: 1000 * time.Hour}},
	}, &ratelimit.Options{Timeout: patient})
	require.NoError(t, err)
	exhaust(t, plan, "u", 1)
	require.Contains(t, o.expect(exitNotFound, "limits reset plan u -rule hourly -apply").stderr, `["hour" "long"]`)
	require.Contains(t, o.text("limits reset plan u -rule hour -apply"), `The count of the rule "long" remains: omit -rule`)
}
