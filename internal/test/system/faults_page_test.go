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
			affected = "those of this master"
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

✓ means that nothing is lost: calls can return errors until the failure is over, and then
everything continues. The other cells say what is lost. A test causes each of these failures on real
servers.

| Failure | session | ratelimit | ranking | lock |
|---|---|---|---|---|
MATRIX

## In every failure

These rules hold for one server, Sentinel and Cluster. [A Ring](#a-shard-of-a-ring-pauses) hides its
failures.

- **A failure is an error of its own.** It is never reported as 'ErrNotFound' or 'ErrNotAcquired'.
  'RequireUser' and 'Middleware' respond with 503, not with 401 or 429.
- **An unknown outcome has a name.** After 'ErrNoReply', Redis applied the change once or not at
  all. A timeout reported by a proxy counts as such. A queued 'Wait' asks again after a lost reply, so
  it can count its events more than once.
- **Rate limits have a failure policy.** 'Options.OnFailure' returns an error (the default), allows
  the event ('FailOpen'), denies it ('FailClosed') or counts it in memory ('FailLocal'). With
  'FailLocal', n processes allow about n times the limit.
- **A reservation can outlive its waiter.** After a crash or a lost reply, the events that 'Wait' has
  reserved stay counted: for a fixed window, up to about ten windows that begin within a minute.
- **A lost lock is noticed.** The context of its lease ends with 'ErrLost': at the next renewal, and
  after the TTL at the latest. The next holder has a larger fencing token, so a resource that
  rejects smaller ones is safe.
- **A failover can lose acknowledged writes.** Replication is asynchronous.

## A short outage stays short

These rules hold when Redis stalls, refuses connections, or replies READONLY or LOADING.

- **Waiting callers keep their place.** Callers queued in 'Limiter.Wait' outlive an outage of up to
  10 seconds, and then continue at the pace of the limit.
- **Finished work is recorded.** 'Once' keeps trying until shortly before its lease ends, or for 5
  seconds once its context is done. If it fails, the work can run again.
- **A timeout leaves nothing held.** If Redis executes an acquisition whose caller has given up, the
  lock or permit is released in the background.
- **A minority of servers does not stop 'Majority'.** It can pause once, for about a second.
- **Background failures are logged.** A failed renewal, release or clean-up that no caller sees is
  logged, with throttling, whether or not there is an observer.

## Each failure

DETAILS

## Rate limits during an outage

A limiter notices within a second that a server does not reply, and opens its circuit breaker.
From then on, 'OnFailure' decides within 100 µs, without a request to this server. Keys on other
servers of a cluster are not affected. The limiter probes the server in the background, and uses it
again within three seconds after it has recovered. After READONLY or NOREPLICAS the breaker opens
only for writes, so 'Peek' and existing blocks still work.

| Failure | Affected keys | The error contains |
|---|---|---|
OUTAGES
`
