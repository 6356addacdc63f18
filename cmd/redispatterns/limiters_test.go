package main

import (
	"fmt"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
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

func TestDryRunUnderASharedPrefix(t *testing.T) {
	t.Parallel()
	s, c, o := ownServer(t)
	today := s.MidHour(t).UTC().Truncate(24 * time.Hour)
	opts, day := &ratelimit.Options{Prefix: "myapp:", Timeout: patient}, today.Format(time.DateOnly)
	api := redistest.Must[*ratelimit.Limiter](t)(ratelimit.NewFixedWindow(c, "api", ratelimit.Daily(1, nil), opts))
	plan := redistest.Must[*ratelimit.Limiter](t)(ratelimit.NewRules(c, "plan", []ratelimit.Rule{
		{Name: "hour", Limit: ratelimit.PerHour(1)}, {Name: "month", Limit: ratelimit.Monthly(9, nil)},
	}, opts))
	exhaust(t, plan, "u", 1)
	for i := range 50 {
		exhaust(t, api, fmt.Sprint("user", i), 1)
	}
	kept, lookalike := "myapp:signups:"+day, "myapp:visits:"+day
	require.NoError(t, c.Set(t.Context(), kept, 812, 48*time.Hour).Err())
	require.NoError(t, c.SetArgs(t.Context(), lookalike, 7, redis.SetArgs{ExpireAt: today.AddDate(0, 0, 1)}).Err())

	dry := o.text("limits reset -prefix myapp: -all")
	require.Regexp(t, `(?s)rules "hour", "month".*1 further key.*cannot be told apart.*\nKEY\nmyapp:u\nmyapp:user\d+:`+day+"\n"+lookalike+"\n$", dry)
	require.Len(t, decoded[map[string]any](o, "limits reset -prefix myapp: -all")["sample"], 3)
	o.expect(exitNotFound, "limits reset -prefix myapp: signups -apply")
	require.NotContains(t, dry+o.text("limits reset -prefix myapp: -all -apply"), "another")
	require.Equal(t, []string{kept}, c.Keys(t.Context(), "*").Val())
}

func TestResetOfOneRuleForEverybody(t *testing.T) {
	t.Parallel()
	c, o := restricted(t)
	opts, long := &ratelimit.Options{Timeout: patient, BlockFor: time.Hour}, ratelimit.Limit{Events: 9, Per: 100 * 365 * 24 * time.Hour}
	limiter := func(rules ...ratelimit.Rule) *ratelimit.Limiter {
		return redistest.Must[*ratelimit.Limiter](t)(ratelimit.NewRules(c, "plan", rules, opts))
	}
	burst := func(per time.Duration) ratelimit.Rule {
		return ratelimit.Rule{Name: "burst", Limit: ratelimit.Limit{Events: 2, Per: per}, Algorithm: ratelimit.TokenBucket}
	}
	plan, quota := limiter(burst(time.Hour), ratelimit.Rule{Name: "quota", Limit: long}), limiter(ratelimit.Rule{Name: "quota", Limit: long})
	require.Contains(t, o.expect(exitNotFound, "limits reset plan -all -rule burst").stderr, "no rule has counts there")
	// One key has its rules in a sibling of the hash, and one has the rule in a sibling field.
	redistest.Must[ratelimit.Result](t)(redistest.Must[*ratelimit.Limiter](t)(ratelimit.NewTokenBucket(c, "plan", long, opts)).Allow(t.Context(), "a}b"))
	redistest.Must[ratelimit.Result](t)(limiter(burst(2*time.Hour)).Allow(t.Context(), "{tag}*"))
	keys := []string{"u", "a}b", "{tag}*"}
	for _, key := range keys {
		exhaust(t, plan, key, 2)
	}
	exhaust(t, quota, "spent", 9)

	require.Contains(t, o.expect(exitNotFound, "limits reset plan -all -rule bursts -apply").stderr, `["burst" "quota"]`)
	require.Equal(t, `Would reset the rule "burst" of 3 keys, and 3 blocks, with the prefix "ratelimit:plan:". Nothing was changed: add -apply.

The counts of other rules remain: "quota".
`, o.text("limits reset plan -all -rule burst"))
	require.False(t, peek(t, plan, "u").Allowed)
	require.JSONEq(t, `{"prefix": "ratelimit:plan:", "keys": 3, "blocked": 3, "skipped": 0, "applied": true, "spared": ["quota"]}`,
		o.text("limits reset plan -all -rule burst -apply -json"))
	for _, key := range keys {
		require.Equal(t, 2, peek(t, plan, key).Remaining, key)
		require.Equal(t, 7, peek(t, quota, key).Remaining, key)
	}
	require.Contains(t, o.text("limits show plan spent"), "is blocked")
	o.expect(exitNotFound, "limits reset plan -all -rule burst -apply")
}
