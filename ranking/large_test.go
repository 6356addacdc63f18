package ranking_test

import (
	"context"
	"maps"
	"math"
	"slices"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
)

// However large a board is, no round trip carries or walks more than one batch of members.
func TestWorkOfOneCommand(t *testing.T) {
	t.Parallel()
	const members = 12_000
	s, _ := redistest.Own(t)
	admin, c := s.Client(t), s.Client(t, redistest.ObeyContext)
	var trips int
	var commands, sent, received float64
	grown := func(last *float64, field string) float64 {
		before := *last
		*last = infoOf(t, admin, field)
		return *last - before
	}
	c.AddHook(afterTrip(func(redis.Cmder) {
		trips++
		require.Less(t, grown(&commands, "total_commands_processed"), 8000., "commands in one script")
		require.Less(t, grown(&sent, "total_net_input_bytes"), 100e3)
		require.Less(t, grown(&received, "total_net_output_bytes"), 100e3)
	}))
	for _, job := range jobs(t, c, members) {
		trips = 0
		require.NoError(t, job.do(), job.name)
		if job.isChunked {
			require.GreaterOrEqual(t, trips, members/1100, job.name)
		}
	}
}

func TestLongReads(t *testing.T) {
	t.Parallel()
	c, scores := redistest.Real(t).Client(t), players(2300, third)
	for _, opts := range rules() {
		name, written := redistest.ID(), opts
		if opts.Ties == ranking.Dense { // without its companion
			written.Ties = ranking.ByName
		}
		require.NoError(t, newBoardNamed(t, c, name, &written).Replace(background, entriesOf(scores...)))
		b, all := newBoardNamed(t, c, name, &opts), modelOf(opts, scores...).entries()
		keys := keysOf(t, c, name)
		require.Equal(t, all, collect(t, b))
		require.Equal(t, all, must(b.Top(background, math.MaxInt)))
		require.Equal(t, all[1100:2202], must(b.Range(background, 1101, 2202)))
		require.Equal(t, all[50:2201], must(b.Around(background, all[1200].Member, 1150, 1000)))
		require.Equal(t, all[2299], must(b.Get(background, all[2299].Member)).Entry)
		require.Equal(t, []ranking.Entry{all[7], all[900], all[1500], all[2200]},
			must(b.GetMany(background, all[7].Member, all[900].Member, all[1500].Member, all[2200].Member)))
		between := slices.DeleteFunc(all, func(e ranking.Entry) bool { return e.Score < 10 || e.Score > 700 })
		require.Equal(t, between, must(b.Between(background, 10, 700, math.MaxInt)))
		require.EqualValues(t, len(between), must(b.CountBetween(background, 10, 700)))
		rank := must(b.RankOf(background, 380.5))
		require.ElementsMatch(t, keys, keysOf(t, c, name), "reads write nothing")
		require.Equal(t, rank, must(b.Set(background, "new", 380.5)).Rank)
	}
}

func TestLongReadsWhileOthersWrite(t *testing.T) {
	t.Parallel()
	s, name := redistest.Real(t), redistest.ID()
	direct := newBoardNamed(t, s.Client(t), name, nil)
	after := func(write func()) *ranking.Leaderboard {
		require.NoError(t, direct.Replace(background, entriesOf(players(1500, third)...)))
		once := sync.OnceFunc(write)
		return newBoardNamed(t, interrupted(t, s, func(int) { once() }), name, nil)
	}
	replace := func() {
		require.NoError(t, direct.Replace(background, entriesOf(players(1200, func(int) float64 { return 1 })...)))
	}
	top := must(after(replace).Top(background, 5000))
	require.Equal(t, collect(t, direct), top)
	found := must(after(replace).GetMany(background, slices.Collect(maps.Keys(numbered(1500, third)))...))
	require.Equal(t, collect(t, direct), found)
	for _, write := range []func(){replace, func() { require.NoError(t, direct.Clear(background)) }} {
		backup := newBoard(t, s.Client(t), nil)
		require.ErrorContains(t, backup.Replace(background, after(write).All(background)), "replaced while it was being read")
	}

	top = must(after(func() { fill(t, direct, scored{"m01499", -1}) }).Top(background, 5000))
	require.Len(t, top, 1500, "the leader has fallen to the second page")
	require.Equal(t, 1500, top[1499].Rank)
	around := must(after(func() { fill(t, direct, scored{"m00000", 1e6}) }).Around(background, "m00000", 1400, 1))
	require.Equal(t, collect(t, direct)[:2], around)
}

