package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
)

func TestWrongUsageSendsNothing(t *testing.T) {
	s := redistest.Mini(t)
	t.Setenv("REDIS_URL", s.Mini.Addr())
	for line, want := range map[string]string{
		"sessions":                                  "must be followed by one of: list, end",
		"sessions kill 42":                          "must be followed by one of: list, end",
		"sessions end -apply":                       "expected exactly USER",
		"sessions end '' -apply":                    "USER must not be empty",
		"sessions end -all 42 -apply":               "a flag stands in for USER",
		"sessions end -all '' -apply":               "a flag stands in for USER",
		"sessions end -all -prefix '' -apply":       "-prefix must not be empty",
		"sessions end -all -apply -prefix":          "flag needs an argument",
		"sessions end -all -apply -url ''":          "-url must not be empty",
		"sessions list 42 -apply":                   "not defined: -apply",
		"sessions list 42 43":                       "expected exactly USER",
		"limits reset api '' -apply":                "KEY must not be empty",
		"limits reset '' user42 -apply":             "NAME must not be empty",
		"limits reset api user42 -rule '' -apply":   "-rule must not be empty",
		"limits reset api user42 -rule a -rule b":   "given twice",
		"limits reset -prefix= user42 -apply":       "-prefix must not be empty",
		"limits show api user42 -namespace=":        "-namespace must not be empty",
		"limits show api user42 -prefix p:":         "expected exactly KEY, because a flag stands in for NAME",
		"limits show -prefix p: -namespace n: user": "excludes -namespace",
		"limits reset -all -apply":                  "expected exactly NAME",
		"limits reset '' -all -apply":               "NAME must not be empty",
		"limits reset api user42 -all -apply":       "a flag stands in for KEY",
		"limits reset api -all -prefix p: -apply":   "expected no arguments",
		"limits reset api -all -rule '' -apply":     "-rule must not be empty",
		"locks forget report -apply":                "expected exactly NAME and ID",
		"locks forget report '' -apply":             "ID must not be empty",
		"limits list -prefix p: -namespace n:":      "excludes -namespace",
		"locks list -prefix ''":                     "-prefix must not be empty",
		"locks list job":                            "expected no arguments",
		"locks release -prefix '' '' -apply":        "NAME must not be empty",
		"boards list -prefix ''":                    "-prefix must not be empty",
		"boards top game -n 0":                      "-n must be at least 1",
		"boards top game -n many":                   "invalid value for flag -n",
		"boards top game -window ''":                "-window must not be empty",
		"boards remove game '' -apply":              "MEMBER must not be empty",
		"boards show game":                          "expected exactly NAME and MEMBER",
		"boards show game ann -ties ''":             "-ties must be byname, competition or dense; omit it for EarliestFirst, which the board records",
		"boards top game -ties earliestfirst":       "-ties must be byname, competition or dense; omit it for EarliestFirst, which the board records",
		"boards remove game -apply":                 "expected exactly NAME and MEMBER",
		"usage -prefix ''":                          "-prefix must not be empty",
	} {
		got := call(t.Context(), words(line)...)
		require.Equal(t, exitFailure, got.code, line)
		require.Contains(t, got.stderr, want, line)
		require.Empty(t, got.stdout, line)
	}
	require.Zero(t, s.Mini.TotalConnectionCount())

	require.Zero(t, call(t.Context(), "locks", "list").code, "REDIS_URL names the server")
	t.Setenv("REDIS_URL", "")
	require.Contains(t, call(t.Context(), "locks", "list").stderr, "-url or REDIS_URL")
}

func TestFlagsStandAnywhere(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	_, err := s.Mini.ZAdd("p:game", 1, "-7")
	require.NoError(t, err)
	o := operator{t, s.Mini.Addr()}
	want := o.text("boards top game -n 1 -prefix p: -json")
	require.Contains(t, want, `"member": "-7"`)
	for _, line := range []string{"boards top --json --n=1 --prefix p: game", "-prefix p: boards -json top -n 1 -- game"} {
		require.Equal(t, want, o.text(line), line)
	}
	o.expect(exitNotFound, "boards remove -prefix p: game -- -apply")
	require.Contains(t, o.text("boards remove -prefix p: game -apply -- -7"), `Removed 1 score of "-7".`)
}

func TestNoMessageHasThePassword(t *testing.T) {
	s := redistest.Mini(t)
	s.Mini.RequireAuth("hunter2-right")
	right, wrong := "redis://:hunter2-right@"+s.Mini.Addr(), "redis://:hunter2@"+s.Mini.Addr()
	t.Setenv("REDIS_URL", right)
	for _, line := range []string{
		wrong, "locks " + wrong, "locks list " + wrong, "locks list -h", "locks list -json -url " + wrong, "locks list -url" + wrong,
		"locks list ---url=" + wrong, "locks list -json=" + wrong, "boards top game -n " + wrong, "sessions list -json " + wrong,
		"boards top redis://host?password=hunter2", "limits show " + wrong + " key", "locks show " + wrong,
		"limits show api " + wrong, "limits list -prefix " + wrong, "limits list -namespace " + wrong,
		"limits reset -all -prefix " + wrong, "locks list -prefix " + wrong, "boards list -prefix " + wrong, "usage -prefix " + wrong,
		"sessions end -all -prefix " + wrong, "version " + wrong, "check -json -url " + wrong,
		"check -url" + wrong, "check -ignore-unknown=" + wrong, "upgrade -apply=" + wrong,
	} {
		got := call(t.Context(), words(line)...)
		require.NotEmpty(t, got.stdout+got.stderr, line)
		require.NotContains(t, got.stdout+got.stderr, "hunter2", line)
	}
	require.Contains(t, call(t.Context(), "usage", "-url", wrong).stderr, "redis://user:password@host:port", "advice stays whole")
}
