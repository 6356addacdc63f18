package compat_test

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
)

// A format1Report is the output of testdata/format1.
type format1Report struct {
	Tokens map[string]string
	Fences map[string]int64
	Boards []format1Board
}

type format1Board struct {
	Prefix, Name, Ties   string
	LowestFirst, Windows bool
	Shards               int
	Rows                 []ranking.Entry
}

// output runs a program in the root of the module. The program must succeed.
func output(t *testing.T, program binary, args ...string) string {
	t.Helper()
	cmd, stderr := exec.CommandContext(t.Context(), string(program), args...), new(strings.Builder)
	cmd.Dir, cmd.Stderr = root, stderr
	stdout, err := cmd.Output()
	require.NoError(t, err, "%s\n%s", stdout, stderr)
	return string(stdout)
}

// Release 0.1 writes, the command converts, and the working tree continues under the frozen ACLs.
func TestFormat1Data(t *testing.T) {
	t.Parallel()
	source := format1.source(t)
	require.NoError(t, os.RemoveAll(filepath.Join(source, "format1")))
	require.NoError(t, os.CopyFS(filepath.Join(source, "format1"), os.DirFS("testdata/format1")))
	writer, command := buildPackage(t, source, "./format1"), buildPackage(t, root, "./cmd/redispatterns")
	server, process := redistest.Own(t)

	for _, addrs := range [][]string{{process.Addr}, redistest.OwnCluster(t, 3, time.Minute).Addrs} {
		t.Run(fmt.Sprint("masters=", len(addrs)), func(t *testing.T) {
			for _, addr := range addrs {
				admin := redis.NewClient(&redis.Options{Addr: addr})
				releases[0].addUsers(t, admin, len(addrs) > 1)
				require.NoError(t, admin.Close())
			}
			as := func(user string) redis.UniversalClient {
				c := redis.NewUniversalClient(&redis.UniversalOptions{Addrs: addrs, Username: user, Password: user})
				t.Cleanup(func() { _ = c.Close() })
				return c
			}
			server.MidHour(t)
			var report format1Report
			require.NoError(t, json.Unmarshal([]byte(output(t, writer, addrs...)), &report))
			t.Run("sessions need no command", func(t *testing.T) { report.continueSessions(t, as("sessions")) })

			args := strings.Fields(`upgrade -boards ranking: -boards ranking:[*]: -boards ranking:{app}: -lowest-first ^laps
				-limits ratelimit: -locks lock: -persistent-sessions session:web: -url redis://` + addrs[0])
			planned, _, _ := strings.Cut(output(t, command, args...), " to convert")
			args = append(args, "-apply")
			require.Equal(t, planned+" converted, 0 left alone.\n", output(t, command, args...))
			require.Equal(t, "0 converted, 0 left alone.\n", output(t, command, args...))

			t.Run("cookie", func(t *testing.T) { report.continueCookie(t, as("sessions")) })
			t.Run("limits", func(t *testing.T) { continueLimits(t, as("limits")) })
			t.Run("locks", func(t *testing.T) { report.continueLocks(t, as("locks")) })
			t.Run("boards", func(t *testing.T) { report.continueBoards(t, as("boards")) })
			require.Equal(t, "0 converted, 0 left alone.\n", output(t, command, args...), "after the working tree has written")
		})
	}
}

// The session examples of release 0.1, and its example server, run unchanged against the working tree.
func TestFormat1SessionExamples(t *testing.T) {
	t.Parallel()
	source, dir := format1.source(t), t.TempDir()
	setup := filepath.Join(dir, "setup_test.go")
	require.NoError(t, os.WriteFile(setup, []byte("package session_test\nfunc init() { addr = exampleServer() }\n"), 0o600))

	// The overlay hides today's files, and puts the old ones in their place.
	replaced, glob := map[string]string{}, redistest.Must[[]string](t)
	for current, old := range map[string]string{
		"session/*_test.go":           "session/example*_test.go",
		"examples/session/*.go":       "examples/session/*.go",
		"examples/internal/app*/*.go": "examples/internal/app*/*.go",
	} {
		for _, name := range glob(fs.Glob(os.DirFS(root), current)) {
			replaced[name] = ""
		}
		for _, name := range glob(fs.Glob(os.DirFS(source), old)) {
			replaced[name] = filepath.Join(source, name)
		}
	}
	replaced["session/setup_test.go"] = setup
	results := output(t, "go", "test", "-v", "-count=1", "-vet=off", "-overlay", writeOverlay(t, replaced), "./session", "./examples/session")
	require.Equal(t, 14, strings.Count(results, "--- PASS: Example"), results)
	require.Contains(t, results, "--- PASS: Test")
}
