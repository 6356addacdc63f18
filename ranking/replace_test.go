package ranking_test

import (
	"context"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
)

func TestReplace(t *testing.T) {
	t.Parallel()
	eachKind(t, func(t *testing.T, s *redistest.Server, opts ranking.Options) {
		sizes := []int{0, 20}
		if s.IsReal() || opts.Ties == ranking.ByName { // miniredis sorts the board for each tie
			sizes = append(sizes, 2400)
		}
		c, random := s.Client(t), rand.New(rand.NewPCG(1, 2))
		for _, n := range sizes {
			name, m := redistest.ID(), newModel(&opts)
			b := newBoardNamed(t, c, name, &opts)
			fill(t, b, scored{"gone", 1}, scored{"gone too", 1})
			scores := make([]scored, n)
			for i := range scores {
				scores[i] = scored{fmt.Sprint(random.IntN(4 * n)), float64(random.IntN(n / 5))}
				delete(m.scores, scores[i].member) // the last entry also decides the place in a tie
				m.store(scores[i].member, scores[i].score)
			}
			m.cut()
			require.NoError(t, b.Replace(background, entriesOf(scores...)))
			require.Equal(t, m.entries(), collect(t, b))
			for _, key := range keysOf(t, c, name) {
				require.NotContains(t, key, "staged")
				require.Equal(t, opts.TTL > 0, c.PTTL(background, key).Val() > 0, key)
			}
			require.Equal(t, m.put("next", 3), must(b.Set(background, "next", 3)))
		}
	})
}

func TestFailedReplaceChangesNothing(t *testing.T) {
	t.Parallel()
	s, name := redistest.Real(t), redistest.ID()
	s.OnlyOurs(t)
	c, good, old := s.Client(t), entry(0, "last", 1), []ranking.Entry{entry(1, "old", 1)}
	b := newBoardNamed(t, c, name, &ranking.Options{Ties: ranking.EarliestFirst})
	fill(t, b, scored{"old", 1})
	var cancel context.CancelFunc
	evict := func(pattern string) (ranking.Entry, error) {
		return good, c.Del(background, c.Keys(background, "ranking:~staged:*"+name+pattern).Val()...).Err()
	}
	for reason, last := range map[string]func() (ranking.Entry, error){
		"no rows (entry 1101)": func() (ranking.Entry, error) { return good, errors.New("no rows") },
		"invalid score: NaN":   func() (ranking.Entry, error) { return entry(0, "a", math.NaN()), nil },
		"at most 65536":        func() (ranking.Entry, error) { return entry(0, tooLong, 1), nil },
		"context canceled":     func() (ranking.Entry, error) { cancel(); return good, nil },
		"have expired":         func() (ranking.Entry, error) { return evict("*") },
		"lost by eviction":     func() (ranking.Entry, error) { return evict("*:numbers") },
	} {
		var ctx context.Context
		ctx, cancel = context.WithCancel(background)
		err := b.Replace(ctx, func(yield func(ranking.Entry, error) bool) {
			entriesOf(players(1100, third)...)(yield)
			require.Equal(t, old, collect(t, b))
			requireOthersExpire(t, c, name)
			yield(last())
		})
		cancel()
		require.ErrorContains(t, err, reason)
		require.NotErrorIs(t, err, ranking.ErrNoReply)
		require.Equal(t, old, collect(t, b))
		require.Equal(t, []string{"ranking:" + name}, keysOf(t, c, name))
	}
	denied := newBoardNamed(t, restricted(t, s, oldACL...), name, nil)
	require.ErrorContains(t, denied.Replace(background, entriesOf(players(1001, third)...)), "+persist")
	require.Equal(t, old, collect(t, b))
	require.NoError(t, denied.Replace(background, entriesOf(players(1000, third)...)))
}
