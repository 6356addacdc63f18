package system_test

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var write = flag.Bool("write", false, "write docs/guarantees.md")

// TestGuaranteesPage compares docs/guarantees.md with the faults, from which it is made.
func TestGuaranteesPage(t *testing.T) {
	t.Parallel()
	if *write {
		require.NoError(t, os.WriteFile(docs+"guarantees.md", []byte(guaranteesPage()), 0o644))
	}
	require.Equal(t, guaranteesPage(), readPage(t, "guarantees.md"), "run: go test ./internal/test/system -run TestGuaranteesPage -write")
}

func guaranteesPage() string {
	var matrix, details strings.Builder
	described := map[string]string{}
	for _, f := range faults {
		fmt.Fprintf(&matrix, "| [%s](#%s) |", f.name, anchor(f.name))
		fmt.Fprintf(&details, "### %s\n\n%s\n\n", f.name, wrap(f.story, ""))
		var effects strings.Builder
		for _, pattern := range patterns {
			cell := f.cells[pattern]
			fmt.Fprintf(&matrix, " %s |", cmp.Or(cell.loss, "✓"))
			fmt.Fprintln(&effects, wrap("- `"+pattern+"`: "+cell.text, "  "))
		}
		matrix.WriteString("\n")
		if other, ok := described[effects.String()]; ok {
			fmt.Fprintf(&details, "The effects are the same as when [%s](#%s).\n\n", other, anchor(other))
			continue
		}
		described[effects.String()] = f.name
		details.WriteString(effects.String() + "\n")
	}
	var outageRows strings.Builder
	for _, o := range outages {
		affected := "all"
		if o.oneShard {
			affected = "those on that primary"
		}
		fmt.Fprintf(&outageRows, "| %s | %s | %s |\n", o.name, affected, strings.Join(o.causes, ", or "))
	}
	return strings.NewReplacer(
		"'", "`", "MATRIX\n", matrix.String(), "DETAILS\n\n", details.String(), "OUTAGES\n", outageRows.String(),
	).Replace(guaranteesText)
}

var notInAnchor = regexp.MustCompile(`[^a-z0-9 -]`)

// anchor returns the fragment that GitHub gives to a heading.
func anchor(heading string) string {
	return strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(heading), ""), " ", "-")
}

// wrap breaks a text into lines of at most 100 characters.
func wrap(text, indent string) string {
	var b strings.Builder
	column := 0
	for i, word := range strings.Fields(text) {
		switch {
		case i == 0:
		case column+1+len(word) > 100:
			b.WriteString("\n" + indent)
			column = len(indent)
		default:
			b.WriteString(" ")
			column++
		}
		b.WriteString(word)
		column += len(word)
	}
	return b.String()
}

// guaranteesText is the page with ' instead of `, and with placeholders for the faults.
const guaranteesText = `<!-- Made by go test ./internal/test/system -run TestGuaranteesPage -write. Do not edit. -->

# What happens when Redis fails

The table shows what each package loses in each failure. A ✓ means that no data is lost. Calls may
still fail while the failure lasts. Tests cause each failure on real servers.

| Failure | session | ratelimit | ranking | lock |
|---|---|---|---|---|
MATRIX

## In every failure

These rules hold for one server, Sentinel and Cluster, but [not for a Ring](#a-shard-of-a-ring-pauses).

- **An outage is never reported as 'ErrNotFound' or 'ErrNotAcquired'.** 'RequireUser' and 'Middleware'
  respond with 503, not with 401 or 429.
- **Rate limits apply their ['OnFailure' policy](rate-limits.md#decide-what-happens-while-redis-is-down).**
- **A reservation can outlive its waiter.** After a crash or a lost reply, the events that 'Wait' has
  reserved stay counted: for a fixed window, up to about ten windows that begin within a minute.
- **A lost lock is noticed.** The context of the lease ends with 'ErrLost' at the next renewal, or after the
  TTL at the latest. The next holder has a larger fencing token.
- **Background failures are logged**, with throttling, whether or not there is an observer.

When Redis stalls, refuses connections, or replies READONLY or LOADING:

- Callers queued in 'Limiter.Wait' keep their places for up to 10 seconds.
- 'Once' keeps trying to record finished work until shortly before its lease ends, or for 5 seconds once
  its context is done. If that fails, the work can run again.
- If Redis executes an acquisition after its caller has given up, the lock is released in the background.
- A failing minority of servers pauses 'Majority' once, for about a second.

## Can I retry a call?

Idempotent commands have already been retried with backoff. Other writes are sent at most once. If the
reply is lost or a proxy reports a timeout, Redis may or may not have applied the write. Test for these
errors with 'errors.Is'; after any other, a retry is safe.

| Error | From, for example | A retry can | Instead |
|---|---|---|---|
| 'session.ErrNoReply' | 'Session.Update' | apply the change twice | reload the session, or use 'Save' |
| 'ratelimit.ErrNoReply' | 'Limiter.Allow' | count the event twice | let 'OnFailure' decide |
| 'ranking.ErrNoReply' | 'Leaderboard.Increment' | add the points twice | use 'IncrementOnce' or 'Set' |
| any error | 'Mutex.ForceUnlock' | evict the next holder | read 'Mutex.Status' first |

A queued 'Wait' does retry after a lost reply, so it can count its events twice. 'AllowAtMost' does
not ask again after a failure, so a lost reply leaves at most one batch counted.

An error matches 'context.DeadlineExceeded' only if your own context has expired. Timeouts of the library
say "no reply from Redis" or "no connection to Redis".

## Each failure

DETAILS

## Rate limits during an outage

Three consecutive slow failures, of at least 100 ms each, open the circuit breaker of a server. With the default
'Timeout', that takes one caller 1.5 seconds, and concurrent callers less than a second. 'OnFailure' then
applies immediately to the keys on that server. A background probe closes the breaker within three seconds of
recovery. READONLY and NOREPLICAS open it only for writes, so 'Peek' and existing blocks still work.

| Failure | Affected keys | The error contains |
|---|---|---|
OUTAGES
`
