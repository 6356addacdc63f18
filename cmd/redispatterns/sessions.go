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
		return report{found, func(p *page) {
			rows := [][]string{{"ID", "CREATED", "LAST SEEN", "EXPIRES", "DATA"}}
			for _, s := range found.Sessions {
				rows = append(rows, []string{s.ID, timestamp(s.Created), timestamp(s.LastSeen), timestamp(s.Expires), fields(s.Data)})
			}
			p.table(rows)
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
record even if it finds no session. With -all instead of USER, it ends every
session that has exactly this prefix.`,
	example: "42 -apply",
	flags:   []string{"all", "apply"},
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
		return report{logout, func(p *page) {
			rows := [][]string{{"ID"}}
			for _, id := range logout.IDs {
				rows = append(rows, []string{id})
			}
			p.table(rows)
			p.outcome(logout.Applied, "Ended", "end", "%s of user %q", count(len(logout.IDs), "session"), logout.User)
		}}, err
	},
}

func endEverybody(ctx context.Context, in *inspect.Inspector, r request) (report, error) {
	logout, err := in.EndAllSessions(ctx, r.prefix, r.apply)
	if err != nil && r.apply {
		err = fmt.Errorf("after ending %s: %w", count(logout.Sessions, "session"), err)
	}
	return report{logout, func(p *page) {
		p.outcome(logout.Applied, "Ended", "end", "%s with the prefix %q", count(logout.Sessions, "session"), r.prefix)
		for _, prefix := range logout.Spared {
			p.say("The sessions of another Store remain: repeat this with -prefix %q.", prefix)
		}
	}}, err
}
