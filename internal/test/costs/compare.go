package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
)

// budget is the highest ratio of a row's instructions to those of the last release.
const budget = 1.15

func compareFiles(w io.Writer, paths []string) error {
	var costs [2][]cost
	if len(paths) != len(costs) {
		return errors.New("-compare takes two files, the old and the new")
	}
	for i, path := range paths {
		data, err := os.ReadFile(path)
		if err == nil {
			err = json.Unmarshal(data, &costs[i])
		}
		if err != nil {
			return fmt.Errorf("read %s: %w", path, err)
		}
	}
	return compare(w, costs[0], costs[1])
}

// compare prints each row of before beside that of after. It returns an error if a row is missing or
// exceeds the budget.
func compare(w io.Writer, before, after []cost) error {
	if len(before) == 0 {
		return errors.New("there is no row to compare")
	}
	var over []string
	fmt.Fprintf(w, "%-42s%8s%8s%7s\n", "thousands of instructions", "old", "new", "ratio")
	for _, old := range before {
		i := slices.IndexFunc(after, func(c cost) bool { return c.Name == old.Name })
		if i < 0 {
			return fmt.Errorf("the row %q was not measured again", old.Name)
		}
		ratio := after[i].Instructions / old.Instructions
		fmt.Fprintf(w, "%-42s%8.1f%8.1f%7.2f\n", old.Name, old.Instructions/1000, after[i].Instructions/1000, ratio)
		if ratio > budget {
			over = append(over, old.Name)
		}
	}
	if over != nil {
		return fmt.Errorf("these rows cost over %.2f times as much as before: %s", budget, strings.Join(over, "; "))
	}
	return nil
}
