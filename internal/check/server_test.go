package check_test

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
)

func TestCheckServerSettings(t *testing.T) {
	t.Parallel()
	s, p := redistest.Own(t, wellConfigured...)
	ctx, rdb := t.Context(), mustConnect(t, p.Addr)
	requireFindings(t, rdb)
	requireFindings(t, mustConnect(t, p.Addr+"?protocol=2"))
	require.Equal(t, "0", s.Client(t).InfoMap(ctx).Item("Persistence", "rdb_changes_since_last_save"), "Check has written")

	require.NoError(t, rdb.Do(ctx, "config", "set", "maxmemory-policy", "volatile-lru", "appendonly", "no",
		"lazyfree-lazy-expire", "no", "timeout", 20).Err())
	wrong := []string{"volatile-lru.* => .*SET maxmemory-policy noeviction", "=> .*SET appendonly yes", "=> .*SET lazyfree-lazy-expire yes"}
	requireFindings(t, rdb, wrong...)
	requireFindings(t, mustConnect(t, "rediss://"+s.TLSProxy(t).Addr()+"?skip_verify=true"), append(wrong, "after 20s.* => .*ConnMaxIdleTime")...)
}

func TestCheckKindOfServer(t *testing.T) {
	t.Parallel()
	requireFindings(t, tunedClient(t, serverOfVersion(t, "6.2.16", true), 0), "version 6.2.16", "unknown", "unknown", "unknown")
	requireFindings(t, tunedClient(t, serverOfVersion(t, "", false), 0), "version.*unknown", "unknown", "unknown", "unknown")

	_, primary := redistest.Own(t, append(wellConfigured, "--repl-diskless-sync-delay", "600")...)
	_, replica := redistest.Own(t, append(wellConfigured, "--replicaof", strings.Replace(primary.Addr, ":", " ", 1))...)
	requireFindings(t, tunedClient(t, replica.Addr, 0), "is a replica")
	sentinel := redistest.OneSentinel(t, primary).Addr
	requireFindings(t, tunedClient(t, sentinel, 0), "is a Sentinel")
	requireFindings(t, mustConnect(t, sentinel+"?master_name=mymaster"))
}

// fillTo sets maxmemory so that the given percentage is in use.
func fillTo(t *testing.T, rdb redis.UniversalClient, percent int) {
	info := rdb.(*redis.Client).InfoMap(t.Context(), "memory")
	used := redistest.Must[int](t)(strconv.Atoi(info.Item("Memory", "used_memory")))
	require.NoError(t, rdb.ConfigSet(t.Context(), "maxmemory", strconv.Itoa(used*100/percent)).Err())
}

// addBallast makes the memory of clients and scripts negligible.
func addBallast(t *testing.T, rdb redis.UniversalClient) {
	require.NoError(t, rdb.SetRange(t.Context(), "ballast", 16<<20, "x").Err())
}

func TestCheckReportsANearlyFullServer(t *testing.T) {
	t.Parallel()
	_, p := redistest.Own(t, "--lazyfree-lazy-expire", "yes")
	rdb := mustConnect(t, p.Addr)
	addBallast(t, rdb)
	fillTo(t, rdb, 85)
	requireFindings(t, rdb, "appendonly")
	fillTo(t, rdb, 95)
	requireFindings(t, rdb, "appendonly", "over 90% of maxmemory.* => .*CONFIG SET maxmemory")
}

var (
	adviceToSet  = regexp.MustCompile(`run CONFIG SET (\S+) (\S+) on the running server`)
	adviceToWait = regexp.MustCompile(`\w+:\w+`)
)

