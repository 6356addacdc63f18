// Redispatterns is the operator's tool for a Redis that the packages of this module use. Run it
// without arguments for a list of its commands.
package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/redis/go-redis/v9/logging"
)

// A subcommand returns the exit code of the process. Its context ends on SIGINT or SIGTERM.
type subcommand struct {
	name, summary string
	run           func(ctx context.Context, args []string, stdout, stderr io.Writer) int
}

var subcommands = []subcommand{
	{"check", "report settings of Redis that endanger sessions, limits, boards or locks", runCheck},
	{"upgrade", "convert the data of release 0.1", runUpgrade},
}

func main() {
	logging.Disable() // go-redis logs each failed dial, which the error reports anyway
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	context.AfterFunc(ctx, stop) // a second signal kills the process
	os.Exit(dispatch(ctx, os.Args[1:], os.Stdout, os.Stderr))
}

func dispatch(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	if len(args) == 0 {
		printCommands(stderr)
		return 2
	}
	for _, command := range subcommands {
		if command.name == args[0] {
			return command.run(ctx, args[1:], stdout, stderr)
		}
	}
	switch args[0] {
	case "help", "-h", "-help", "--help":
		printCommands(stdout)
		return 0
	}
	// The argument is not quoted, because it may be a misplaced URL with a password.
	fmt.Fprintln(stderr, "redispatterns: the first argument is not a command")
	printCommands(stderr)
	return 2
}

func printCommands(w io.Writer) {
	fmt.Fprint(w, "Usage: redispatterns COMMAND [flags]\n\n")
	for _, command := range subcommands {
		fmt.Fprintf(w, "  %-8s %s\n", command.name, command.summary)
	}
	fmt.Fprint(w, "\nRun redispatterns COMMAND -h for the flags of a command.\n")
}
