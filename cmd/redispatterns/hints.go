package main

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/redispatterns/redispatterns/cmd/redispatterns/internal/inspect"
)

// A command that finds or changes nothing, or less than its name suggests, says what it has left out and which
// flag reaches it. This file has the parts that several commands share.

// whereElse returns the common reasons why a command may have looked in the wrong place.
func whereElse(ctx context.Context, in *inspect.Inspector, r request) (hints []string) {
	if r.given["prefix"] && r.prefix != "" && !strings.HasSuffix(r.prefix, ":") {
		hints = append(hints, fmt.Sprintf("the prefix has no final colon, so try -prefix %q", r.prefix+":"))
	}
	if r.namespace != "" && !strings.HasSuffix(r.namespace, ":") {
		hints = append(hints, fmt.Sprintf("the namespace has no final colon, so try -namespace %q", r.namespace+":"))
	}
	databases, err := in.OtherDatabases(ctx)
	if errors.Is(err, inspect.ErrCutShort) {
		hints = append(hints, fmt.Sprintf("the search for other databases %s, but redispatterns usage names them", howSearchEnded(err)))
	}
	for _, db := range databases {
		hints = append(hints, fmt.Sprintf("database %d has keys too, so try a URL that ends in /%[1]d", db))
	}
	return hints
}

// howSearchEnded describes the error of a search for a hint, as the predicate of a sentence.
func howSearchEnded(err error) string {
	if errors.Is(err, inspect.ErrCutShort) {
		return "was " + message(err)
	}
	return "failed: " + message(err)
}

// sayEach prints a paragraph for each prefix of a list. The format takes the prefix.
func (p *page) sayEach(prefixes inspect.PrefixList, format string) {
	for _, prefix := range prefixes {
		p.say(format, prefix)
	}
	if prefixes.IsFull() {
		p.say("There may be more than these %d.", len(prefixes))
	}
}

const ownPrefixHint = "If the application sets Options.Prefix, pass it as -prefix; redispatterns usage lists the prefixes in use."
