package bench

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// Scenarios are the benchmarks by name.
var Scenarios = []struct {
	Name string
	Run  func(*Run) error
}{
	{"lock", (*Run).lock},
	{"ratelimit", (*Run).rateLimit},
	{"session", (*Run).session},
	{"ranking", (*Run).ranking},
	{"http", (*Run).service},
}

// Do runs the scenarios with these names, or all of them, and writes a summary.
func (r *Run) Do(names ...string) error {
	wanted := func(name string) bool { return slices.Contains(names, "all") || slices.Contains(names, name) }
	for _, name := range names {
		known := name == "all"
		for _, s := range Scenarios {
			known = known || s.Name == name
		}
		if !known {
			return fmt.Errorf("no scenario %q", name)
		}
	}
	for _, s := range Scenarios {
		if wanted(s.Name) {
			r.Out.Section(s.Name)
			if err := s.Run(r); err != nil {
				return err
			}
		}
	}
	if r.Out.titles == 0 {
		return fmt.Errorf("no table has %q in its title", r.Table)
	}
	r.Out.Summary()
	return nil
}

func (r *Run) wants(title string) bool { return strings.Contains(title, r.Table) }

// field returns the selected contenders of a family: references first, then this library, then the
// others by name.
func field[C, T any](r *Run, family []Contender[C, T]) []Contender[C, T] {
	group := func(c Contender[C, T]) int {
		switch {
		case c.Ref:
			return 0
		case ours(c.Name):
			return 1
		}
		return 2
	}
	var out []Contender[C, T]
	for _, c := range family {
		if c.Ref || strings.Contains(c.Name, r.Only) {
			out = append(out, c)
		}
	}
	slices.SortStableFunc(out, func(a, b Contender[C, T]) int {
		if g := group(a); g != group(b) || g < 2 {
			return cmp.Compare(g, group(b)) // keep the order in which they were registered
		}
		return cmp.Compare(a.Name, b.Name)
	})
	return out
}

// timed returns field and the first reference again. The difference of its ratio to 1 is the noise
// of the run.
func timed[C, T any](r *Run, family []Contender[C, T]) []Contender[C, T] {
	out := field(r, family)
	i := slices.IndexFunc(out, func(c Contender[C, T]) bool { return c.Ref })
	if i < 0 {
		return out
	}
	again := out[i]
	again.Name, again.Note = again.Name+", again", "the same once more: what it lacks to 1 is noise"
	return slices.Insert(out, i+1, again)
}

// table measures one workload for each contender, and writes a table.
func table[C, T any](r *Run, what string, workers int, family []Contender[C, T], build func(Contender[C, T]) (work, error)) error {
	if !r.wants(what) {
		return nil
	}
	title := titled(what, workers)
	r.Progress("%s", title)
	if err := r.Control.Flush(); err != nil {
		return err
	}
	var works []work
	for _, c := range timed(r, family) {
		w, err := build(c)
		if err != nil {
			return fmt.Errorf("%s: %s: %w", title, c.Name, err)
		}
		w.about = c.about()
		works = append(works, w)
	}
	return r.measure(what, workers, works)
}

// measure runs the workloads and writes their table.
func (r *Run) measure(what string, workers int, works []work) error {
	rows, err := r.closedLoop(workers, works)
	if err != nil {
		return fmt.Errorf("%s: %w", titled(what, workers), err)
	}
	r.Out.ClosedLoop(what, workers, rows)
	return nil
}

func titled(what string, workers int) string { return fmt.Sprintf("%s, c=%d", what, workers) }

// conn returns the connection settings for a number of goroutines.
func (r *Run) conn(workers int) Conn {
	c := r.Server
	c.Size = max(workers, 4)
	return c
}
