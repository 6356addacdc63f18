//go:build !release02

package main

import (
	"context"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/lock"
)

func init() { additions["locks"] = append(additions["locks"], labels, results, locksWithoutPrefix) }

// labels reads the label of the step before, and releases its mutex by the token.
func labels(client redis.UniversalClient) {
	m := must(lock.New(client, &lock.Options{Label: own("host 東京 "), NoRenew: true})).Mutex("labeled").WithTTL(3 * time.Hour)
	if *step > 0 {
		status := must(m.Status(ctx))
		say("label", status.Label, status.TTL.Round(time.Hour))
		check(m.Release(ctx, kept("labeled")))
	}
	keep("labeled", must(m.TryLock(ctx)).Token())
	observer := must(lock.New(client, nil)).Mutex("labeled")
	await("the label", func() bool { return must(observer.Status(ctx)).Label != "" })
}

func results(client redis.UniversalClient) {
	once := must(lock.New(client, &lock.Options{TTL: time.Hour})).Once("orders", time.Hour)
	show := func(id string, value []byte) {
		result, called, err := once.Result(ctx, id, func(context.Context) ([]byte, error) { return value, nil })
		say("result", id, result, called, err != nil)
	}
	check(once.Forget(ctx, previous("forgotten")))
	for _, name := range []string{"bytes", "empty", "large", "forgotten", "no result"} {
		show(previous(name), []byte("again"))
	}
	show(own("bytes"), []byte("=!\x00\xff"))
	show(own("empty"), nil)
	show(own("forgotten"), []byte("first"))
	_, _, err := once.Result(ctx, own("large"), func(context.Context) ([]byte, error) { return make([]byte, 1<<20+1), nil })
	say("result too large", err != nil)
	must(once.Do(ctx, own("no result"), func(context.Context) error { return nil }))
}

func locksWithoutPrefix(client redis.UniversalClient) {
	locker := must(lock.New(client, &lock.Options{TTL: time.Hour, NoRenew: true, NoPrefix: true}))
	for _, name := range []string{"plain:mutex", "plain:{tag}mutex"} {
		passOn(locker.Mutex(name), strings.ReplaceAll(name, ":", "-")) // also the name of a file
	}
	permits := locker.Semaphore("plain:permits", 2)
	say("plain permits", acquired(permits.TryAcquire), must(permits.Status(ctx)).Holders)
}
