package main

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"strings"

	"github.com/redispatterns/redispatterns/cmd/redispatterns/internal/inspect"
	"github.com/redispatterns/redispatterns/internal/connect"
)

// A command shows or changes stored data through package inspect. To add one, list it in commands.
type command struct {
	name           string   // one or two words, such as "sessions list"
	args           []string // names of the arguments
	summary        string
	details        string
	example        string   // example arguments, without the name
	flags          []string // flags besides -url, -json and -prefix
	prefix         prefixFlag
	all            string // usage of -all, which stands in for the last argument
	acceptsAddress bool   // whether an IP address alone may stand in for the arguments
	run            func(context.Context, *inspect.Inspector, request) (report, error)
}

// A prefixFlag says what -prefix means for a command.
type prefixFlag struct {
	initial      string
	usage        string
	mayBeEmpty   bool // whether an empty prefix means Options.NoPrefix
	replacesName bool // whether the flag replaces the first argument
}

// optionsPrefix returns the flag for a package's Options.Prefix.
func optionsPrefix(initial string) prefixFlag {
	return prefixFlag{initial: initial, usage: fmt.Sprintf("the `PREFIX` in the application's options (default %q)", initial)}
}

// orNoPrefix returns the same flag for a command that names one lock or board.
func (p prefixFlag) orNoPrefix() prefixFlag {
	p.mayBeEmpty, p.usage = true, p.usage+"; empty for NoPrefix"
	return p
}

// A report is the result of a command, as JSON and as text.
type report struct {
	json any
	text func(*page)

	needsHints bool // whether the text ends with the hints of whereElse, as a "not found" error does
}

func (c command) synopsis() string { return strings.Join(append([]string{c.name}, c.args...), " ") }

func (c command) printHelp(w io.Writer) {
	fmt.Fprintf(w, "Usage: redispatterns %s [flags]\n\n%s\n\nExample:\n  redispatterns %s\n\nFlags:\n",
		c.synopsis(), c.details, strings.TrimSpace(c.name+" "+c.example))
	flags := c.flagSet(new(request))
	flags.SetOutput(w)
	flags.PrintDefaults()
	if len(c.args) > 0 {
		fmt.Fprint(w, "\nAn argument that begins with a dash must follow --.")
	}
	fmt.Fprint(w, "\nExit codes: 0 done, 1 the named thing does not exist, 2 wrong usage or a failure.\n")
}

// execute runs c with the arguments after its name, and returns the exit code.
func (c command) execute(ctx context.Context, args []string, stdout, stderr io.Writer) int {
	r, err := c.parse(args)
	if errors.Is(err, flag.ErrHelp) {
		c.printHelp(stdout)
		return exitDone
	}
	if err != nil {
		fmt.Fprintf(stderr, "redispatterns: %s: %s\nUsage: redispatterns %s [flags]; -h lists the flags.\n", c.name, message(err), c.synopsis())
		return exitFailure
	}
	fail := func(err error) { fmt.Fprintf(stderr, "redispatterns: %s: %s\n", c.name, message(err)) }

	code := exitDone
	result, err := c.connectAndRun(ctx, r, stderr)
	if err != nil {
		fail(err)
		result = report{json: map[string]string{"error": message(err)}, text: func(*page) {}}
		code = exitFailure
		if errors.Is(err, inspect.ErrNotFound) {
			code = exitNotFound
		}
	}
	if r.json {
		err = writeJSON(stdout, result.json)
	} else {
		p := page{w: bufio.NewWriter(stdout)}
		result.text(&p)
		err = p.w.Flush()
	}
	if err != nil {
		fail(fmt.Errorf("print the result: %w", err))
		return exitFailure
	}
	return code
}

func (c command) connectAndRun(ctx context.Context, r request, stderr io.Writer) (report, error) {
	client, err := connect.Open(ctx, r.url)
	if err != nil {
		return report{}, err
	}
	defer client.Close()
	in := &inspect.Inspector{Client: client}
	if isTerminal(stderr) {
		line := newProgress(stderr)
		defer line.erase()
		in.Progress = line.show
	}
	result, err := c.run(ctx, in, r)
	switch {
	case errors.Is(err, inspect.ErrNotFound):
		for _, hint := range whereElse(ctx, in, r) {
			err = fmt.Errorf("%w; %s", err, hint)
		}
	case err == nil && result.needsHints:
		text, hints := result.text, whereElse(ctx, in, r)
		result.text = func(p *page) {
			text(p)
			for _, hint := range hints {
				p.say("Hint: %s.", hint)
			}
		}
	case err == nil:
	case ctx.Err() != nil && r.apply:
		err = errors.New("interrupted; the change may be incomplete, so repeat the command")
	case ctx.Err() != nil:
		err = errors.New("interrupted")
	}
	return result, err
}
