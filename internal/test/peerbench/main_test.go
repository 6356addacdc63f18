package main

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/internal/test/peerbench/bench"
)

// TestMain also runs the processes of waiters.
func TestMain(m *testing.M) {
	if bench.IsWaiter() {
		waiter()
		return
	}
	m.Run()
}

// TestReport prints a report of a few operations, on an existing server.
func TestReport(t *testing.T) {
	t.Parallel()
	server, err := redistest.StartRedis()
	require.NoError(t, err)
	defer server.Stop()
	url := "redis://" + server.Addr + "/15"

	chart := filepath.Join(t.TempDir(), "chart.svg")
	var out strings.Builder
	require.NoError(t, run(context.Background(), []string{
		"-short", "-q", "-addr", url, "-n", "8", "-c", "1,2", "-rounds", "1", "-handoff", "200ms", "-keys", "20",
		"-boards", "100", "-only", bench.Ours, "-chart", chart,
	}, &out, io.Discard))
	picture, err := os.ReadFile(chart)
	require.NoError(t, err)
	require.Equal(t, 2*6+1+1, strings.Count(string(picture), `class="ours"`), "six calls twice, HTTP and hand-over")
	require.Equal(t, 2*6+1, strings.Count(string(picture), `class="default"`), "each of these calls without ContextTimeoutEnabled")
	report := out.String()
	require.NotContains(t, report, "NaN")
	for _, title := range []string{
		"### lock/uncontended: acquire and release a fresh key, c=1", "### lock/uncontended: acquire and release a fresh key, c=2",
		"### lock/handoff", "### lock/barging",
		"### ratelimit/window: allow, 20 keys, c=1", "### ratelimit/bucket: allow, one hot key, c=2",
		"### ratelimit/window: deny, one hot key over its limit, c=2", "### ratelimit/window of a second: allow, one hot key, c=1",
		"### session/request: load 3 fields, change 1, save, renew TTL, c=1", "### session/read-only request: load 3 fields, c=2",
		"### ranking/set a score, return rank and total, 100 members, c=1", "### ranking/top 10, 100 members, c=2",
		"### ratelimit/window with many keys: allow, 200 keys, c=2", "### ratelimit/memory", "### http/saturated",
		"## summary", "### 1 goroutine", "### 2 goroutines", "### Lock hand-over",
	} {
		require.Contains(t, report, "\n"+title)
	}
	require.Regexp(t, `\n\| fixed window, 200 keys( \| [\d.]+){4} \|`, report, "also with Batch and auto-pipelined")
	page, err := os.ReadFile("../../../docs/performance.md")
	require.NoError(t, err)
	_, summary, _ := strings.Cut(report, "\n## summary\n")
	for line := range strings.Lines(summary) {
		if strings.HasPrefix(line, "| Throughput |") || strings.HasPrefix(line, "| Lock |") {
			require.Contains(t, string(page), line, "the page's tables are copies of the summary")
		}
	}
	for line := range strings.Lines(report) {
		if _, failure, found := strings.Cut(line, "first error: "); found {
			// A limiter can reach its Timeout on a busy machine. There may be no other errors.
			require.Regexp(t, "deadline exceeded|no reply|no connection|unavailable", failure, line)
		}
		if cells := strings.Split(strings.Trim(line, "| \n"), " | "); len(cells) == 15 && cells[0] != "contender" {
			require.Equal(t, "0", cells[12], "overlaps: %s", line)
		}
	}
	for _, waiters := range []string{"**redispatterns, 8 processes**", "_by hand: BLPOP a token, 8 processes_"} {
		require.Equal(t, 2, strings.Count(report, "\n| "+waiters+" | "), "%s: when the releaser steps out, and when he asks again", waiters)
	}

	control, err := bench.Dial(bench.Conn{Addr: server.Addr, DB: 15})
	require.NoError(t, err)
	defer control.Close()
	n, err := control.Keys()
	require.NoError(t, err)
	require.Zero(t, n, "keys are left")
}

// TestDatabaseInUse checks that a database with keys is rejected and not emptied.
func TestDatabaseInUse(t *testing.T) {
	t.Parallel()
	server, err := redistest.StartRedis()
	require.NoError(t, err)
	defer server.Stop()
	control, err := bench.Dial(bench.Conn{Addr: server.Addr})
	require.NoError(t, err)
	defer control.Close()
	_, err = control.Do("SET", "precious", "1")
	require.NoError(t, err)

	err = run(context.Background(), []string{"-addr", server.Addr}, io.Discard, io.Discard)
	require.ErrorContains(t, err, "holds 1 keys")
	n, err := control.Keys()
	require.NoError(t, err)
	require.EqualValues(t, 1, n)
}

func TestBadFlags(t *testing.T) {
	t.Parallel()
	for _, args := range [][]string{
		{"-c", "0"}, {"-boards", "x"}, {"-n", "0"}, {"-addr", "localhost"}, {"-run", "nothing"}, {"-nothing"},
		{"-table", "nothing"},
	} {
		require.Error(t, run(context.Background(), args, io.Discard, io.Discard), "%v", args)
	}
}
