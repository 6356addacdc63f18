// Package compat checks that the programs, stored data, ACLs and flags of earlier releases keep
// working. It builds ./program against each release and against the working tree, and lets them take
// turns on one Redis. It also upgrades the data of format 1. The tests need the source of the
// releases, and are skipped unless .ci/compat runs them.
package compat_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
)

const root = "../../.."

func TestMain(m *testing.M) { redistest.Main(m) }

// A release is an earlier version of the library. Its ACL is in testdata.
type release struct {
	version string
	tags    string // leave out the parts of ./program that it cannot compile
	// keys has a pattern for each kind of key that the release added and that outlasts a call. The
	// program must leave one of each.
	keys []string
}

var (
	releases = []release{
		{version: "0.2", tags: "release02", keys: []string{
			"session:~user:*", "ranking:~scores:*", "ranking:~numbers:*", "ranking:~once:*", "ranking:~windowsonce:*",
			"ranking:~hourly:*", "ranking:~daily:*", "ranking:~weekly:*", "ranking:~monthly:*", "ranking:~shard:*",
			"lock:~holders:*", "lock:~fence:*", "lock:~once:*",
		}},
		{version: "0.3", tags: "release03", keys: []string{
			"session:~revoked:*", "shop:ratelimit:*", "ratelimit:*@31T090000*", "ratelimit:*:~bucket*", "ratelimit:*:~counter*",
			"ratelimit:*:~log*", "ratelimit:*:~rules*", "ratelimit:*:~reserved:*", "ratelimit:*:~block:*",
			"ranking:~epoch:*", "ranking:~dailyepoch:*", "ranking:~once:*:stamp", "ranking:~windows:*", "ranking:~staged:*",
			"ranking:~version:*", "ranking:~shards:*", "ranking:~weekly:*:????-??-??", "ranking:~scores:{plain:*",
			"lock:~label:*", "lock:~result:*", "~fence:{plain:*", "~fence::*", "~holders:*",
		}},
		{version: "0.4", keys: []string{
			"session:remembered:*", "ratelimit:*:~anchored*", "ratelimit:prefetched*", "ranking:~removals:*", "lock:~once:imports:running*",
		}},
		{version: "0.5"}, // It added no kind of key.
	}
	lastRelease = releases[len(releases)-1]
	// format1 is covered by the upgrade command, not by the promises.
	format1 = release{version: "0.1"}
)

// source returns the folder into which .ci/compat has unpacked the release.
func (r release) source(t *testing.T) string {
	t.Helper()
	dir := os.Getenv("REDISPATTERNS_RELEASES")
	if dir == "" {
		t.Skip("the source of the earlier releases is missing: run .ci/compat")
	}
	return filepath.Join(dir, r.version)
}

// A binary is the path of a program, built against one version of the library.
type binary string

// builds has a function for each build, so that tests share their binaries.
var builds sync.Map

// buildPackage compiles a main package of a module, once.
func buildPackage(t *testing.T, module, pkg string, flags ...string) binary {
	t.Helper()
	dir := filepath.Dir(lastRelease.source(t)) // it outlasts the test, and .ci/compat deletes it
	once, _ := builds.LoadOrStore(fmt.Sprint(module, pkg, flags), sync.OnceValues(func() (binary, error) {
		path := filepath.Join(dir, "program-"+redistest.ID())
		cmd := exec.Command("go", slices.Concat([]string{"build", "-buildvcs=false", "-ldflags=-s -w", "-o", path}, flags, []string{pkg})...)
		cmd.Dir = module
		if output, err := cmd.CombinedOutput(); err != nil {
			return "", fmt.Errorf("%w\n%s", err, output)
		}
		return binary(path), nil
	}))
	return redistest.Must[binary](t)(once.(func() (binary, error))())
}

// build compiles the release's part of ./program against the working tree.
func (r release) build(t *testing.T, flags ...string) binary {
	t.Helper()
	return buildPackage(t, root, "./internal/test/compat/program", append(flags, "-tags="+r.tags)...)
}

// buildOld compiles the same against the release. .ci/compat has copied ./program there.
func (r release) buildOld(t *testing.T) binary {
	t.Helper()
	return buildPackage(t, r.source(t), "./internal/test/compat/program", "-tags="+r.tags)
}

// A deployment is a Redis, and the way in which programs connect to it.
type deployment struct {
	admin        *redis.Client
	cluster, acl bool
}

// deploy starts a Redis that has the users that the release documents.
func (r release) deploy(t *testing.T, cluster bool) deployment {
	t.Helper()
	var addr string
	if cluster {
		addr = redistest.OwnCluster(t, 1, time.Minute).Addrs[0]
	} else {
		_, process := redistest.Own(t)
		addr = process.Addr
	}
	admin := redis.NewClient(&redis.Options{Addr: addr})
	t.Cleanup(func() { _ = admin.Close() })
	r.addUsers(t, admin, cluster)
	return deployment{admin: admin, cluster: cluster}
}

// addUsers creates the release's users on one server. Their passwords are their names.
func (r release) addUsers(t *testing.T, admin *redis.Client, cluster bool) {
	t.Helper()
	rules := map[string][]string{}
	for line := range strings.Lines(string(redistest.Must[[]byte](t)(os.ReadFile("testdata/acl-" + r.version + ".txt")))) {
		words := strings.Fields(line)
		rules[words[0]] = words[1:]
	}
	for _, user := range []string{"sessions", "limits", "boards", "locks", "operator"} {
		granted := append([]string{"on", ">" + user}, rules[user]...)
		if cluster {
			granted = append(granted, rules["cluster"]...)
		}
		require.NoError(t, admin.ACLSetUser(t.Context(), user, granted...).Err())
	}
}

// run runs a binary and returns its output.
func (d deployment) run(ctx context.Context, b binary, args ...string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, redistest.Patience)
	defer cancel()
	args = append(args, "-addr", d.admin.Options().Addr, fmt.Sprint("-cluster=", d.cluster), fmt.Sprint("-acl=", d.acl))
	cmd, stderr := exec.CommandContext(ctx, string(b), args...), new(strings.Builder)
	cmd.Stderr = stderr
	output, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%v: %w\n%s", args, err, stderr)
	}
	return string(output), nil
}

// history runs a step with each binary on an empty Redis, and returns all that they print. It begins
// again if a new hour has opened new windows meanwhile.
func (d deployment) history(t *testing.T, steps ...binary) (lines []string, err error) {
	t.Helper()
	require.NoError(t, d.admin.FlushAll(t.Context()).Err())
	dir, hour := t.TempDir(), time.Now().UTC().Hour()
	for i := 0; i < len(steps) && err == nil; i++ {
		var output string
		output, err = d.run(t.Context(), steps[i], "-dir", dir, fmt.Sprint("-step=", i))
		lines = slices.AppendSeq(lines, strings.Lines(output))
	}
	if time.Now().UTC().Hour() != hour {
		return d.history(t, steps...)
	}
	return lines, err
}

// agrees returns an error unless the steps print the wanted lines.
func (d deployment) agrees(t *testing.T, want []string, steps ...binary) error {
	t.Helper()
	got, err := d.history(t, steps...)
	if err != nil {
		return err
	}
	for i := range min(len(got), len(want)) {
		if got[i] != want[i] {
			return fmt.Errorf("the results differ:\n got: %swant: %s", got[i], want[i])
		}
	}
	if len(got) != len(want) {
		return fmt.Errorf("the results differ: %d lines, want %d", len(got), len(want))
	}
	return nil
}
