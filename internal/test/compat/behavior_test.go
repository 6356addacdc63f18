package compat_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
)

const (
	// extraCommands is how many more commands than a release a call may send, whatever the size of the
	// database. It leaves room for loading scripts and for work in the background.
	// The CLI may also spend hintCommands on a hint.
	extraCommands = 20
	hintCommands  = 100

	// repeats is how often a scenario with a difference runs again, on both sides. If its result varies,
	// it proves nothing and is left out. That includes a result that varies only in the working tree,
	// because the release may just have shown its rare result less often.
	repeats = 15

	workingTree = "the working tree"
)

var (
	tables = []string{"input", "calls", "http", "keys", "alerts"}
	// judges are the releases whose behavior the working tree must keep.
	judges = []string{"0.4", "0.5"}
)

// The releases supply the expected values for the generated tables of ./behavior. Each difference must be
// listed in intended_test.go, and each entry of that list must explain a difference.
func TestBehaviorOfReleases(t *testing.T) {
	t.Parallel()
	for _, table := range tables {
		for _, judge := range judges {
			t.Run(table+"/"+judge, func(t *testing.T) {
				t.Parallel()
				unexplained, unused := explain(table, judge, compare(resultsOf(t, judge, table), resultsOf(t, workingTree, table)))
				for _, d := range withoutVarying(t, table, judge, unexplained) {
					t.Errorf("%s: %s\n%20s: %v\n%20s: %v", d.scenario, d.change, "release "+judge, d.before, workingTree, d.after)
				}
				for _, entry := range unused {
					t.Errorf("this intended difference from %s no longer applies: %s", judge, entry.reason)
				}
			})
		}
	}
}

// Release 0.5 had six regressions. In place of the working tree, it fails for each of them.
func TestBehaviorFindsKnownRegressions(t *testing.T) {
	t.Parallel()
	for _, regression := range []struct{ table, scenario, change string }{
		{"input", `profile that lowercases`, `loses "accepted"`},
		{"keys", `^CLI sessions list ann beside 100000`, `more commands`},
		{"alerts", `^a leader fails over \d minutes, at \[\d+ \d+\]`, `fires RedispatternsLocksUnavailable`},
		{"calls", `^Do\(mutex\).*lacksChannels:true. \[key gone\]`, `loses "events.*lost`},
		{"calls", `^Do\(All\).*\[key gone, canceled\]`, `loses "lock.ErrLost"`},
		{"keys", `^CLI locks release permanent-document .*myapp:`, `deletes myapp:permanent-document`},
	} {
		unexplained, _ := explain(regression.table, "0.4", compare(resultsOf(t, "0.4", regression.table), resultsOf(t, "0.5", regression.table)))
		assert.True(t, slices.ContainsFunc(unexplained, func(d difference) bool {
			return matches(regression.scenario, d.scenario) && matches(regression.change, d.change)
		}), "not found: %+v", regression)
	}
}

// A result is what ./behavior has recorded for one scenario.
type result struct {
	Facts    []string // must be kept
	Harms    []string // must not be added
	Commands int      // must not grow
	Broken   string   // must be empty in the working tree
}

func (r result) String() string {
	return fmt.Sprintf("%q, harms %q, %d commands", r.Facts, r.Harms, r.Commands)
}

// A difference is one way in which a scenario's result is worse than that of a release.
type difference struct {
	scenario      string
	change        string
	before, after result
}

func compare(before, after map[string]result) (differences []difference) {
	for _, scenario := range slices.Sorted(maps.Keys(before)) {
		b, a := before[scenario], after[scenario]
		add := func(change string) { differences = append(differences, difference{scenario, change, b, a}) }
		if a.Broken != "" {
			add(a.Broken)
		}
		if b.Broken != "" {
			continue
		}
		for _, fact := range b.Facts {
			if !slices.Contains(a.Facts, fact) {
				add(`loses "` + fact + `"`)
			}
		}
		for _, harm := range a.Harms {
			if !slices.Contains(b.Harms, harm) {
				add(harm)
			}
		}
		allowed := b.Commands + extraCommands
		if strings.HasPrefix(scenario, "CLI ") {
			allowed += hintCommands
		}
		if a.Commands > allowed {
			add("more commands")
		}
	}
	return differences
}

// explain removes the intended differences, and also returns the entries that explain none.
func explain(table, judge string, differences []difference) (unexplained []difference, unused []intention) {
	unexplained = slices.Clone(differences)
	for _, entry := range intended {
		if entry.table != table || !slices.Contains(strings.Fields(entry.releases), judge) {
			continue
		}
		covers := func(d difference) bool {
			return matches(entry.scenario, d.scenario) && matches(entry.change, d.change) && matches(entry.now, d.after.String())
		}
		if !slices.ContainsFunc(differences, covers) {
			unused = append(unused, entry)
		}
		unexplained = slices.DeleteFunc(unexplained, covers)
	}
	return unexplained, unused
}

func matches(pattern, text string) bool { return regexp.MustCompile(pattern).MatchString(text) }

// withoutVarying returns the differences that show in every run.
func withoutVarying(t *testing.T, table, judge string, differences []difference) []difference {
	t.Helper()
	for i := 0; i < repeats && len(differences) > 0; i++ {
		var scenarios []string
		for _, d := range differences {
			scenarios = append(scenarios, d.scenario)
		}
		again := compare(runTable(t, judge, table, scenarios), runTable(t, workingTree, table, scenarios))
		differences = slices.DeleteFunc(differences, func(d difference) bool {
			varies := !slices.ContainsFunc(again, func(other difference) bool { return other.scenario == d.scenario && other.change == d.change })
			if varies {
				t.Logf("left out, because its result varies: %s: %s", d.scenario, d.change)
			}
			return varies
		})
	}
	return differences
}

// tableRuns has a function for each version and table, so that tests share their results.
var tableRuns sync.Map

func resultsOf(t *testing.T, version, table string) map[string]result {
	t.Helper()
	type run struct {
		once    sync.Once
		results map[string]result
	}
	lastRelease.source(t) // skips each test, not only the first
	shared, _ := tableRuns.LoadOrStore(version+table, new(run))
	r := shared.(*run)
	r.once.Do(func() { r.results = runTable(t, version, table, nil) })
	require.NotEmpty(t, r.results, "the table %s has not run on %s", table, version)
	return r.results
}

// runTable runs some scenarios of a table, or all if there are none, on a release or the working tree.
func runTable(t *testing.T, version, table string, scenarios []string) (results map[string]result) {
	t.Helper()
	module := root
	if version != workingTree {
		module = release{version: version}.source(t)
	}
	program := buildPackage(t, module, "./internal/test/compat/behavior", "-gcflags=-N -l") // its generic code is slow to optimize
	command := buildPackage(t, module, "./cmd/redispatterns")
	_, server := redistest.Own(t)
	dir := t.TempDir()
	only, out := filepath.Join(dir, "only.json"), filepath.Join(dir, "out.json")
	require.NoError(t, os.WriteFile(only, redistest.Must[[]byte](t)(json.Marshal(scenarios)), 0o600))
	output(t, program, "-table", table, "-only", only, "-out", out, "-addr", server.Addr, "-command", string(command),
		"-rules", absolute(t, filepath.Join(module, "extra/prommetrics/alerts.yml")))
	require.NoError(t, json.Unmarshal(redistest.Must[[]byte](t)(os.ReadFile(out)), &results))
	return results
}
