package prommetrics_test

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const manual = "../../docs/metrics.md"

// promtool runs the tool of Prometheus, and fails the test if it finds a fault.
func promtool(t *testing.T, stdin string, args ...string) {
	t.Helper()
	if _, err := exec.LookPath("promtool"); err != nil && os.Getenv("CI") != "true" {
		t.Skip("promtool is not on PATH (Debian: prometheus)")
	}
	cmd := exec.Command("promtool", args...)
	cmd.Stdin = strings.NewReader(stdin)
	output, err := cmd.CombinedOutput()
	require.NoError(t, err, "%s", output)
}

func readFile(t *testing.T, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	require.NoError(t, err)
	return string(text)
}

func TestNamesPassPromtool(t *testing.T) {
	f := newFixture(t)
	f.useAll(t)
	promtool(t, f.scrape(), "check", "metrics")
}

func TestAlertsFire(t *testing.T) { promtool(t, "", "test", "rules", "testdata/alerts_test.yml") }

func TestEachAlertHasATestAndARunbook(t *testing.T) {
	rules := readFile(t, "alerts.yml")
	alerts := regexp.MustCompile(`- alert: (\w+)`).FindAllStringSubmatch(rules, -1)
	require.NotEmpty(t, alerts)
	for _, alert := range alerts {
		require.Contains(t, readFile(t, "testdata/alerts_test.yml"), "alertname: "+alert[1]+"\n")
		require.Contains(t, readFile(t, manual), "\n### "+alert[1]+"\n")
		require.Contains(t, rules, "/docs/metrics.md#"+strings.ToLower(alert[1])+"\n")
	}
}

// The rules' tests invent their input, so they would not notice a renamed metric.
func TestQueriesNameExportedMetrics(t *testing.T) {
	f := newFixture(t)
	f.useAll(t)
	for _, name := range regexp.MustCompile(`redispatterns_\w+`).FindAllString(readFile(t, "alerts.yml")+readFile(t, manual), -1) {
		require.Contains(t, f.scrape(), name)
	}
}

func TestDashboardQueriesParse(t *testing.T) {
	_, block, _ := strings.Cut(readFile(t, manual), "```promql\n")
	block, _, _ = strings.Cut(block, "```")
	rules := "groups:\n- name: dashboard\n  rules:\n"
	for query := range strings.Lines(block) {
		if query != "\n" && !strings.HasPrefix(query, "#") {
			rules += "  - record: panel\n    expr: |\n      " + query
		}
	}
	require.Contains(t, rules, "redispatterns_")
	path := t.TempDir() + "/dashboard.yml"
	require.NoError(t, os.WriteFile(path, []byte(rules), 0o600))
	promtool(t, "", "check", "rules", "--lint=none", path)
}
