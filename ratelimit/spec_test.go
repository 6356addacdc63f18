package ratelimit_test

import (
	"encoding/json"
	"flag"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/ratelimit"
)

func TestSpecInJSON(t *testing.T) {
	t.Parallel()
	before := ratelimit.Monthly(1, nil)
	for data, want := range map[string]ratelimit.Limit{
		`"5\/s"`: ratelimit.PerSecond(5), `{"Events":5,"Per":1000000000,"Burst":0}`: ratelimit.PerSecond(5), `null`: before,
	} {
		spec := ratelimit.Spec{Limit: before}
		require.NoError(t, json.Unmarshal([]byte(data), &spec))
		require.Equal(t, want, spec.Limit)
	}
	for data, cause := range map[string]string{
		`["10/s", "100/min"]`: "list of limits", `100`: "must be a string", `""`: "empty", `"1,5/s"`: "ambiguous", `{"Rate":5,"Per":1000000000}`: "unknown field",
		`{"Events":5,"Per":60}`: "Limit.Per", `{"Events":5,"Per":1000000000,"Schedule":"year UTC"}`: "Limit.Schedule",
	} {
		spec := ratelimit.Spec{Limit: before}
		require.ErrorContains(t, json.Unmarshal([]byte(data), &spec), cause)
		require.Equal(t, before, spec.Limit)
	}
	for _, invalid := range []ratelimit.Limit{ratelimit.PerHour(-1), {Events: 5}, perDay(5).StartingAt(time.Now())} {
		require.ErrorContains(t, second(json.Marshal(ratelimit.Spec{Limit: invalid})), "marshal limit")
	}
}

func TestSpecAsAFlag(t *testing.T) {
	t.Parallel()
	var usage strings.Builder
	flags := flag.NewFlagSet("api", flag.ContinueOnError)
	flags.SetOutput(&usage)
	var a, b ratelimit.Spec
	flags.Var(&a, "a", "first")
	flags.TextVar(&b, "b", ratelimit.Spec{Limit: ratelimit.PerMinute(100)}, "second")
	flags.PrintDefaults()
	require.Contains(t, usage.String(), "first\n")
	require.Contains(t, usage.String(), "second (default 100/min)\n")
	require.NoError(t, flags.Parse([]string{"-a=unlimited", "-b=5/s"}))
	require.ErrorContains(t, flags.Parse([]string{"-a=1.000/s"}), "ambiguous")
	require.Equal(t, ratelimit.Unlimited, a.Limit)
	require.Equal(t, ratelimit.PerSecond(5), b.Limit)
}
