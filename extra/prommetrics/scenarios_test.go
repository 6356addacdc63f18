package prommetrics_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// A scenario is a service that uses sessions, a limiter with FailClosed, and locks. Each alert
// that firing does not list must stay quiet all the time.
type scenario struct {
	name    string
	minutes int
	calls   func(minute int) (succeeded, failed int) // of each package
	losses  bool                                     // whether each failure costs a lease
	leads   bool                                     // whether one lease is held all the time
	ignores string                                   // an alert that is not checked
	firing  map[string]span
}

// A span has the first and the last minute in which an alert fires, without a break between them.
// Two minutes before and one after are not checked, because versions of Prometheus differ in whether a
// window includes its first sample.
type span struct{ first, last int }

// every returns the calls of a job that runs once in each period, and fails from one minute until another.
func every(period, from, until int) func(int) (int, int) {
	return func(minute int) (succeeded, failed int) {
		switch {
		case minute%period != 0:
			return 0, 0
		case from <= minute && minute < until:
			return 0, 1
		}
		return 1, 0
	}
}

// busy returns 60,000 calls a minute, of which some fail from one minute until another.
func busy(failing, from, until int) func(int) (int, int) {
	return func(minute int) (succeeded, failed int) {
		if from <= minute && minute < until {
			failed = failing
		}
		return 60_000 - failed, failed
	}
}

// sporadic returns the calls of an idle service: one succeeds in each of the good minutes, and 20 fail in
// each of the bad ones.
func sporadic(good []int, bad ...int) func(int) (int, int) {
	return func(minute int) (succeeded, failed int) {
		switch {
		case slices.Contains(good, minute):
			return 1, 0
		case slices.Contains(bad, minute):
			return 0, 20
		}
		return 0, 0
	}
}

const (
	sessionsAlert = "RedispatternsSessionsUnavailable"
	limitsAlert   = "RedispatternsRateLimitsUnavailable"
	locksAlert    = "RedispatternsLocksUnavailable"
	upkeepAlert   = "RedispatternsSessionUpkeepFailing"
	lostAlert     = "RedispatternsLockLost"
)

var scenarios = []scenario{
	{name: "a busy service with a trickle of errors", minutes: 130, calls: busy(5, 0, 130)},
	{name: "a busy service in a failover", minutes: 90, calls: busy(30_000, 20, 21)},
	{name: "a busy service in an outage", minutes: 90, calls: busy(60_000, 20, 50), losses: true, firing: map[string]span{
		sessionsAlert: {23, 49}, limitsAlert: {23, 49}, locksAlert: {23, 49}, upkeepAlert: {30, 52}, lostAlert: {20, 57},
	}},
	{name: "a busy service with one of 20 shards down", minutes: 90, calls: busy(3000, 20, 50), firing: map[string]span{
		sessionsAlert: {23, 49}, limitsAlert: {23, 49}, locksAlert: {23, 49}, upkeepAlert: {31, 52},
	}},
	// Whether the upkeep alert's window bridges exactly 5 minutes depends on the version of Prometheus.
	{name: "a job every 5 minutes in an outage", minutes: 130, calls: every(5, 20, 100), ignores: upkeepAlert, firing: map[string]span{
		sessionsAlert: {39, 99}, limitsAlert: {39, 99}, locksAlert: {39, 99},
	}},
	{name: "a job every 6 minutes in an outage", minutes: 90, calls: every(6, 18, 72), firing: map[string]span{
		sessionsAlert: {40, 71}, limitsAlert: {40, 71}, locksAlert: {40, 71}, upkeepAlert: {47, 71},
	}},
	{name: "a job every 5 minutes that fails once", minutes: 90, calls: every(5, 20, 21)},
	{name: "a job every 10 minutes in an outage", minutes: 150, calls: every(10, 20, 120), firing: map[string]span{
		limitsAlert: {83, 119}, locksAlert: {83, 119},
	}},
	{name: "a job every 30 minutes in an outage", minutes: 200, calls: every(30, 60, 180), firing: map[string]span{
		limitsAlert: {153, 179}, locksAlert: {153, 179},
	}},
	{name: "an hourly job in an outage", minutes: 320, calls: every(60, 120, 300), firing: map[string]span{
		limitsAlert: {183, 299}, locksAlert: {183, 299},
	}},
	{name: "an hourly job that fails once", minutes: 260, calls: every(60, 120, 121)},
	{name: "two failovers at night", minutes: 100, calls: sporadic(nil, 20, 26)},
	{name: "three failovers at night", minutes: 110, calls: sporadic(nil, 20, 26, 32)},
	{name: "three failovers at night that each span two minutes", minutes: 110, calls: sporadic(nil, 20, 21, 28, 29, 36, 37)},
	{name: "two failovers an hour apart with a success between them", minutes: 160, calls: sporadic([]int{25}, 20, 90)},
	{name: "a leader in three failovers", minutes: 110, calls: sporadic([]int{1}, 20, 25, 30), leads: true},
	{name: "a leader with a failed renewal every hour", minutes: 260, calls: every(60, 1, 260), leads: true},
}

