package ranking_test

import (
	"math"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/rediskey"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
)

// everyKey writes every kind of key that a name and a rule for ties have, and returns them.
func everyKey(t *testing.T, c *redis.Client, name string, ties ranking.Ties) []string {
	t.Helper()
	w := newWindows(t, c, name, everyWindow, &ranking.Options{Ties: ties})
	for _, member := range []string{"alice", "bob"} {
		require.NoError(t, failure(w.IncrementOnce(background, now, member, 1, "op")))
		require.NoError(t, failure(w.Board(ranking.AllTime).IncrementOnce(background, member, 1, "op")))
	}
	require.NoError(t, w.BoardBefore(ranking.Daily, now).Clear(background))
	keys, err := c.Keys(background, "*").Result()
	require.NoError(t, err)
	require.Len(t, keys, 16, "five boards, their companions, the index, an epoch and four operations")
	require.NoError(t, c.FlushDB(background).Err())
	return keys
}

// All keys of a board begin with its prefix and lie in its slot, whatever its name is.
func TestKeysShareASlot(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t, func(o *redis.Options) { o.ReadTimeout = time.Minute }) // for the longest names
	for _, name := range append(redistest.Hostile(), "{cup}:saturday", "{cup}:saturday:2026-08-09") {
		name = name[:min(len(name), maxLength)]
		_, err := ranking.New(c, name, nil)
		if name == "" || name[0] == '~' {
			require.Error(t, err)
			redistest.OneLine(t, err)
			continue
		}
		require.NoError(t, err)
		for _, ties := range []ranking.Ties{ranking.Dense, ranking.EarliestFirst} {
			for _, key := range everyKey(t, c, name, ties) {
				require.True(t, strings.HasPrefix(key, "ranking:"), key)
				require.Equal(t, rediskey.Slot("ranking:"+name), rediskey.Slot(key), "%q next to %q", key, name)
			}
		}
	}
}

// docs/keys.md has every kind of key, and the operations that take more than one round trip.
func TestKeysAreDocumented(t *testing.T) {
	t.Parallel()
	text, err := os.ReadFile("../docs/keys.md")
	require.NoError(t, err)
	page, c := string(text), redistest.Mini(t).Client(t)
	for _, ties := range []ranking.Ties{ranking.Dense, ranking.EarliestFirst} {
		for _, key := range everyKey(t, c, "game", ties) {
			kind, _, _ := strings.Cut(strings.TrimPrefix(key, "ranking:"), ":")
			if strings.HasSuffix(kind, "scores") || strings.HasSuffix(kind, "numbers") { // the page has those of days
				kind = strings.NewReplacer("hourly", "daily", "weekly", "daily", "monthly", "daily").Replace(kind)
			}
			if strings.HasPrefix(kind, "~") {
				require.Contains(t, page, "`ranking:"+kind+":", key)
			}
		}
	}
	require.Contains(t, page, "| SetMany, GetMany, Remove | 1 per 1000 members |")
	require.Contains(t, page, "| All | 1 per 500 members |")
}

// Another program may write a board by ZADD, and what it stores is read as it is.
func TestBoardsOfOtherPrograms(t *testing.T) {
	t.Parallel()
	c := redistest.Real(t).Client(t) // miniredis confuses the bounds (+inf and +inf
	for kind, opts := range kinds {
		name, m := redistest.ID(), newModel(&opts)
		for member, score := range map[string]float64{
			"a": 1, "b": 1, "c": 2, "d": 2, "e": 3, "ever": math.Inf(1), "more": math.Inf(1), "never": math.Inf(-1),
			"\x00a": 1, "\xffa": 1,
		} {
			require.NoError(t, c.ZAdd(background, "ranking:"+name, redis.Z{Score: score, Member: member}).Err())
			m.store(member, score)
			m.reached[member] = 0
		}
		b := newBoardNamed(t, c, name, &opts)
		require.Equal(t, m.entries(), collect(t, b), kind)
		for member := range m.scores {
			got, err := b.Get(background, member)
			require.NoError(t, err, "%s: %q", kind, member)
			require.Equal(t, m.find(member), got)
		}
		for _, write := range []scored{{"f", 2}, {"a", 3}, {"e", 2}, {"g", 0}} { // and it can be written
			u, err := b.Set(background, write.member, write.score)
			require.NoError(t, err)
			require.Equal(t, m.put(write.member, write.score), u, kind)
		}
		require.Equal(t, m.entries(), collect(t, b), kind)

		// A board that another program has deleted leaves nothing behind.
		require.NoError(t, c.Del(background, "ranking:"+name).Err())
		u, err := b.Set(background, "a", 1)
		require.NoError(t, err)
		require.Equal(t, ranking.Update{Standing: standing(1, "a", 1, 1), Previous: entry(0, "a", 0)}, u)
		require.Equal(t, []ranking.Entry{entry(1, "a", 1)}, collect(t, b))
	}
}

// Other programs find members and scores as they were given, as docs/keys.md states.
func TestWhatOtherProgramsSee(t *testing.T) {
	t.Parallel()
	eachKind(t, func(t *testing.T, s *redistest.Server, opts ranking.Options) {
		c, name := s.Client(t), redistest.ID()
		fill(t, newBoardNamed(t, c, name, &opts), scored{"player:alice", 100}, scored{"player:bob", 90.5}, scored{"player:carol", 100})
		third := "player:carol"
		if opts.Ties == ranking.EarliestFirst {
			number, err := c.HGet(background, "ranking:~numbers:{ranking:"+name+"}", third).Result()
			require.NoError(t, err)
			require.Len(t, number, 10)
			third = number + third
		}
		for member, score := range map[string]float64{"player:alice": 100, "player:bob": 90.5, third: 100} {
			require.Equal(t, score, c.ZScore(background, "ranking:"+name, member).Val())
		}
	})
}
