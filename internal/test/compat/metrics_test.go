package compat_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
)

// Dashboards query metrics by name and label. The working tree exports each series of the last release,
// with the same type and buckets.
func TestMetricsKeepTheirNames(t *testing.T) {
	t.Parallel()
	series := func(module string) []string {
		program := buildPackage(t, filepath.Join(module, "extra/prommetrics"), filepath.Join(absolute(t, "testdata/metrics"), "main.go"))
		var names []string
		for line := range strings.Lines(output(t, program)) {
			if strings.HasPrefix(line, "# TYPE ") {
				names = append(names, line)
			} else if !strings.HasPrefix(line, "#") {
				names = append(names, line[:strings.LastIndex(line, " ")]) // without the value
			}
		}
		return names
	}
	want := series(lastRelease.source(t))
	require.Contains(t, want, `redispatterns_lock_events_total{event="not_acquired"}`)
	assert.Subset(t, series(root), want)
}

// Routes and silences select alerts by name.
func TestAlertsKeepTheirNames(t *testing.T) {
	t.Parallel()
	alerts := func(module string) []string {
		rules := redistest.Must[[]byte](t)(os.ReadFile(filepath.Join(module, "extra/prommetrics/alerts.yml")))
		return regexp.MustCompile(`alert: \w+`).FindAllString(string(rules), -1)
	}
	want := alerts(lastRelease.source(t))
	require.NotEmpty(t, want)
	assert.Subset(t, alerts(root), want)
}

func absolute(t *testing.T, path string) string {
	t.Helper()
	return redistest.Must[string](t)(filepath.Abs(path))
}
