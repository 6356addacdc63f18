package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
)

// A request is a parsed command line.
type request struct {
	args        []string
	addressOnly bool // whether args is just an IP address; see command.acceptsAddress

	url, prefix, namespace, rule, window, ties string
	json, apply, all, data, lowestFirst        bool
	n                                          int

	given map[string]bool // text flags that were on the command line
}

// defaultRows is the default of -n.
const defaultRows = 10

// allFlags returns the flags of all commands, which fill in r. Each command accepts some of them.
func allFlags(r *request) *flag.FlagSet {
	f := flag.NewFlagSet("", flag.ContinueOnError)
	text := func(value *string, name, usage string) {
		f.Func(name, usage, func(s string) error {
			if r.given[name] && name != "url" { // An alias may have a -url, which a later one overrides.
				return errors.New("it is given twice")
			}
			*value, r.given[name] = s, true
			return nil
		})
	}
	text(&r.url, "url", "the `URL` or host:port of Redis (default $REDIS_URL)")
	text(&r.prefix, "prefix", "") // Each command explains its own.
	text(&r.namespace, "namespace", "the `NAMESPACE` in the limiters' options")
	text(&r.rule, "rule", "reset only this `RULE` of a limiter from NewRules")
	text(&r.window, "window", "show the window with this `LABEL`, such as 2026-08-09 or 2026-W32")
	text(&r.ties, "ties", "rank equal scores by this `RULE`: byname, competition or dense")
	f.BoolVar(&r.json, "json", false, "print one JSON document instead of a table")
	f.BoolVar(&r.apply, "apply", false, "make the change instead of printing what it would be")
	f.BoolVar(&r.all, "all", false, "") // Each command explains its own.
	f.BoolVar(&r.data, "data", false, "also print the values that the application has stored")
	f.BoolVar(&r.lowestFirst, "lowest-first", false, "rank the lowest score first")
	f.IntVar(&r.n, "n", defaultRows, "print `N` rows")
	return f
}

// flagSet returns the flags of c, which fill in r.
func (c command) flagSet(r *request) *flag.FlagSet {
	all, own := allFlags(r), flag.NewFlagSet(c.name, flag.ContinueOnError)
	own.SetOutput(io.Discard)
	all.Lookup("prefix").Usage, all.Lookup("all").Usage = c.prefix.usage, c.all
	for _, name := range append([]string{"url", "json", "prefix"}, c.flags...) {
		own.Var(all.Lookup(name).Value, name, all.Lookup(name).Usage)
	}
	return own
}

// parse parses the arguments of c. It refuses every empty value that has no meaning of its own, so that an
// unset shell variable cannot match everyone or select another server.
func (c command) parse(args []string) (request, error) {
	r := request{url: os.Getenv("REDIS_URL"), prefix: c.prefix.initial, given: map[string]bool{}}
	var flagArgs []string
	flagArgs, r.args = splitArgs(args)
	if err := c.flagSet(&r).Parse(flagArgs); err != nil {
		return r, withoutValues(err)
	}
	for _, f := range []struct{ name, value string }{
		{"url", r.url}, {"prefix", r.prefix}, {"namespace", r.namespace}, {"rule", r.rule}, {"window", r.window},
	} {
		mayBeEmpty := f.name == "prefix" && c.prefix.mayBeEmpty
		if r.given[f.name] && f.value == "" && !mayBeEmpty {
			return r, fmt.Errorf("-%s must not be empty", f.name)
		}
	}
	names, replaced, with := c.args, []string{}, ""
	if r.given["prefix"] && c.prefix.replacesName {
		names, replaced = names[1:], append(replaced, names[0])
	}
	if c.acceptsAddress && len(r.args) == 1 && !r.given["prefix"] {
		_, r.addressOnly = clientIPKey(r.args[0])
	}
	if r.addressOnly {
		names = names[1:]
	}
	if r.all {
		last := len(names) - 1
		names, replaced = names[:last], append(replaced, names[last])
	}
	if len(replaced) > 0 {
		with = ", because a flag stands in for " + strings.Join(replaced, " and another for ")
	}
	switch empty := slices.Index(r.args, ""); {
	case len(r.args) != len(names) && len(names) == 0:
		return r, fmt.Errorf("expected no arguments%s", with)
	case len(r.args) != len(names):
		return r, fmt.Errorf("expected exactly %s%s", strings.Join(names, " and "), with)
	case empty >= 0:
		return r, fmt.Errorf("%s must not be empty", names[empty])
	case strings.HasPrefix(c.name, "limits ") && r.given["prefix"] && r.given["namespace"]:
		return r, errors.New("-prefix is the whole prefix, so it excludes -namespace")
	case r.given["ties"] && tiesRules[strings.ToLower(r.ties)] == nil:
		return r, errors.New("-ties must be byname, competition or dense; omit it for EarliestFirst, which the board records")
	case r.n < 1:
		return r, errors.New("-n must be at least 1")
	case r.url == "":
		return r, errors.New("name the server by -url or REDIS_URL")
	}
	return r, nil
}

