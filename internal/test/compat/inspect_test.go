package compat_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
)

// These types describe the command's JSON as a script sees it. They must not come from the command's
// packages, or a renamed field would be renamed here too.
type (
	usageJSON struct {
		Packages []struct {
			Package string `json:"package"`
			Keys    int    `json:"keys"`
		} `json:"packages"`
		WithoutTTL []any `json:"without_ttl"`
	}
	sessionsJSON struct {
		Sessions []struct {
			Data map[string]string `json:"data"`
		} `json:"sessions"`
	}
	limitJSON struct {
		States []struct {
			Algorithm string `json:"algorithm"`
			Used      *int   `json:"used,omitempty"`
		} `json:"states"`
	}
	lockJSON struct {
		Kind string `json:"kind"`
	}
	topJSON struct {
		Ties string `json:"ties"`
	}
)

// decodeFields fills result, and fails if the document lacks one of its fields. json.Unmarshal alone would
// leave such a field zero, and would accept a name in another case.
func decodeFields(t *testing.T, document string, result any) {
	t.Helper()
	require.NoError(t, json.Unmarshal([]byte(document), result))
	var want, got any
	require.NoError(t, json.Unmarshal(redistest.Must[[]byte](t)(json.Marshal(result)), &want))
	require.NoError(t, json.Unmarshal([]byte(document), &got))
	require.Empty(t, absentFields(want, got), document)
}

// absentFields returns the names that want has, at any depth, and got lacks.
func absentFields(want, got any) (names []string) {
	switch want := want.(type) {
	case map[string]any:
		object, _ := got.(map[string]any)
		for name, value := range want {
			if _, ok := object[name]; !ok {
				names = append(names, name)
			}
			names = append(names, absentFields(value, object[name])...)
		}
	case []any:
		array, _ := got.([]any)
		for i, element := range array {
			names = append(names, absentFields(want[i], element)...)
		}
	}
	return names
}

func TestAbsentFieldsNoticesARenamedField(t *testing.T) {
	t.Parallel()
	want := map[string]any{"states": []any{map[string]any{"used": 0}}}
	require.Empty(t, absentFields(want, map[string]any{"added": 1, "states": []any{map[string]any{"used": 6}}}))
	require.Equal(t, []string{"used"}, absentFields(want, map[string]any{"states": []any{map[string]any{"Used": 6}}}))
}

// Each release writes, the operator's command reads and corrects its data, and the release sees the effect.
func TestCommandOnDataOfReleases(t *testing.T) {
	t.Parallel()
	for _, r := range releases {
		t.Run(r.version, func(t *testing.T) {
			t.Parallel()
			old, command := r.buildOld(t), buildPackage(t, root, "./cmd/redispatterns")
			redistest.Real(t).MidHour(t)
			d, dir := r.deploy(t, false), t.TempDir()
			redistest.Must[string](t)(d.run(t.Context(), old, "-dir", dir))
			run := func(line string, result any) {
				t.Helper()
				document := output(t, command, strings.Fields(line+" -json -url "+d.admin.Options().Addr)...)
				decodeFields(t, document, result)
			}
			var ignored struct{}

			var usage usageJSON
			run("usage", &usage)
			require.Empty(t, usage.WithoutTTL)
			for _, p := range usage.Packages[:4] {
				require.Positive(t, p.Keys, p.Package)
			}

			var sessions sessionsJSON
			run("sessions list displaced -data", &sessions)
			require.Len(t, sessions.Sessions, 2)
			require.Equal(t, "田中 {x}", sessions.Sessions[0].Data["note"])
			run("sessions end displaced -apply", &ignored)

			for limiter, states := range map[string]int{"fixed": 1, "month": 1, "window": 1, "counter": 1, "even": 1, "rules": 4} {
				var limit limitJSON
				run("limits reset -apply "+limiter+" user", &limit)
				require.Len(t, limit.States, states, limiter)
				for _, s := range limit.States {
					if s.Algorithm != "token bucket" { // A bucket need not record its limit.
						require.Equal(t, new(6), s.Used, "%s: %+v", limiter, s)
					}
				}
			}

			var held lockJSON
			run("locks release readers -apply", &held)
			require.Equal(t, "readers", held.Kind)
			run("locks show mutex", &held)
			require.Equal(t, "mutex", held.Kind)

			for name, ties := range map[string]string{
				"board-0-0": "ByName", "board-0-2": "Dense", "board-0-3": "EarliestFirst", "board-0-3-windows": "EarliestFirst", "sharded-0-5": "Competition",
			} {
				var top topJSON
				run("boards top "+name, &top)
				require.Equal(t, ties, top.Ties, name)
				run("boards remove -apply "+name+" a0", &ignored)
			}

			seen := redistest.Must[string](t)(d.run(t.Context(), old, "-dir", dir, "-step=1"))
			require.Contains(t, seen, "step 1 displaced 0 false false\n")
			require.Contains(t, seen, "step 1 readers true false 1\n")
			for _, limiter := range []int{0, 4, 5, 7, 8} {
				require.Contains(t, seen, fmt.Sprintf("step 1 limiter %d peek true 100 100\nstep 1 limiter %[1]d wait true 100 94\n", limiter))
			}
			for line := range strings.Lines(seen) {
				if strings.HasPrefix(line, "step 1 board-0-3") || strings.HasPrefix(line, "step 1 sharded-0-5 ") {
					require.NotContains(t, line, "a0")
				}
			}
		})
	}
}
