// Package compat checks that the programs, stored data and ACLs of the last release keep working.
// It builds ./program against that release and against the working tree, and lets them take turns
// on one Redis. It also upgrades the data of format 1. The tests need the source of the releases,
// and are skipped unless .ci/compat runs them.
package compat_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
)

const root = "../../.."

func TestMain(m *testing.M) { redistest.Main(m) }

// A binary is the path of a program, built against one version of the library.
type binary string

// build compiles ./program in a copy of the module.
func build(t *testing.T, module string, flags ...string) binary {
	t.Helper()
	return buildPackage(t, module, "./internal/test/compat/program", flags...)
}

// buildPackage compiles a main package of a module.
func buildPackage(t *testing.T, module, pkg string, flags ...string) binary {
	t.Helper()
	path := filepath.Join(t.TempDir(), "program")
	cmd := exec.Command("go", slices.Concat([]string{"build", "-o", path}, flags, []string{pkg})...)
	cmd.Dir = module
	output, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", output)
	return binary(path)
}

// buildRelease compiles ./program against the last release.
func buildRelease(t *testing.T) binary {
	t.Helper()
	release := os.Getenv("REDISPATTERNS_RELEASE")
	if release == "" {
		t.Skip("the source of the last release is missing: run .ci/compat")
	}
	target := filepath.Join(release, "internal/test/compat/program")
	require.NoError(t, os.RemoveAll(target))
	require.NoError(t, os.CopyFS(target, os.DirFS("program")))
	return build(t, release)
}

// A deployment is a Redis, and the way in which programs connect to it.
type deployment struct {
	admin        *redis.Client
	cluster, acl bool
}

// deploy starts a Redis that has the users of testdata/acl.txt.
func deploy(t *testing.T, cluster bool) deployment {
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
	addUsers(t, admin, cluster)
	return deployment{admin: admin, cluster: cluster}
}

// addUsers creates the users of testdata/acl.txt on one server. Their passwords are their names.
func addUsers(t *testing.T, admin *redis.Client, cluster bool) {
	t.Helper()
	rules := map[string][]string{}
	for line := range strings.Lines(string(redistest.Must[[]byte](t)(os.ReadFile("testdata/acl.txt")))) {
		words := strings.Fields(line)
		rules[words[0]] = words[1:]
	}
	for _, user := range []string{"sessions", "limits", "boards", "locks"} {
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
