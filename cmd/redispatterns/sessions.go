package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/redispatterns/redispatterns/cmd/redispatterns/internal/inspect"
	"github.com/redispatterns/redispatterns/internal/format/sessionfmt"
)

var sessionsList = command{
	name: "sessions list", args: []string{"USER"},
	summary: "list the sessions of a user",
	details: `Lists the sessions of a user, without their secrets. USER is the value of the
Store's UserField; a Store without one does not index its sessions.`,
	example: "42 -data",
	flags:   []string{"data"},
	prefix:  optionsPrefix(sessionfmt.DefaultPrefix),
	run: func(ctx context.Context, in *inspect.Inspector, r request) (report, error) {
		found, err := in.ListSessions(ctx, r.prefix, r.args[0], r.data)
		others, err := findOtherStores(ctx, in, r, err)
		result := struct {
			inspect.UserSessions
			otherStores
		}{found, others}
		return report{json: result, text: func(p *page) {
			rows := [][]string{{"ID", "CREATED", "LAST SEEN", "EXPIRES", "DATA"}}
			for _, s := range found.Sessions {
				rows = append(rows, []string{s.ID, timestamp(s.Created), timestamp(s.LastSeen), timestamp(s.Expires), fields(s.Data)})
			}
			p.table(rows)
			others.print(p)
		}}, err
	},
}

// fields writes the values of a session as name="value".
func fields(data map[string]string) string {
	var pairs []string
	for _, name := range slices.Sorted(maps.Keys(data)) {
		pairs = append(pairs, fmt.Sprintf("%s=%q", escape(name), data[name]))
	}
	return strings.Join(pairs, " ")
}

var sessionsEnd = command{
	name: "sessions end", args: []string{"USER"},
	summary: "log out a user, or everybody with -all",
	details: `Logs a user out of all devices, as Store.EndAll does. It writes the revocation
record even if it finds no session.

With -all instead of USER, it ends every session of the Store with exactly this
prefix, and names the Stores that remain. To confirm, repeat the command without
-apply: it counts the sessions that exist.`,
	example: "42 -apply",
	flags:   []string{"all", "apply"},
	all:     "end every session of one Store; stands in for USER",
	prefix:  optionsPrefix(sessionfmt.DefaultPrefix),
	run: func(ctx context.Context, in *inspect.Inspector, r request) (report, error) {
		if r.all {
			return endEverybody(ctx, in, r)
		}
		logout, err := in.EndSessions(ctx, r.prefix, r.args[0], r.apply)
		if errors.Is(err, inspect.ErrNotFound) && logout.Applied {
			err = fmt.Errorf("%w; the revocation record was written all the same", err)
		} else if errors.Is(err, inspect.ErrNotFound) {
			err = fmt.Errorf("%w; -apply would write the revocation record all the same", err)
		}
		others, err := findOtherStores(ctx, in, r, err)
		result := struct {
			inspect.Logout
			otherStores
		}{logout, others}
		return report{json: result, text: func(p *page) {
			rows := [][]string{{"ID"}}
			for _, id := range logout.IDs {
				rows = append(rows, []string{id})
			}
			p.table(rows)
			p.outcome(logout.Applied, "Ended", "end", "%s of user %q", count(len(logout.IDs), "session"), logout.User)
			others.print(p)
		}}, err
	},
}

// otherStores says where else a user has sessions.
type otherStores struct {
	Prefixes inspect.PrefixList `json:"other_stores,omitempty"`
	Error    string             `json:"other_stores_error,omitempty"`

	searchErr error
}

const allStoresHint = "sessions end -all, without -apply, searches all keys and names every Store"

// findOtherStores searches after a command for one user, and adds the result to its error if that is "not found".
// A failed search does not fail the command, whose own work is done.
func findOtherStores(ctx context.Context, in *inspect.Inspector, r request, commandErr error) (otherStores, error) {
	if commandErr != nil && !errors.Is(commandErr, inspect.ErrNotFound) {
		return otherStores{}, commandErr
	}
	prefixes, err := in.OtherStoresOf(ctx, r.prefix, r.args[0])
	others := otherStores{Prefixes: prefixes, searchErr: err}
	if err != nil {
		others.Error = message(err)
	}
	if commandErr != nil {
		for _, prefix := range prefixes {
			commandErr = fmt.Errorf("%w; the user has sessions under -prefix %q", commandErr, prefix)
		}
		if err != nil {
			commandErr = fmt.Errorf("%w; the search for other Stores %s; %s", commandErr, howSearchEnded(err), allStoresHint)
		}
	}
	return others, commandErr
}

func (o otherStores) print(p *page) {
	p.sayEach(o.Prefixes, "The user has sessions in another Store: repeat this with -prefix %q.")
	if o.searchErr != nil {
		p.say("Other Stores need a call with their -prefix. The search for them %s; %s.", howSearchEnded(o.searchErr), allStoresHint)
	}
}

func endEverybody(ctx context.Context, in *inspect.Inspector, r request) (report, error) {
	logout, err := in.EndAllSessions(ctx, r.prefix, r.apply)
	if err != nil && r.apply {
		err = fmt.Errorf("after ending %s: %w", count(logout.Sessions, "session"), err)
	}
	return report{json: logout, needsHints: logout.Sessions == 0, text: func(p *page) {
		p.outcome(logout.Applied, "Ended", "end", "%s with the prefix %q", count(logout.Sessions, "session"), r.prefix)
		const remains = "The sessions of another Store remain: repeat this with -prefix %q."
		p.sayEach(logout.Spared, remains)
		p.sayEach(logout.Elsewhere, remains)
		if logout.SearchError != "" {
			p.say("The search for other Stores was %s; %s.", logout.SearchError, allStoresHint)
		}
		if logout.Unreadable {
			p.say("The ACL hides other keys that are named like sessions. Another Store may remain: grant its keys, and pass its -prefix.")
		}
	}}, err
}
