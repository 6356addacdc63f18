package inspect

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/keyscan"
	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/topology"
)

// askPrimaries calls ask concurrently for every primary, and returns the answers in no particular order.
// A dead primary without slots has no answer.
func askPrimaries[T any](ctx context.Context, in *Inspector, ask func(*rediscall.Client) (T, error)) ([]T, error) {
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	primaries, err := topology.Primaries(limited, in.Client)
	if err != nil {
		return nil, err
	}
	var mu sync.Mutex
	var answers []T
	errs := make([]error, len(primaries))
	var calls sync.WaitGroup
	for i, primary := range primaries {
		c, err := rediscall.NewClient(primary, timeout)
		if err != nil {
			errs[i] = err
			continue
		}
		calls.Go(func() {
			answer, err := ask(c)
			if err != nil && keyscan.IsRetired(ctx, in.Client, timeout, primary, primaries) {
				return
			}
			mu.Lock()
			defer mu.Unlock()
			answers, errs[i] = append(answers, answer), err
		})
	}
	calls.Wait()
	return answers, cmp.Or(errs...)
}

// placement returns a text that changes whenever a scan can miss a key: after a failover, and when a key or a
// slot moves to another primary. What a server refuses to tell is left out.
func (in *Inspector) placement(ctx context.Context) (string, error) {
	primaries, err := askPrimaries(ctx, in, func(c *rediscall.Client) ([]string, error) {
		info, err := rediscall.Do(ctx, c, "", redis.NewStringCmd, "info", "server", "commandstats")
		if err != nil && !rediscall.IsServerError(err) {
			return nil, err
		}
		var facts []string
		for line := range strings.Lines(info) {
			// MIGRATE sends RESTORE-ASKING for each key, long before the slot map changes.
			if strings.HasPrefix(line, "run_id:") || strings.HasPrefix(line, "cmdstat_restore-asking:") {
				facts = append(facts, line)
			}
		}
		if !topology.IsCluster(in.Client) {
			return facts, nil
		}
		shards, err := rediscall.Do(ctx, c, "", redis.NewClusterShardsCmd, "cluster", "shards")
		if err != nil && !rediscall.IsServerError(err) {
			return nil, err
		}
		for _, shard := range shards {
			for _, node := range shard.Nodes {
				facts = append(facts, fmt.Sprintln(node.ID, shard.Slots))
			}
		}
		return facts, nil
	})
	facts := slices.Concat(primaries...)
	slices.Sort(facts)
	return strings.Join(facts, ""), err
}

// OtherDatabases returns the server's other databases that have keys, within the budget of a hint.
func (in *Inspector) OtherDatabases(ctx context.Context) (others []int, err error) {
	err = in.searchForHint(ctx, func(ctx context.Context, in *Inspector) (err error) {
		others, err = in.otherDatabases(ctx)
		return err
	})
	return others, err
}

// otherDatabases returns none for a Cluster, which has only one database.
func (in *Inspector) otherDatabases(ctx context.Context) (others []int, _ error) {
	_, own, ok := topology.Database(in.Client)
	if !ok {
		return nil, nil
	}
	info := redis.NewStringCmd(ctx, "info", "keyspace")
	if err := in.pipeline(ctx, "", info); err != nil {
		return nil, err
	}
	for line := range strings.Lines(info.Val()) {
		var db int
		if _, err := fmt.Sscanf(line, "db%d:", &db); err == nil && db != own {
			others = append(others, db)
		}
	}
	return others, nil
}
