//go:build !release02

package main

import (
	"errors"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/session"
)

func init() { additions["sessions"] = append(additions["sessions"], jsonFields, revocations) }

type shopper struct {
	Cart    []string       `redis:"cart,json"`
	Amounts map[string]int `redis:"amounts,json"`
	Address *address       `redis:"address,json"`
}

type address struct{ City string }

func jsonFields(client redis.UniversalClient) {
	store := must(session.New[shopper](client, &session.Options{Prefix: "session:shop:", Timeout: patient}))
	if *step == 0 {
		keep("shopper", must(store.Start(ctx, shopper{Amounts: map[string]int{}})).Token())
	}
	sess := must(store.Peek(ctx, kept("shopper")))
	say("shopper", sess.Data.Cart, sess.Data.Amounts, sess.Data.Address)
	check(sess.Reload(ctx))
	sess.Data.Cart = append(sess.Data.Cart, own("<茶>"))
	sess.Data.Amounts[own("tea")] = *step
	sess.Data.Address = &address{own("city")}
	check(sess.Save(ctx))
}

// revocations logs a user out whose index was evicted, so that only the revocation record ends the
// sessions. The next step is the first to use them.
func revocations(client redis.UniversalClient) {
	const user = "evicted"
	store := must(session.New[account](client, &session.Options{UserField: "user", IdleTimeout: time.Hour, Timeout: patient}))
	if *step > 0 {
		for _, name := range []string{"revoked", "excepted", "later"} {
			say(user, name, renews(client, store, previous(name)))
		}
	}
	if *step > 1 {
		say(user, "excepted after its revocation", renews(client, store, previous("too late")))
	}

	start := func(name string) string {
		sess := must(store.Start(ctx, newAccount(user)))
		keep(own(name), sess.Token())
		keep(own(name)+"-id", sess.ID)
		return sess.ID
	}
	start("revoked")
	start("unused")
	except := []string{start("excepted")}
	if *step > 0 {
		keep(own("too late"), kept(previous("unused")))
		keep(own("too late")+"-id", kept(previous("unused")+"-id"))
		except = append(except, kept(previous("unused")+"-id"))
	}
	check(client.Del(ctx, "session:~user:"+user).Err())
	check(store.EndAll(ctx, user, except...))
	start("later")
}

// renews reports whether a session outlives a renewal, at which the revocation record is read.
func renews(client redis.UniversalClient, store *session.Store[account], name string) bool {
	check(client.PExpire(ctx, "session:"+kept(name+"-id"), 10*time.Minute).Err())
	_, err := store.Load(ctx, kept(name))
	if errors.Is(err, session.ErrNotFound) {
		return false
	}
	check(err)
	return true
}