func TestLongGetManyWhileASmallBoardIsReplaced(t *testing.T) {
	t.Parallel()
	s, names := redistest.Real(t), slices.Collect(maps.Keys(numbered(1001, third)))
	for _, ties := range []ranking.Ties{ranking.ByName, ranking.Competition, ranking.Dense, ranking.EarliestFirst} {
		for _, size := range []int{7, 600} {
			name, opts := redistest.ID(), &ranking.Options{Ties: ties}
			direct := newBoardNamed(t, s.Client(t), name, opts)
			fill(t, direct, scored{"m00000", -1}, scored{"m01000", -2})
			replace := sync.OnceFunc(func() {
				scores := append(players(size, third), scored{"m01000", 1}, scored{"stranger", 1e6})
				require.NoError(t, direct.Replace(background, entriesOf(scores...)))
			})
			reader := newBoardNamed(t, interrupted(t, s, func(int) { replace() }), name, opts)
			found := must(reader.GetMany(background, names...))
			require.Equal(t, collect(t, direct)[1:], found, "ties %v, %d members", ties, size)
		}
	}
}

// The first write with Dense builds the companion, while writers with other options continue.
func TestBuildingTheDenseCompanion(t *testing.T) {
	t.Parallel()
	s, dense := redistest.Real(t), ranking.Options{Ties: ranking.Dense}
	c, name, scores := s.Client(t), redistest.ID(), players(4000, func(i int) float64 { return float64(i) / 10 })
	plain, m := newBoardNamed(t, c, name, nil), modelOf(dense, scores...)
	require.NoError(t, plain.Replace(background, entriesOf(scores...)))
	ctx, cancel := context.WithCancel(background)
	defer cancel()
	b := newBoardNamed(t, interrupted(t, s, func(trip int) {
		if trip == 3 {
			cancel()
		}
		for _, moved := range []scored{{scores[trip].member, 1000.1 + float64(trip)}, {scores[3999-trip].member, -float64(trip)}} {
			fill(t, plain, moved)
			m.store(moved.member, moved.score)
		}
		require.NoError(t, plain.Remove(background, scores[100+trip].member))
		delete(m.scores, scores[100+trip].member)
	}), name, &dense)

	err := failure(b.Increment(ctx, "new", 50))
	require.ErrorIs(t, err, context.Canceled)
	require.NotErrorIs(t, err, ranking.ErrNoReply)
	requireOthersExpire(t, c, name)
	require.NoError(t, failure(b.Increment(background, "new", 50)))
	m.store("new", 50)
	companion, all := "ranking:~scores:{ranking:"+name+"}", m.entries()
	check := func() {
		require.Equal(t, all, collect(t, newBoardNamed(t, c, name, &dense)))
		require.ElementsMatch(t, []string{"ranking:" + name, companion}, keysOf(t, c, name))
		require.EqualValues(t, all[len(all)-1].Rank, c.ZCard(background, companion).Val())
		require.EqualValues(t, -1, c.PTTL(background, companion).Val())
	}
	check()
	require.NoError(t, c.Del(background, companion).Err())
	fill(t, newBoardNamed(t, restricted(t, s, oldACL...), name, &dense), scored{"new", 50})
	check()
}

// requireOthersExpire requires that a crash would leave only the board itself for ever.
func requireOthersExpire(t *testing.T, c *redis.Client, name string) {
	t.Helper()
	keys := slices.DeleteFunc(keysOf(t, c, name), func(key string) bool { return key == "ranking:"+name })
	require.NotEmpty(t, keys)
	for _, key := range keys {
		require.Positive(t, c.PTTL(background, key).Val(), key)
	}
}
