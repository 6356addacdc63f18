package main

import (
	"cmp"
	"flag"
	"fmt"
	"io"
	"runtime"
	"runtime/debug"
)

const versionHelp = `Usage: redispatterns version [flags]

Prints the version of the module that this program was built from, and the
version of Go. It does not connect to Redis.

Example:
  redispatterns version

Flags:
`

func runVersion(args []string, stdout, stderr io.Writer) int {
	flags := flag.NewFlagSet("redispatterns version", flag.ContinueOnError)
	asJSON := flags.Bool("json", false, "print one JSON document")
	flags.String("url", "", "a `URL` that is ignored, so that a shell alias may always pass it")
	if code, ok := parseOwnFlags(flags, versionHelp, args, stderr); !ok {
		return code
	}
	if flags.NArg() > 0 {
		fmt.Fprintln(stderr, "redispatterns: version: expected no arguments")
		return exitFailure
	}
	var err error
	if *asJSON {
		err = writeJSON(stdout, map[string]string{"version": moduleVersion(), "go": runtime.Version()})
	} else {
		_, err = fmt.Fprintln(stdout, "redispatterns", moduleVersion(), runtime.Version())
	}
	if err != nil {
		fmt.Fprintln(stderr, "redispatterns: version: print the result:", message(err))
		return exitFailure
	}
	return exitDone
}

// moduleVersion returns a version such as "v0.5.0", or "(devel)" if the build does not record one.
func moduleVersion() string {
	const unknown = "(devel)"
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return unknown
	}
	return cmp.Or(info.Main.Version, unknown)
}

func isVersionFlag(arg string) bool { return arg == "-version" || arg == "--version" }
