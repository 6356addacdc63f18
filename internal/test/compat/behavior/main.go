// Behavior runs a generated table of scenarios, and writes what happened in each. It expects nothing:
// ../behavior_test.go builds it against earlier releases and against the working tree, and compares
// the results.
//
// It must compile against release 0.4. Most scenarios run on miniredis in virtual time, so that their
// results do not depend on the machine.
package main

import (
	"encoding/json"
	"flag"
	"log/slog"
	"os"
	"runtime/debug"
	"slices"
	"testing"

	"github.com/redis/go-redis/v9/logging"
)

var (
	table   = flag.String("table", "", "name of the table to run")
	only    = flag.String("only", "", "JSON file with the names of the scenarios to run; the default is all")
	out     = flag.String("out", "", "JSON file for the results")
	addr    = flag.String("addr", "", "address of an empty Redis, for the scenarios that need a real one")
	command = flag.String("command", "", "path of the CLI")
	rules   = flag.String("rules", "", "path of alerts.yml")
)

var tables = map[string]func(*testing.T){
	"input":  inputTable,
	"calls":  callsTable,
	"http":   httpTable,
	"keys":   keysTable,
	"alerts": alertsTable,
}

// A result is what happened in one scenario.
type result struct {
	Facts    []string // what a later release must keep, such as a sentinel that an error matches
	Harms    []string // what a later release must not add, such as a foreign key that was deleted
	Commands int      // how many commands Redis executed, if they were counted
	Broken   string   // why the scenario could not run, such as a panic or a subcommand that the release lacks
}

var (
	results  = map[string]result{}
	selected []string
)

func main() {
	testing.Init()
	flag.Parse()
	debug.SetGCPercent(400) // miniredis builds a Lua interpreter for each script
	logging.Disable()
	slog.SetDefault(slog.New(slog.DiscardHandler))
	if *only != "" {
		check(json.Unmarshal(must(os.ReadFile(*only)), &selected))
	}
	// Virtual time needs a testing.T.
	testing.Main(nil, []testing.InternalTest{{Name: *table, F: func(t *testing.T) {
		tables[*table](t)
		check(os.WriteFile(*out, must(json.Marshal(results)), 0o600))
	}}}, nil, nil)
}

func isSelected(scenario string) bool { return selected == nil || slices.Contains(selected, scenario) }

// record runs a scenario, if it is selected, and keeps its result.
func record(scenario string, run func() result) {
	if _, ok := results[scenario]; ok {
		panic("two scenarios are named " + scenario)
	}
	if isSelected(scenario) {
		results[scenario] = run()
	}
}

func toJSON(value any) string {
	text, err := json.Marshal(value)
	if err != nil {
		return err.Error()
	}
	return string(text)
}

// A failure is the panic of check and must.
type failure struct{ error }

func check(err error) {
	if err != nil {
		panic(failure{err})
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
