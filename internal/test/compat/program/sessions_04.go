//go:build !release02 && !release03

package main

import (
	"slices"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/session"
)

func init() { additions["sessions"] = append(additions["sessions"], remembered) }

// remembered continues sessions that have a lifetime of their own, and finds them all by a scan.
func remembered(client redis.UniversalClient) {
	const day = 24 * time.Hour
	store := must(session.New[account](client, &session.Options{
		Prefix: "session:remembered:", UserField: "user", RememberLifetime: 20 * day, Timeout: patient,
	}))
	if *step > 0 {
		for _, name := range []string{"week", "capped"} {
			sess := must(store.Load(ctx, kept(previous(name))))
			check(sess.Update(ctx, visit))
			say("remembered", name, time.Until(sess.ExpiresAt).Round(time.Hour))
		}
	}
	keep(own("week"), must(store.Remember(ctx, newAccount(own("week")), 7*day)).Token())
	keep(own("capped"), must(store.Remember(ctx, newAccount(own("capped")), 30*day)).Token())

	var users []string
	for sess, err := range store.All(ctx) {
		users = append(users, must(sess, err).Data.User)
	}
	slices.Sort(users)
	say("all sessions", users)
}
