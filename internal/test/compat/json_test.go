package compat_test

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// Scripts parse the command's JSON. On the same data, and under the ACL that the last release documents,
// the working tree prints each field that the release prints, in the same place and with the same type.
func TestCommandKeepsItsJSON(t *testing.T) {
	t.Parallel()
	old, current := buildPackage(t, lastRelease.source(t), "./cmd/redispatterns"), buildPackage(t, root, "./cmd/redispatterns")
	program := lastRelease.buildOld(t)
	redistest.Real(t).MidHour(t)
	d := lastRelease.deploy(t, false)
	redistest.Must[string](t)(d.run(t.Context(), program, "-dir", t.TempDir()))
	limiter := redistest.Must[*ratelimit.Limiter](t)(ratelimit.NewSlidingWindow(d.admin, "logins", ratelimit.PerHour(5), &ratelimit.Options{Timeout: redistest.Patience}))
	redistest.Must[ratelimit.Result](t)(limiter.Allow(t.Context(), "192.0.2.1"))

	fields := func(b binary, line string) []string {
		var document any
		args := strings.Fields(line + " -json -url redis://operator:operator@" + d.admin.Options().Addr)
		text, err := exec.CommandContext(t.Context(), string(b), args...).Output()
		if line != "check" { // It exits with 1 because it has findings.
			require.NoError(t, err, line)
		}
		require.NoError(t, json.Unmarshal(text, &document), line)
		found := map[string]bool{}
		collectFields(found, "", document)
		return slices.Sorted(maps.Keys(found))
	}
	for _, line := range []string{
		"usage", "sessions list displaced -data", "sessions end displaced", "sessions end -all",
		"limits show fixed user", "limits show rules user", "limits show siblings user0", "limits show blocked0 user0", "limits reset rules user",
		"locks list", "locks show labeled", "locks release readers",
		"boards list", "boards top board-0-3", "boards top sharded-0-5", "boards remove board-0-3-windows a0",
		"limits list", "limits reset rules -all", "limits show 192.0.2.1", "check", "version",
	} {
		want := fields(old, line)
		require.Greater(t, len(want), 1, line)
		assert.Subset(t, fields(current, line), want, line)
	}
}

// collectFields adds the path and the type of each value in a JSON document, such as ".locks[].name string".
func collectFields(found map[string]bool, path string, value any) {
	found[fmt.Sprintf("%s %T", path, value)] = true
	switch value := value.(type) {
	case map[string]any:
		for name, field := range value {
			collectFields(found, path+"."+name, field)
		}
	case []any:
		for _, element := range value {
			collectFields(found, path+"[]", element)
		}
	}
}

// Some fields are printed only in rare states, so their names are also compared in the source.
func TestCommandKeepsItsJSONTags(t *testing.T) {
	t.Parallel()
	tag := regexp.MustCompile("`json:\"(\\w+)")
	want := namesIn(t, tag, lastRelease.source(t), "cmd")
	require.Contains(t, want, "ttl_ms")
	assert.Subset(t, namesIn(t, tag, root, "cmd"), want)
}

// namesIn returns the first group of each match in the non-test Go files below some folders of a module.
func namesIn(t *testing.T, pattern *regexp.Regexp, module string, dirs ...string) (names []string) {
	t.Helper()
	files := os.DirFS(module)
	for _, dir := range dirs {
		require.NoError(t, fs.WalkDir(files, dir, func(path string, _ fs.DirEntry, err error) error {
			if err != nil || !strings.HasSuffix(path, ".go") || strings.HasSuffix(path, "_test.go") {
				return err
			}
			source, err := fs.ReadFile(files, path)
			for _, match := range pattern.FindAllSubmatch(source, -1) {
				names = append(names, string(match[1]))
			}
			return err
		}))
	}
	return names
}