func TestAlertsInScenarios(t *testing.T) {
	rules, err := filepath.Abs("alerts.yml")
	require.NoError(t, err)
	for _, s := range scenarios {
		t.Run(s.name, func(t *testing.T) {
			text, err := json.Marshal(object{ // JSON is YAML
				"rule_files": []string{rules}, "evaluation_interval": "1m",
				"tests": []object{{"interval": "1m", "input_series": s.series(), "promql_expr_test": s.expectations()}},
			})
			require.NoError(t, err)
			path := filepath.Join(t.TempDir(), "test.yml")
			require.NoError(t, os.WriteFile(path, text, 0o600))
			promtool(t, "", "test", "rules", path)
		})
	}
}

type object = map[string]any

// series returns the counters that the scenario's calls produce.
func (s scenario) series() []object {
	totals, values := map[string]int{}, map[string][]string{}
	for minute := range s.minutes + 1 {
		for name, n := range s.increases(minute) {
			totals[name] += n
			values[name] = append(values[name], fmt.Sprint(totals[name]))
		}
	}
	var all []object
	for name := range values {
		all = append(all, object{"series": "redispatterns_" + name, "values": strings.Join(values[name], " ")})
	}
	return all
}

func (s scenario) increases(minute int) map[string]int {
	succeeded, failed := s.calls(minute)
	if s.leads {
		return map[string]int{
			`lock_events_total{event="acquired"}`: succeeded,
			`lock_events_total{event="released"}`: 0,
			`lock_events_total{event="failed"}`:   failed,
		}
	}
	lost := 0
	if s.losses {
		lost = failed
	}
	return map[string]int{
		`session_events_total{event="started"}`:     (succeeded + 99) / 100, // the others are loads, which have no event
		`session_events_total{event="unavailable"}`: failed,
		`session_events_total{event="failed"}`:      (failed + 9) / 10, // one load in ten renews its session

		`ratelimit_decisions_total{limiter="api",result="allowed",source="redis"}`:         succeeded,
		`ratelimit_decisions_total{limiter="api",result="denied",source="failure_policy"}`: failed,
		`ratelimit_errors_total{limiter="api",cause="redis"}`:                              failed,

		`lock_events_total{event="acquired"}`: succeeded,
		`lock_events_total{event="released"}`: succeeded,
		`lock_events_total{event="failed"}`:   failed,
		`lock_events_total{event="lost"}`:     lost,
		`lock_wait_seconds_bucket{le="0.01"}`: succeeded,
		`lock_wait_seconds_bucket{le="+Inf"}`: succeeded,
	}
}

// expectations lists the alerts that fire in each minute.
func (s scenario) expectations() []object {
	var all []object
	for minute := range s.minutes + 1 {
		samples, unchecked := []object{}, []string{s.ignores}
		for alert, span := range s.firing {
			switch {
			case span.first <= minute && minute <= span.last:
				samples = append(samples, object{"labels": fmt.Sprintf("{alertname=%q}", alert), "value": 1})
			case span.first-2 <= minute && minute <= span.last+1:
				unchecked = append(unchecked, alert)
			}
		}
		query := fmt.Sprintf(`count by (alertname) (ALERTS{alertstate="firing", alertname!~%q})`, strings.Join(unchecked, "|"))
		all = append(all, object{"expr": query, "eval_time": fmt.Sprint(minute, "m"), "exp_samples": samples})
	}
	return all
}