// flagLen returns how many arguments the flag at the start of args takes up, or 0 if there is none.
func flagLen(args []string) int {
	if len(args[0]) < 2 || args[0][0] != '-' || args[0] == "--" {
		return 0
	}
	f := allFlags(new(request)).Lookup(strings.TrimPrefix(args[0][1:], "-"))
	if f == nil {
		return 1 // The flag is unknown, or has its value after an equals sign.
	}
	if _, isBool := f.Value.(interface{ IsBoolFlag() bool }); isBool {
		return 1
	}
	return min(2, len(args))
}

// splitArgs separates flags from the other arguments, because package flag stops at the first of those.
// Nothing after "--" is a flag.
func splitArgs(args []string) (flags, others []string) {
	for len(args) > 0 {
		if args[0] == "--" {
			return flags, append(others, args[1:]...)
		}
		if n := flagLen(args); n > 0 {
			flags, args = append(flags, args[:n]...), args[n:]
		} else {
			others, args = append(others, args[0]), args[1:]
		}
	}
	return flags, others
}

// cutWord removes the first argument that belongs to no flag. The word is empty if there is none.
func cutWord(args []string) (word string, rest []string) {
	for i := 0; i < len(args); i += flagLen(args[i:]) {
		if flagLen(args[i:]) == 0 {
			return args[i], slices.Concat(args[:i], args[i+1:])
		}
	}
	return "", args
}

func isHelpFlag(arg string) bool {
	return arg == "-h" || arg == "--h" || arg == "-help" || arg == "--help"
}

var (
	quotedValue = regexp.MustCompile(`^(invalid(?: boolean)? value) "(?:[^"\\]|\\.)*"`)
	oddFlag     = regexp.MustCompile(`(?s)^(flag provided but not defined|bad flag syntax): .*[^\w-].*`)
)

// withoutValues removes from an error of package flag what may be a misplaced URL with a password.
func withoutValues(err error) error {
	if errors.Is(err, flag.ErrHelp) {
		return err
	}
	return errors.New(oddFlag.ReplaceAllString(quotedValue.ReplaceAllString(err.Error(), "$1"), "$1"))
}

// parseOwnFlags parses the arguments of a command that has its own flags and help. If ok is false, it
// has printed the help, and the command must exit with code.
func parseOwnFlags(flags *flag.FlagSet, help string, args []string, stderr io.Writer) (code int, ok bool) {
	flags.SetOutput(io.Discard)
	err := flags.Parse(args)
	if err == nil {
		return exitDone, true
	}
	if !errors.Is(err, flag.ErrHelp) {
		code = exitFailure
		fmt.Fprintln(stderr, message(withoutValues(err)))
	}
	fmt.Fprint(stderr, help)
	flags.SetOutput(stderr)
	flags.PrintDefaults()
	return code, false
}
