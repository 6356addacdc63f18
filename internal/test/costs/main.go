// Costs prints what each common operation costs Redis. It starts a redis-server of its own under
// valgrind's callgrind, because a count of instructions is repeatable where time is not. All figures are
// per call:
//
//	trips   round trips, counted as writes to a connection
//	cmds    commands that Redis executes, including those inside scripts
//	kinstr  thousands of instructions with which Redis reads and executes them, outside the kernel
//	in out  bytes that Redis receives and sends
//	stored  MEMORY USAGE of all keys, divided by the number of users, sessions or members
//
// Rows with a * are the main ones, for which .ci/costs enforces a budget:
//
//	costs -main -json > new.json
//	costs -compare old.json new.json
//
// The program imports only the library's public packages, so that it also builds in the tree of the
// last release. Rows that need anything newer go into unreleased.go, which .ci/costs leaves out there.
package main

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"regexp"
)

func main() {
	calls := flag.Int("n", 100, "calls for each row; a multiple of 50, the period of Redis's garbage collection in Lua")
	pattern := flag.String("run", "", "a regular expression that selects rows")
	onlyMain := flag.Bool("main", false, "measure only the main rows")
	asJSON := flag.Bool("json", false, "print JSON instead of a table")
	compares := flag.Bool("compare", false, "compare two files of -json, the old and the new, and fail if a row exceeds its budget")
	flag.Parse()

	var err error
	if *compares {
		err = compareFiles(os.Stdout, flag.Args())
	} else {
		err = report(*pattern, *onlyMain, *calls, *asJSON)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "costs:", err)
		os.Exit(1)
	}
}

// report measures the selected rows and prints them.
func report(pattern string, onlyMain bool, calls int, asJSON bool) error {
	selected, err := regexp.Compile(pattern)
	if err != nil {
		return fmt.Errorf("-run: %w", err)
	}
	if calls < 1 || calls > maxCalls {
		return fmt.Errorf("-n is %d, must be 1 to %d", calls, maxCalls)
	}
	s, err := startServer()
	if err != nil {
		return err
	}
	defer s.stop()

	if !asJSON {
		fmt.Printf("  %-42s%7s%7s%8s%7s%7s%7s\n", "operation", "trips", "cmds", "kinstr", "in", "out", "stored")
	}
	var costs []cost
	for _, r := range rows() {
		if !selected.MatchString(r.name) || (onlyMain && !r.isMain()) {
			continue
		}
		c, err := measure(s.admin, s.instructions, r, calls)
		if err != nil {
			return err
		}
		costs = append(costs, c)
		if !asJSON {
			mark := " "
			if r.isMain() {
				mark = "*"
			}
			fmt.Printf("%s %-42s%7.1f%7.1f%8.1f%7.0f%7.0f%7d\n", mark, c.Name, c.Trips, c.Commands, c.Instructions/1000, c.In, c.Out, c.Stored)
		}
	}
	if len(costs) == 0 {
		return errors.New("-run selects no row")
	}
	if asJSON {
		return json.NewEncoder(os.Stdout).Encode(costs)
	}
	return nil
}
