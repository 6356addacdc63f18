package main

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/cmd/redispatterns/internal/inspect"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

func TestLimitsOfEachAlgorithm(t *testing.T) {
	t.Parallel()
	s, c, o := ownServer(t)
	addOperator(t, c)
	require.NoError(t, c.ACLSetUser(t.Context(), "operator", "~shop:ratelimit:*", "~mine:*").Err())
	o.url = operatorLogin + o.url
	for algorithm, construct := range map[string]func(redispatterns.Client, string, ratelimit.Limit, *ratelimit.Options) (*ratelimit.Limiter, error){
		"fixed window": ratelimit.NewFixedWindow, "sliding window": ratelimit.NewSlidingWindow, "anchored window": ratelimit.NewAnchoredWindow,
		"sliding counter": ratelimit.NewSlidingCounter, "token bucket": ratelimit.NewTokenBucket,
	} {
		for target, opts := range map[string]ratelimit.Options{
			"api user42": {}, "api user42 -namespace shop:": {Namespace: "shop:"}, "-prefix mine: user42": {Prefix: "mine:"},
		} {
			s.MidHour(t) // On a busy machine, all rounds together outlast its margin.
			opts.Timeout, opts.BlockFor = patient, time.Hour
			l := redistest.Must[*ratelimit.Limiter](t)(construct(c, "api", ratelimit.PerHour(3), &opts))
			exhaust(t, l, "user42", 3)
			require.Regexp(t, `^ALGORITHM +EXPIRES +STATE\n`+algorithm+` +in \S+ +.*3 .*\n\n"user42" is blocked for another`, o.text("limits show "+target))
			removed := decoded[inspect.Limit](o, "limits reset -apply "+target)
			require.Len(t, removed.States, 1)
			require.NotZero(t, removed.BlockedUntil)
			require.Equal(t, 3, peek(t, l, "user42").Remaining, algorithm)
			o.expect(exitNotFound, "limits show "+target)
		}
	}
}

func TestLimitsShowSiblings(t *testing.T) {
	t.Parallel()
	c, o := restricted(t)
	for _, per := range []time.Duration{time.Hour, 2 * time.Hour} {
		l, err := ratelimit.NewTokenBucket(c, "api", ratelimit.Limit{Events: 1, Per: per}, &ratelimit.Options{Timeout: patient})
		require.NoError(t, err)
		exhaust(t, l, "user42", 1)
	}
	require.Regexp(t, `\ntoken bucket  .* 1/1h;.*\ntoken bucket \(sibling\)  .* 1/2h;`, o.text("limits show api user42"))
	o.expect(exitNotFound, "limits reset api user42 -rule typo -apply")
	require.Contains(t, o.text("limits reset api user42 -apply"), `Removed 2 counts of "user42".`)
}
