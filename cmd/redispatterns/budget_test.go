package main

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/ranking"
)

// hintCommands is the budget that docs/operating.md promises.
const hintCommands = 100

var commandCalls = regexp.MustCompile(`cmdstat_(?:scan|info|time|type|pttl|getrange|z\w+|h[mgs]\w+):calls=(\d+)`)

// counted runs a command line, and returns all that it has printed and the number of its reads.
func counted(o operator, c *redis.Client, code int, line string) (output string, reads int) {
	o.t.Helper()
	require.NoError(o.t, c.ConfigResetStat(o.t.Context()).Err())
	got := o.expect(code, line)
	for _, m := range commandCalls.FindAllStringSubmatch(c.Info(o.t.Context(), "commandstats").Val(), -1) {
		reads += redistest.Must[int](o.t)(strconv.Atoi(m[1]))
	}
	return got.stdout + got.stderr, reads
}

func TestHintsDoNotGrowWithTheDatabase(t *testing.T) {
	t.Parallel()
	_, c, o := ownServer(t)
	storeEverywhere(t, c, "x")
	tests := []struct {
		line, complete string // complete is the command that searches everything; empty if there is no search
		code, reads    int
	}{
		{line: "sessions list x", complete: "sessions end -all, without -apply"},
		{line: "sessions end y -apply", complete: "sessions end -all, without -apply", code: exitNotFound},
		{line: "locks show y", complete: "locks list", code: exitNotFound},
		{line: "locks release y -apply", complete: "locks list", code: exitNotFound},
		{line: "boards top x -window 2001-01-01", complete: "boards top NAME", code: exitNotFound},
		{line: "boards show y x", complete: "boards top NAME", code: exitNotFound},
		{line: "locks show report:x", code: exitNotFound},
		{line: "locks forget report y", code: exitNotFound},
		{line: "boards show x x"},
		{line: "boards show x y", code: exitNotFound},
	}
	for i, tt := range tests {
		var output string
		output, tests[i].reads = counted(o, c, tt.code, tt.line)
		require.NotContains(t, output, "cut short", tt.line)
	}
	fillRedis(t, c, 60)
	for _, tt := range tests {
		output, reads := counted(o, c, tt.code, tt.line)
		if tt.complete == "" {
			require.InDelta(t, tt.reads, reads, 20, tt.line) // The holder of the lock may send a few commands meanwhile.
			continue
		}
		require.LessOrEqual(t, reads, tt.reads+hintCommands, tt.line)
		require.Regexp(t, "cut short.*"+tt.complete, output, tt.line)
	}
	require.Contains(t, decoded[map[string]any](o, "sessions list x")["other_stores_error"], "cut short")
}

// These keys fit into a page or two, but each would have to be read.
func TestHintsDoNotGrowWithTheirMatches(t *testing.T) {
	t.Parallel()
	c, o := restricted(t)
	require.NoError(t, c.ACLSetUser(t.Context(), "operator", "~*").Err())
	logIn(t, newStore(t, c, ""), "42")
	_, err := c.Pipelined(t.Context(), func(p redis.Pipeliner) error {
		for i := range 300 {
			p.Set(t.Context(), fmt.Sprint("lock:~once:webhook:", i), "done", time.Hour)
			p.ZAdd(t.Context(), fmt.Sprint("old", i, ":~user:42"), redis.Z{Member: strings.Repeat("A", 20)})
			p.Set(t.Context(), fmt.Sprint("other:ratelimit:api:", i), "x", 0)
			p.Set(t.Context(), fmt.Sprint("csrf", i, ":", strings.Repeat("A", 20)), "x", 0)
		}
		return nil
	})
	require.NoError(t, err)
	for line, code := range map[string]int{
		"locks show webhook": exitNotFound, "sessions list 42": exitDone, "limits list": exitDone, "sessions end -all -apply -prefix none:": exitDone,
	} {
		const own = 20
		output, reads := counted(o, c, code, line)
		require.LessOrEqual(t, reads, own+hintCommands, line)
		require.Contains(t, output, "cut short", line)
	}
	require.Contains(t, o.expect(exitNotFound, "locks show webhook").stderr, "is done", "what was found is still reported")
	require.JSONEq(t, `{"sessions": 0, "applied": false, "elsewhere": ["session:"]}`, o.text("sessions end -all -prefix none: -json"))
}

// The command runs in a process of its own, because TestMain lifts the time limit.
func TestHintDoesNotWaitForAHangingServer(t *testing.T) {
	t.Parallel()
	s, _ := redistest.Own(t)
	c, proxy := s.Client(t), s.Proxy(t)
	logIn(t, newStore(t, c, ""), "42")
	finish(t, newLocker(t, c, lock.Options{}).Once("report", time.Hour), "monday")
	redistest.Must[ranking.Update](t)(redistest.Must[*ranking.Leaderboard](t)(ranking.New(c, "game", nil)).Set(t.Context(), "ann", 1))
	proxy.DropReplies(1000, "scan")
	for line, code := range map[string]int{"sessions list 42": exitDone, "locks show report": exitNotFound, "boards top game -window 2001-01-01": exitNotFound} {
		process := exec.CommandContext(t.Context(), os.Args[0], words(line+" -url "+proxy.Addr())...)
		process.Env = append(os.Environ(), asCommand+"=1")
		output, _ := process.CombinedOutput()
		require.Equal(t, code, process.ProcessState.ExitCode(), "%s: %s", line, output)
		require.Contains(t, string(output), "cut short after 1s", line)
	}
}
