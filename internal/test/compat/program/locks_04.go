//go:build !release02 && !release03

package main

import (
	"context"
	"errors"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/lock"
)

func init() { additions["locks"] = append(additions["locks"], runningWork) }

// runningWork ends the step in the middle of the work of a Once, as a crash would. The next step finds
// that work running, with its label.
func runningWork(client redis.UniversalClient) {
	once := must(lock.New(client, &lock.Options{TTL: time.Hour, Label: own("worker")})).Once("imports", time.Hour)
	finish := func(context.Context) error { return nil }
	for _, id := range []string{previous("running"), previous("done")} {
		status := must(once.Status(ctx, id))
		called, err := once.TryDo(ctx, id, finish)
		say("once", id, status, called, errors.Is(err, lock.ErrNotAcquired))
	}
	must(once.TryDo(ctx, own("done"), finish))

	go func() { must(once.Do(ctx, own("running"), func(context.Context) error { select {} })) }()
	observer := must(lock.New(client, nil)).Once("imports", time.Hour)
	await("the label of the work", func() bool { return must(observer.Status(ctx, own("running"))).Label != "" })
}
