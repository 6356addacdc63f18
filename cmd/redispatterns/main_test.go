package main

import (
	"context"
	"encoding/json"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/cmd/redispatterns/internal/inspect"
	"github.com/redispatterns/redispatterns/internal/redistest"
)

// asCommand makes the test binary run main, so that a test of signals needs no compiler.
const asCommand = "REDISPATTERNS_TEST_AS_COMMAND"

func TestMain(m *testing.M) {
	if os.Getenv(asCommand) != "" {
		main()
	}
	logging.Disable()
	inspect.HintTime = patient // A pause of the machine must not cut a hint short.
	redistest.Main(m)
}

// An outcome is what a call of the command leaves behind.
type outcome struct {
	code           int
	stdout, stderr string
}

func call(ctx context.Context, args ...string) outcome {
	var stdout, stderr strings.Builder
	code := dispatch(ctx, args, &stdout, &stderr)
	return outcome{code, stdout.String(), stderr.String()}
}

// words splits a command line at spaces. Two single quotes are an empty argument.
func words(line string) []string {
	args := strings.Fields(line)
	for i, arg := range args {
		if arg == "''" {
			args[i] = ""
		}
	}
	return args
}

// An operator calls the command for one Redis.
type operator struct {
	t   *testing.T
	url string
}

// expect runs a command line with further arguments, and requires an exit code.
func (o operator) expect(code int, line string, args ...string) outcome {
	o.t.Helper()
	got := call(o.t.Context(), append(words("-url "+o.url+" "+line), args...)...)
	require.Equal(o.t, code, got.code, "%s %q\n%s%s", line, args, got.stdout, got.stderr)
	require.Equal(o.t, code == exitDone, got.stderr == "", "%s: %s", line, got.stderr)
	return got
}

// text returns the output of a command that succeeds.
func (o operator) text(line string, args ...string) string {
	o.t.Helper()
	return o.expect(exitDone, line, args...).stdout
}

// decoded returns the output of a command with -json, which must be exactly one document.
func decoded[T any](o operator, line string) (value T) {
	o.t.Helper()
	require.NoError(o.t, json.Unmarshal([]byte(o.text("-json "+line)), &value))
	return value
}

// ownServer starts a Redis for which check has no findings.
func ownServer(t *testing.T) (*redistest.Server, *redis.Client, operator) {
	t.Helper()
	s, process := redistest.Own(t, "--appendonly", "yes", "--lazyfree-lazy-expire", "yes")
	return s, s.Client(t), operator{t, process.Addr}
}

// fillRedis writes keys for so many pages of a scan.
func fillRedis(t *testing.T, c *redis.Client, pages int) {
	t.Helper()
	require.NoError(t, c.Eval(t.Context(), `for i = 1, ARGV[1] * 1000 do redis.call('SET', 'cache:' .. i, '') end return 0`, nil, pages).Err())
}

func TestHelp(t *testing.T) {
	t.Parallel()
	overview := call(t.Context(), "help")
	require.Zero(t, overview.code)
	require.Equal(t, overview, call(t.Context(), "sessions", "--help"))
	for _, c := range commands {
		require.Contains(t, overview.stdout, "\n  "+c.synopsis()+" ")
		help := call(t.Context(), words(c.name+" -h")...)
		require.Zero(t, help.code)
		require.Equal(t, help, call(t.Context(), words("help "+c.name)...))
		require.Contains(t, help.stdout, "Example:\n  redispatterns "+c.name+" "+c.example+"\n")
		require.Contains(t, help.stdout, "-prefix PREFIX")
		_, err := c.parse(words(c.example + " -url host"))
		require.NoError(t, err, "the example of %s", c.name)
	}
	for _, name := range []string{"check", "upgrade", "version"} {
		require.Contains(t, call(t.Context(), "help", name).stderr, "Example:\n  redispatterns "+name)
	}
}

func TestCtrlCStopsAScan(t *testing.T) {
	t.Parallel()
	s, c, _ := ownServer(t)
	fillRedis(t, c, 30)
	proxy := s.Proxy(t)
	proxy.Delay(200 * time.Millisecond) // The whole scan would take over 12 seconds.
	var stdout, stderr strings.Builder
	process := exec.CommandContext(t.Context(), os.Args[0], "usage")
	process.Env = append(os.Environ(), asCommand+"=1", "REDIS_URL="+proxy.Addr())
	process.Stdout, process.Stderr = &stdout, &stderr
	require.NoError(t, process.Start())
	redistest.Eventually(t, func() bool { return strings.Contains(c.Info(t.Context(), "commandstats").Val(), "cmdstat_scan") }, "the scan has begun")
	require.NoError(t, process.Process.Signal(os.Interrupt))
	require.Error(t, process.Wait())
	require.Equal(t, outcome{exitFailure, "", "redispatterns: usage: interrupted\n"}, outcome{process.ProcessState.ExitCode(), stdout.String(), stderr.String()})
}
