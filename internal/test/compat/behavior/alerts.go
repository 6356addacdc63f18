package main

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const alertMinutes = 240

// services has the number of calls that each kind of service makes in a minute.
var services = map[string]func(minute int) int{
	"a busy service":        func(int) int { return 6000 },
	"a quiet night":         func(int) int { return 0 },
	"a leader":              func(int) int { return 0 },
	"a job every 5 minutes": func(minute int) int { return oneIf(minute%5 == 0) },
	"an hourly job":         func(minute int) int { return oneIf(minute%60 == 0) },
}

func oneIf(condition bool) int {
	if condition {
		return 1
	}
	return 0
}

// alertsTable lets each kind of service meet up to three failures, each shorter than a minute. Each alert
// that fires is a harm.
func alertsTable(t *testing.T) {
	series := map[string][]object{}
	for service, calls := range services {
		random := rand.New(rand.NewPCG(1, 2))
		for range 20 {
			failures := []int{70 + random.IntN(20)}
			for range random.IntN(3) {
				longestGap := []int{10, 70}[random.IntN(2)]
				failures = append(failures, failures[len(failures)-1]+1+random.IntN(longestGap))
			}
			name := fmt.Sprintf("%s fails over %d minutes, at %v", service, failures[len(failures)-1]-failures[0], failures)
			if isSelected(name) {
				series[name] = counters(name, calls, failures)
			}
		}
	}
	for jobs := range slices.Chunk(slices.Collect(maps.Keys(series)), 10) { // promtool limits the samples of a query
		var all []object
		for _, job := range jobs {
			all = append(all, series[job]...)
		}
		fired := firedAlerts(t, all)
		for _, job := range jobs {
			record(job, func() result { return result{Harms: fired[job]} })
		}
	}
}

// counters returns the series of a job that uses sessions, a limiter and locks.
func counters(job string, calls func(int) int, failures []int) (series []object) {
	values, totals := map[string]string{}, map[string]int{}
	for minute := range alertMinutes {
		succeeded, failed := calls(minute), 0
		if slices.Contains(failures, minute) {
			succeeded, failed = succeeded/2, max(succeeded/2, 1)
		}
		for name, increase := range map[string]int{
			`session_events_total{event="started"`:                                    (succeeded + 99) / 100, // a load has no event
			`session_events_total{event="unavailable"`:                                failed,
			`session_events_total{event="failed"`:                                     (failed + 9) / 10,
			`ratelimit_decisions_total{limiter="api",result="allowed",source="redis"`: succeeded,
			`ratelimit_errors_total{limiter="api",cause="redis"`:                      failed,
			`lock_events_total{event="acquired"`:                                      succeeded + oneIf(minute == 1 && strings.HasPrefix(job, "a leader")),
			`lock_events_total{event="released"`:                                      succeeded,
			`lock_events_total{event="failed"`:                                        failed,
		} {
			totals[name] += increase
			values[name] += fmt.Sprint(totals[name], " ")
		}
	}
	for name, text := range values {
		series = append(series, object{"series": fmt.Sprintf("redispatterns_%s,job=%q}", name, job), "values": strings.TrimSpace(text)})
	}
	return series
}

var firedAlert = regexp.MustCompile(`alertname="(\w+)", job="([^"]+)"`)

// firedAlerts returns the alerts of each job. promtool prints them because its test expects none.
func firedAlerts(t *testing.T, series []object) map[string][]string {
	path := filepath.Join(t.TempDir(), "test.yml")
	check(os.WriteFile(path, []byte(toJSON(object{ // JSON is YAML
		"rule_files": []string{*rules}, "evaluation_interval": "1m",
		"tests": []object{{"interval": "1m", "input_series": series, "promql_expr_test": []object{{
			"expr": `count by (alertname, job) (count_over_time(ALERTS{alertstate="firing"}[1d]))`, "eval_time": fmt.Sprint(alertMinutes-1, "m"),
		}}}},
	})), 0o600))
	output, err := exec.Command("promtool", "test", "rules", path).CombinedOutput()
	fired := map[string][]string{}
	for _, match := range firedAlert.FindAllStringSubmatch(string(output), -1) {
		fired[match[2]] = append(fired[match[2]], "fires "+match[1])
	}
	if err != nil && len(fired) == 0 {
		t.Fatalf("promtool: %v: %s", err, output)
	}
	return fired
}
