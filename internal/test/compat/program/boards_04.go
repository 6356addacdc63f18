//go:build !release02 && !release03

package main

import (
	"context"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/ranking"
)

func init() { additions["boards"] = append(additions["boards"], removalsDuringMerge) }

// removalsDuringMerge ends the step in the middle of a large Merge, as a crash would. The next step
// removes a member, and must leave a note for each such merge in the log of removals.
func removalsDuringMerge(client redis.UniversalClient) {
	const log = "ranking:~removals:ranking:{merge}:target"
	opts := &ranking.Options{Ties: ranking.Dense, Timeout: patient} // Dense merges in chunks from 8000 members on
	source := must(ranking.New(client, "{merge}:source", &ranking.Options{Timeout: patient}))
	if *step == 0 {
		check(source.Replace(ctx, entries(8100, func() {})))
	}
	check(must(ranking.New(client, "{merge}:target", opts)).Remove(ctx, own("cheater")))

	// In the log, merges have negative scores and notes have positive ones.
	say("notes of removals", must(client.ZCount(ctx, log, "0", "+inf").Result()))

	crashing, crashed := connect("boards"), make(chan struct{})
	crashing.AddHook(beforeCommand(func() {
		if must(client.ZCount(ctx, log, "-inf", "0").Result()) > int64(*step) { // This merge has registered.
			close(crashed)
			select {}
		}
	}))
	target, from := must(ranking.New(crashing, "{merge}:target", opts)), must(ranking.New(crashing, "{merge}:source", nil))
	go func() { panic(target.Merge(ctx, ranking.Sum, from)) }()
	<-crashed
}

// beforeCommand is a hook that runs before each single command.
type beforeCommand func()

func (beforeCommand) DialHook(next redis.DialHook) redis.DialHook { return next }

func (beforeCommand) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

func (f beforeCommand) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		f()
		return next(ctx, cmd)
	}
}
