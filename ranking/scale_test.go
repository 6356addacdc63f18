package ranking_test

import (
	"context"
	"fmt"
	"iter"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
)

func player(i int) string { return fmt.Sprintf("player:%07d", i) }

// randomPlayers returns n members with scores from 0 to less than scores.
func randomPlayers(n, scores int) iter.Seq2[ranking.Entry, error] {
	return func(yield func(ranking.Entry, error) bool) {
		random := rand.New(rand.NewPCG(1, 1))
		for i := range n {
			if !yield(entry(0, player(i), float64(random.IntN(scores))), nil) {
				return
			}
		}
	}
}

// A job is a call that handles many members.
type job struct {
	name      string
	isChunked bool // it handles all of them
	do        func() error
}

// jobs must run in their order. The first fills the board "large".
func jobs(t testing.TB, c *redis.Client, n int) []job {
	plain, target := newBoardNamed(t, c, "large", nil), newBoard(t, c, nil)
	dense := newBoardNamed(t, c, "large", &ranking.Options{Ties: ranking.Dense})
	earliest := newBoardNamed(t, c, "large", &ranking.Options{Ties: ranking.EarliestFirst})
	capped := newBoardNamed(t, c, "large", &ranking.Options{Ties: ranking.EarliestFirst, MaxSize: 100})
	deltas := map[string]float64{}
	for i := range 1000 {
		deltas[player(i*(n/1000))] = 1
	}
	some := slices.Collect(maps.Keys(deltas))
	return []job{
		{"Replace", true, func() error { return plain.Replace(background, randomPlayers(n, 1e7)) }},
		{"Top of all members", true, func() error { return failure(plain.Top(background, math.MaxInt)) }},
		{"Merge", true, func() error { return target.Merge(background, ranking.Sum, plain) }},
		{"Clear", false, func() error { return target.Clear(background) }},
		{"GetMany of 1000, Dense without its companion", true, func() error { return failure(dense.GetMany(background, some...)) }},
		{"first write with Dense", true, func() error { return failure(dense.Set(background, "new", 1)) }},
		{"GetMany of 1000, Dense", false, func() error { return failure(dense.GetMany(background, some...)) }},
		{"IncrementMany of 1000, Dense", false, func() error { return dense.IncrementMany(background, deltas) }},
		{"Remove of 1000, Dense", false, func() error { return dense.Remove(background, some...) }},
		{"Replace, EarliestFirst with 100 scores", true, func() error { return earliest.Replace(background, randomPlayers(n, 100)) }},
		{"IncrementMany of 1000, EarliestFirst", false, func() error { return earliest.IncrementMany(background, deltas) }},
		{"Set after lowering MaxSize", false, func() error { return failure(capped.Set(background, "new", 1)) }},
	}
}

// BenchmarkScale prints the tables of BENCHMARKS.md. Run it with -benchtime 1x.
func BenchmarkScale(b *testing.B) {
	n := redistest.ScaleMembers(b)
	s, _ := redistest.Own(b, "--slowlog-log-slower-than", "1000", "--slowlog-max-len", "100000")
	c := s.Client(b, redistest.ObeyContext)
	var longest time.Duration
	for i, job := range jobs(b, c, n) {
		require.NoError(b, c.Do(background, "slowlog", "reset").Err())
		began := time.Now()
		require.NoError(b, job.do(), job.name)
		took, command := time.Since(began), time.Duration(0)
		for _, slow := range must(c.SlowLogGet(background, -1).Result()) {
			if slow.Args[0] != "slowlog" {
				command = max(command, slow.Duration)
			}
		}
		if i == 0 {
			printSmallCalls(b, c, n)
			printBlockingMerge(b, c)
			fmt.Printf("\n| Call on %d members | Duration | Longest command |\n|---|---|---|\n", n)
		}
		fmt.Printf("| %s | %.3f s | < %d ms |\n", job.name, took.Seconds(), command.Milliseconds()+1)
		longest = max(longest, command)
	}
	b.ReportMetric(longest.Seconds()*1000, "ms/longest-command")
}

// printBlockingMerge prints how long the command takes that the chunks of Merge avoid.
func printBlockingMerge(b *testing.B, c *redis.Client) {
	patient, began := c.WithTimeout(10*time.Minute), time.Now()
	require.NoError(b, patient.ZUnionStore(background, "union", &redis.ZStore{Keys: []string{"ranking:large"}}).Err())
	fmt.Printf("\nOne ZUNIONSTORE takes %.1f s.\n", time.Since(began).Seconds())
	require.NoError(b, patient.Del(background, "union").Err())
}

func printSmallCalls(b *testing.B, c *redis.Client, n int) {
	require.NoError(b, newBoardNamed(b, c, "small", nil).Replace(background, randomPlayers(1000, 1e7)))
	open := func(opts *ranking.Options) [2]*ranking.Leaderboard {
		return [2]*ranking.Leaderboard{newBoardNamed(b, c, "small", opts), newBoardNamed(b, c, "large", opts)}
	}
	plain, competition := open(nil), open(&ranking.Options{Ties: ranking.Competition})
	member := func(i int) string { return player(rand.IntN([]int{1000, n}[i])) }
	score := func() float64 { return float64(rand.IntN(1e7)) }
	fmt.Printf("\n| Call | 1000 members | %d members |\n|---|---|---|\n", n)
	row := func(name string, op func(context.Context, int) error) {
		small, large := redistest.ScaleMedians(b, op)
		fmt.Printf("| %s | %d µs | %d µs |\n", name, small.Microseconds(), large.Microseconds())
	}
	row("Set", func(ctx context.Context, i int) error { return failure(plain[i].Set(ctx, member(i), score())) })
	row("Increment", func(ctx context.Context, i int) error { return failure(plain[i].Increment(ctx, member(i), 1)) })
	row("Increment, Competition", func(ctx context.Context, i int) error { return failure(competition[i].Increment(ctx, member(i), 1)) })
	row("Get", func(ctx context.Context, i int) error { return failure(plain[i].Get(ctx, member(i))) })
	row("Get, Competition", func(ctx context.Context, i int) error { return failure(competition[i].Get(ctx, member(i))) })
	row("Top 10", func(ctx context.Context, i int) error { return failure(plain[i].Top(ctx, 10)) })
	row("Around", func(ctx context.Context, i int) error { return failure(plain[i].Around(ctx, member(i), 5, 4)) })
	row("RankOf", func(ctx context.Context, i int) error { return failure(plain[i].RankOf(ctx, score())) })
}
