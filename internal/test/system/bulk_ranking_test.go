package system_test

import (
	"context"
	"fmt"
	"iter"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
)

// denseBoard returns a board into which more than 8000 members are merged in chunks.
func denseBoard(t *testing.T, client redispatterns.Client, name string) *ranking.Leaderboard {
	opts := &ranking.Options{Ties: ranking.Dense, Timeout: redistest.Patience}
	return redistest.Must[*ranking.Leaderboard](t)(ranking.New(client, name, opts))
}

// tiedPlayers returns n entries, and calls last before it ends.
func tiedPlayers(n int, last func()) iter.Seq2[ranking.Entry, error] {
	return func(yield func(ranking.Entry, error) bool) {
		for i := range n {
			if !yield(ranking.Entry{Member: fmt.Sprint("player:", i), Score: 1}, nil) {
				return
			}
		}
		last()
	}
}

// beforeScript returns a hook that calls f before the nth script. It counts EVALSHA, with which each call
// of a script begins, so the script cache does not change which one that is.
func beforeScript(t *testing.T, n int, f func()) redistest.Around {
	fire := redistest.MustFire(t)
	return func(cmds []redis.Cmder, send func() error) error {
		if cmds[0].Name() == "evalsha" {
			if n--; n == 0 {
				fire()
				f()
			}
		}
		return send()
	}
}

// A ZSCAN cursor is valid only in the process that issued it. These takeovers lose no write, so Merge
// has to notice them by itself.
func TestMergeAcrossTakeover(t *testing.T) {
	redistest.Slow(t)
	t.Parallel()
	const members, key = 9000, "ranking:{g}day"
	for name, begin := range map[string]func(t *testing.T) (c redis.UniversalClient, takeOver func()){
		"Cluster": func(t *testing.T) (redis.UniversalClient, func()) {
			cluster := redistest.Replicated(t, time.Minute)
			return cluster.Client(t), func() { assert.NoError(t, cluster.Failover(ctx, key)) }
		},
		"slot move": func(t *testing.T) (redis.UniversalClient, func()) {
			cluster := redistest.OwnCluster(t, 3, time.Minute)
			return cluster.Client(t), func() { cluster.HoldMigration(t, key, redistest.KeysOnNewMaster)() }
		},
		"Sentinel": func(t *testing.T) (redis.UniversalClient, func()) {
			s := redistest.Sentinels(t, 1)
			return s.Client(t), func() {
				assert.NoError(t, s.Master.Replicated(ctx, 1))
				assert.NoError(t, s.Failover(ctx))
				s.Master.Kill()
				probe := s.Client(t)
				redistest.Eventually(t, func() bool { return probe.Set(ctx, "probe", 1, 0).Err() == nil }, "a new master")
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			client, takeOver := begin(t)
			source, target := denseBoard(t, client, "{g}day"), denseBoard(t, client, "{g}week")
			require.NoError(t, source.Replace(ctx, tiedPlayers(members, func() {})))
			client.AddHook(beforeScript(t, 6, takeOver))
			err := target.Merge(ctx, ranking.Sum, source)
			if err != nil { // the client may need too long to find the new master
				t.Log(err)
				require.False(t, rediscall.IsPermanent(err), "%v", err)
				redistest.Eventually(t, func() bool { return target.Merge(ctx, ranking.Sum, source) == nil }, "a merge")
			}
			require.Equal(t, members, redistest.Must[int](t)(target.Count(ctx)))
		})
	}
}

// Hundreds of calls have staged a chunk when Redis fails for two seconds. Each swaps in all or nothing,
// deletes its temporary keys, and works when it is repeated.
func TestStagedBoardsInAShortOutage(t *testing.T) {
	redistest.Slow(t)
	t.Parallel()
	const callers, merges, members = 200, 4, 1001
	for _, outage := range redistest.Outages {
		t.Run(string(outage), func(t *testing.T) {
			t.Parallel()
			s := redistest.Real(t)
			admin, network, tag := s.Client(t), s.Network(t), redistest.ID()
			settings := func(o *redis.Options) { o.ContextTimeoutEnabled, o.ReadTimeout = true, redistest.Patience }
			shared := network.Client(t, settings)
			require.NoError(t, denseBoard(t, admin, tag+"source").Replace(ctx, tiedPlayers(members, func() {})))

			var staged, ended sync.WaitGroup
			began, errs := make(chan struct{}), make([]error, callers)
			boards, calls := make([]*ranking.Leaderboard, callers), make([]func(context.Context) error, callers)
			for i := range callers {
				pause := sync.OnceFunc(func() { staged.Done(); <-began })
				if name := fmt.Sprint(tag, ":", i); i < merges {
					own := network.Client(t, settings)
					own.AddHook(beforeScript(t, 4, pause))
					boards[i] = denseBoard(t, own, name)
					sources := slices.Repeat([]*ranking.Leaderboard{denseBoard(t, own, tag+"source")}, 8)
					calls[i] = func(ctx context.Context) error { return boards[i].Merge(ctx, ranking.Max, sources...) }
				} else {
					opts := &ranking.Options{Timeout: redistest.Patience}
					boards[i] = redistest.Must[*ranking.Leaderboard](t)(ranking.New(shared, name, opts))
					calls[i] = func(ctx context.Context) error { return boards[i].Replace(ctx, tiedPlayers(members, pause)) }
				}
				staged.Add(1)
				ended.Go(func() { errs[i] = calls[i](ctx); pause() })
			}
			staged.Wait()
			over := network.Interrupt(outage, 2*time.Second)
			close(began)
			ended.Wait()
			<-over

			for _, kind := range []string{"staged", "removals"} {
				require.Empty(t, admin.Keys(ctx, "ranking:~"+kind+":*"+tag+"*").Val())
			}
			for i, b := range boards {
				if errs[i] != nil {
					require.NotEqual(t, redistest.Stall, outage, "a stall only delays: %v", errs[i])
					require.Zero(t, admin.Exists(ctx, fmt.Sprint("ranking:", tag, ":", i)).Val(), errs[i])
					if i > merges { // one call of each kind shows the progress
						continue
					}
					require.NoError(t, calls[i](ctx))
				}
				require.Equal(t, members, redistest.Must[int](t)(b.Count(ctx)))
			}
		})
	}
}
