package ranking_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
)

// Only a board with EarliestFirst may refuse other options. Every answer is right for its caller, and no
// write harms the other configuration.
func TestOtherOptions(t *testing.T) {
	t.Parallel()
	s := redistest.Real(t)
	s.OnlyOurs(t)
	for acl, c := range map[string]*redis.Client{"no ACL": s.Client(t), "old ACL": restricted(t, s, oldACL...)} {
		for _, written := range rules() {
			for _, opened := range rules() {
				t.Run(fmt.Sprint(acl, written.Ties, written.Order, opened.Ties, opened.Order), func(t *testing.T) {
					if acl == "old ACL" {
						redistest.Slow(t)
					}
					checkOtherOptions(t, c, written, opened)
				})
			}
		}
	}
}

func checkOtherOptions(t *testing.T, c *redis.Client, written, opened ranking.Options) {
	name, scores := redistest.ID(), []scored{{"max", 5}, {"zed", 5}, {"bob", 5}, {"cy", 9}, {"di", 1}}
	first, second := newBoardNamed(t, c, name, &written), newBoardNamed(t, c, name, &opened)
	fill(t, first, scores...)
	firstModel, secondModel := modelOf(written, scores...), modelOf(opened, scores...)
	if written.Ties != ranking.EarliestFirst {
		clear(secondModel.reached) // nobody knows who was first
	}
	isRight := func(want any) func(any, error) bool {
		return func(got any, err error) bool {
			t.Helper()
			if written.Ties == ranking.EarliestFirst && opened != written && errors.Is(err, ranking.ErrMismatch) {
				return false
			}
			require.NoError(t, err)
			require.Equal(t, want, got)
			return true
		}
	}
	all := secondModel.entries()
	isRight(all)(second.Top(background, 9))
	isRight(all[1:])(second.Range(background, 2, 9))
	isRight(all)(second.Around(background, "bob", 9, 9))
	isRight(all)(second.Between(background, 0, 9, 9))
	for _, s := range scores {
		isRight(secondModel.find(s.member))(second.Get(background, s.member))
	}
	if isRight(secondModel.put("bob", 7))(second.Increment(background, "bob", 2)) {
		firstModel.store("bob", 7)
	}
	if isRight(nil)(nil, second.SetMany(background, map[string]float64{"zed": 3, "cy": 8})) {
		firstModel.store("zed", 3)
		firstModel.store("cy", 8)
	}
	require.NoError(t, second.Remove(background, "zed"))
	delete(firstModel.scores, "zed")
	require.Equal(t, firstModel.entries(), must(first.GetMany(background, "max", "zed", "bob", "cy", "di")))
	require.Equal(t, firstModel.entries(), collect(t, first))
	require.NoError(t, second.Clear(background))
	require.Equal(t, []string{"ranking:~epoch:{ranking:" + name + "}"}, keysOf(t, c, name))
}

func TestMismatchNamesTheDifference(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c, name := s.Client(t), redistest.ID()
		race := newBoardNamed(t, c, name, &ranking.Options{Ties: ranking.EarliestFirst})
		fill(t, race, scored{"ann", 5}, scored{"bob", 5})
		for difference, opts := range map[string]ranking.Options{
			"Options.Ties is ByName, but the board was written with EarliestFirst":      {},
			"Options.Order is LowestFirst, but the board was written with HighestFirst": {Ties: ranking.EarliestFirst, Order: ranking.LowestFirst},
		} {
			b, w := newBoardNamed(t, c, name, &opts), newWindows(t, c, name, everyWindow, &opts)
			for _, err := range []error{
				failure(b.Top(background, 2)), failure(b.Get(background, "bob")), failure(b.Set(background, "new", 1)),
				failure(w.Increment(background, now, "new", 1)),
			} {
				require.ErrorIs(t, err, ranking.ErrMismatch)
				require.ErrorContains(t, err, difference)
			}
			require.Empty(t, collect(t, w.Board(ranking.Daily)))
		}
		plain := newBoardNamed(t, c, name, nil)
		require.ErrorIs(t, newBoard(t, c, nil).Merge(background, ranking.Sum, plain), ranking.ErrMismatch)
		require.NoError(t, plain.Replace(background, race.All(background)), "it changes the options in place")
		require.Equal(t, []ranking.Entry{entry(1, "bob", 5), entry(2, "ann", 5)}, collect(t, plain))
	})
}

// More members tie than a digit of their numbers can count.
func TestEarliestFirstWithManyTies(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		for _, order := range []ranking.Order{ranking.HighestFirst, ranking.LowestFirst} {
			b := newBoard(t, s.Client(t), &ranking.Options{Order: order, Ties: ranking.EarliestFirst})
			var want []ranking.Entry
			for i := range 200 {
				member := fmt.Sprint(i)
				fill(t, b, scored{member, 1})
				want = append(want, entry(i+1, member, 1))
			}
			require.Equal(t, want, collect(t, b))
		}
	})
}