// follow does what each Fix says, in its order. It takes the commands and conditions from the text.
// It calls keep where the text says to make a setting permanent.
func follow(t *testing.T, rdb redis.UniversalClient, wantFindings int, keep func(name, value string)) {
	ctx := t.Context()
	findings := redistest.Must[[]redispatterns.Finding](t)(redispatterns.Check(ctx, rdb))
	require.Len(t, findings, wantFindings)
	for _, finding := range findings {
		steps, permanent, ok := strings.Cut(finding.Fix, "then make it permanent")
		require.True(t, ok, finding.Fix)
		require.Regexp(t, "CONFIG REWRITE.*start-up options", permanent)
		set := adviceToSet.FindStringSubmatch(steps)
		require.NotNil(t, set, finding.Fix)
		name, value := set[1], strings.Replace(set[2], "BYTES", "1073741824", 1)
		require.NoError(t, rdb.ConfigSet(ctx, name, value).Err())
		redistest.Eventually(t, func() bool {
			info := rdb.Info(ctx).Val()
			for _, field := range adviceToWait.FindAllString(steps, -1) {
				if !strings.Contains(info, "\n"+field+"\r") {
					return false
				}
			}
			return true
		}, "INFO shows what the advice waits for")
		keep(name, value)
	}
}

// badSettings make each finding about a setting, except that of maxmemory. Saving a key is slow, so a
// restart that does not wait for the AOF would lose the data.
const badSettings = "appendonly no\nmaxmemory-policy allkeys-lru\nlazyfree-lazy-expire no\ntimeout 20\nrdb-key-save-delay 100000\n"

func connectOnceUp(t *testing.T, url string) (rdb redis.UniversalClient) {
	t.Helper()
	redistest.Eventually(t, func() bool {
		var err error
		rdb, err = redispatterns.Connect(t.Context(), url)
		return err == nil
	}, "the server listens")
	t.Cleanup(func() { _ = rdb.Close() })
	return rdb
}

func requireDataAndNoFinding(t *testing.T, url string) {
	t.Helper()
	rdb := connectOnceUp(t, url)
	redistest.Eventually(t, func() bool { return rdb.DBSize(t.Context()).Err() == nil }, "the server has loaded its data")
	require.Equal(t, "v", rdb.Get(t.Context(), "k").Val())
	requireFindings(t, rdb)
}

func TestAdviceSurvivesARestartWithStartUpOptions(t *testing.T) {
	t.Parallel()
	options, text := filepath.Join(t.TempDir(), "options"), badSettings
	require.NoError(t, os.WriteFile(options, []byte(text), 0o600))
	s, p := redistest.Own(t, "--include", options)
	url := "rediss://" + s.TLSProxy(t).Addr() + "?skip_verify=true"
	rdb := mustConnect(t, url)
	require.NoError(t, rdb.Set(t.Context(), "k", "v", 0).Err())
	addBallast(t, rdb)
	fillTo(t, rdb, 94)

	follow(t, rdb, 5, func(name, value string) {
		text += fmt.Sprintln(name, value)
		require.NoError(t, os.WriteFile(options, []byte(text), 0o600))
	})
	require.NoError(t, p.Restart())
	requireDataAndNoFinding(t, url)
}

func TestAdviceSurvivesARestartWithAConfigFile(t *testing.T) {
	t.Parallel()
	s, _ := redistest.Own(t) // skips the test without redis-server, and lends a short path for a socket
	dir := filepath.Join(filepath.Dir(s.Options().Addr), "own")
	config, socket := filepath.Join(dir, "redis.conf"), filepath.Join(dir, "s")
	require.NoError(t, os.Mkdir(dir, 0o700))
	require.NoError(t, os.WriteFile(config, fmt.Appendf(nil, "port 0\nunixsocket %s\ndir %s\n%s", socket, dir, badSettings), 0o600))
	start := func() (kill func()) {
		server := exec.Command("redis-server", config)
		require.NoError(t, server.Start())
		kill = func() { _, _ = server.Process.Kill(), server.Wait() }
		t.Cleanup(kill)
		return kill
	}
	kill := start()
	rdb := connectOnceUp(t, "unix://"+socket)
	require.NoError(t, rdb.Set(t.Context(), "k", "v", 0).Err())

	follow(t, rdb, 3, func(string, string) { require.NoError(t, rdb.ConfigRewrite(t.Context()).Err()) })
	kill()
	start()
	requireDataAndNoFinding(t, "unix://"+socket)
}
