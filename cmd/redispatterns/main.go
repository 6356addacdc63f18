// Redispatterns is a command-line tool that inspects and repairs the sessions, rate limits, locks and
// leaderboards that this module stores in Redis. It also checks the server's settings.
//
// Usage:
//
//	redispatterns COMMAND [flags]
//
// Run it without arguments for a list of commands, and see docs/operating.md for common tasks. No
// command changes data without the -apply flag.
package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"slices"
	"strings"
	"syscall"

	"github.com/redis/go-redis/v9/logging"
)

// This package only parses flags and prints. Packages inspect, upgrade and check do the work.

// Exit codes.
const (
	exitDone     = 0 // success; without -apply, the change is possible
	exitNotFound = 1 // the named thing does not exist
	exitFindings = 1 // check has findings, or upgrade has left keys alone
	exitFailure  = 2 // a failure, or wrong usage
)

var commands = []command{
	usageCommand,
	sessionsList, sessionsEnd,
	limitsList, limitsShow, limitsReset,
	locksList, locksShow, locksRelease, locksForget,
	boardsList, boardsTop, boardsShow, boardsRemove,
}

func main() {
	logging.Disable() // go-redis logs each failed dial, which the error reports anyway
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal kills the process
	os.Exit(dispatch(ctx, os.Args[1:], os.Stdout, os.Stderr))
}

// dispatch runs the command that args name, and returns the exit code. The context ends on SIGINT or SIGTERM.
func dispatch(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	if len(args) > 0 && args[0] == "help" {
		args = slices.Concat(args[1:], []string{"-h"})
	}
	name, args := cutWord(args)
	if name == "" && slices.ContainsFunc(args, isVersionFlag) {
		name, args = "version", slices.DeleteFunc(slices.Clone(args), isVersionFlag)
	}
	switch name {
	case "version":
		return runVersion(args, stdout, stderr)
	case "check":
		return runCheck(ctx, args, stdout, stderr)
	case "upgrade":
		return runUpgrade(ctx, args, stdout, stderr)
	}
	verb, afterVerb := cutWord(args)
	var verbs []string
	for _, c := range commands {
		switch group, own, _ := strings.Cut(c.name, " "); {
		case group != name:
		case own == "":
			return c.execute(ctx, args, stdout, stderr)
		case own == verb:
			return c.execute(ctx, afterVerb, stdout, stderr)
		default:
			verbs = append(verbs, own)
		}
	}
	// No wrong argument is quoted, because it may be a misplaced URL with a password.
	switch {
	case name != "" && verbs == nil:
		fmt.Fprintln(stderr, "redispatterns: the first argument is not a command")
	case verb == "" && slices.ContainsFunc(args, isHelpFlag):
		printCommands(stdout)
		return exitDone
	case name != "":
		fmt.Fprintf(stderr, "redispatterns: %s must be followed by one of: %s\n", name, strings.Join(verbs, ", "))
	}
	printCommands(stderr)
	return exitFailure
}

func printCommands(w io.Writer) {
	fmt.Fprint(w, "Usage: redispatterns COMMAND [flags]\n\n")
	const line = "  %-26s %s\n"
	for _, c := range commands {
		fmt.Fprintf(w, line, c.synopsis(), c.summary)
	}
	fmt.Fprintf(w, line, "check", "report settings of Redis that endanger sessions, limits, boards or locks")
	fmt.Fprintf(w, line, "upgrade", "convert the data of release 0.1")
	fmt.Fprintf(w, line, "version", "print the versions of this program and of Go")
	fmt.Fprint(w, `
Select the server with -url or REDIS_URL. No command changes anything without -apply.
Run redispatterns COMMAND -h for the flags of a command.

Example:
  redispatterns limits show api user42 -url redis://localhost:6379
`)
}
