package main

import (
	"context"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
)

func upgradeOutput(ctx context.Context, args string) (status int, stdout, stderr string) {
	var out, errs strings.Builder
	status = runUpgrade(ctx, strings.Fields(args), &out, &errs)
	return status, out.String(), errs.String()
}

func TestUpgrade(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	for _, key := range []string{"{a:x\n}~f", "{b:y}~f", "b:~fence:{b:y}"} {
		require.NoError(t, s.Mini.Set(key, "7"))
	}
	args := "-locks a: -locks b: -boards typo: -url redis://" + s.Mini.Addr()
	const outcomes = `"{a:x\n}~f": move to "a:~fence:{a:x\n}"
"{b:y}~f": LEFT ALONE: its target "b:~fence:{b:y}" exists
`
	before := s.Mini.Dump()
	status, stdout, stderr := upgradeOutput(t.Context(), args)
	require.Equal(t, 1, status, stderr)
	require.Equal(t, outcomes+"1 to convert, 1 left alone. Nothing was changed: add -apply to convert.\n", stdout)
	require.Contains(t, stderr, "scanned 3 keys")
	require.Contains(t, stderr, `no key has the prefix "typo:"`)
	require.Equal(t, before, s.Mini.Dump())

	status, stdout, _ = upgradeOutput(t.Context(), args+" -apply")
	require.Equal(t, 1, status)
	require.Equal(t, outcomes+"1 converted, 1 left alone.\n", stdout)
	s.Mini.CheckGet(t, "a:~fence:{a:x\n}", "7")

	s.Mini.Del("{b:y}~f")
	status, stdout, _ = upgradeOutput(t.Context(), args+" -apply")
	require.Zero(t, status)
	require.Equal(t, "0 converted, 0 left alone.\n", stdout)
}

func TestUpgradeTakesTheURLFromTheEnvironment(t *testing.T) {
	s := redistest.Mini(t)
	require.NoError(t, s.Mini.Set("{lock:x}~f", "7"))
	t.Setenv("REDIS_URL", "redis://"+s.Mini.Addr())

	status, _, stderr := upgradeOutput(t.Context(), "-locks lock: -apply -url=")
	require.Equal(t, 2, status)
	require.Contains(t, stderr, "must not be empty")
	_, stdout, _ := upgradeOutput(t.Context(), "-locks lock: -apply -url "+redistest.Mini(t).Mini.Addr())
	require.Equal(t, "0 converted, 0 left alone.\n", stdout, "the flag overrides the variable")
	status, stdout, _ = upgradeOutput(t.Context(), "-locks lock: -apply")
	require.Zero(t, status)
	require.Contains(t, stdout, "1 converted")
}

func TestUpgradeRejectsBadArguments(t *testing.T) {
	t.Setenv("REDIS_URL", "")
	s := redistest.Mini(t)
	s.Mini.RequireAuth("right")
	url := "redis://:hunter2@" + s.Mini.Addr()
	for args, want := range map[string]string{
		"-boards a:":                      "-url is required",
		"-url " + url:                     "at least one of -boards",
		"-limits= -url " + url:            "a prefix is empty",
		"-boards a{ -url " + url:          "no {tag}",
		"-boards a: " + url:               "has no flag",
		"-lowest-first (":                 "missing closing )",
		"-lowest-first=":                  "the pattern is empty",
		"-lowest-first a -lowest-first b": "given twice",
		"-boards a: -url " + url:          "password",
	} {
		status, stdout, stderr := upgradeOutput(t.Context(), args)
		require.Equal(t, 2, status, args)
		require.Empty(t, stdout)
		require.Contains(t, stderr, want)
		require.NotContains(t, stderr, "hunter2")
	}
}

func TestUpgradeReportsAnIncompleteRun(t *testing.T) {
	t.Parallel()
	s, process := redistest.Own(t)
	require.NoError(t, s.Client(t).ACLSetUser(t.Context(), "default", "-scan").Err())
	status, stdout, stderr := upgradeOutput(t.Context(), "-apply -locks lock: -url "+process.Addr)
	require.Equal(t, 2, status)
	require.Empty(t, stdout)
	require.Regexp(t, `NOPERM.*\nThe run is incomplete`, stderr)
}
