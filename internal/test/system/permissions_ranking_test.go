package system_test

//lint:file-ignore SA1019 Deprecated methods need permissions too.

import (
	"errors"
	"strconv"
	"time"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
	"github.com/redispatterns/redispatterns/ranking/sharded"
)

func boards(c *calls, client redispatterns.Client) {
	for ties := ranking.ByName; ties <= ranking.EarliestFirst; ties++ {
		for _, order := range []ranking.Order{ranking.HighestFirst, ranking.LowestFirst} {
			for _, o := range []ranking.Options{{}, {TTL: time.Hour, MaxSize: 2}} {
				o.Ties, o.Order = ties, order
				for _, name := range []string{redistest.ID(), redistest.ID() + "{tag}"} {
					b, err := ranking.New(client, name, &o)
					c.did("New", err)
					useBoard(c, b, ties)
				}
				w, err := ranking.NewWindows(client, redistest.ID(), []ranking.Window{{Period: ranking.Daily}, {Period: ranking.AllTime}}, &o)
				c.did("NewWindows", err)
				useWindows(c, w)
			}
		}
	}
	b, err := sharded.New(client, redistest.ID(), 3, &sharded.Options{TTL: time.Hour})
	c.did("sharded.New", err)
	_, err = b.Set(c.ctx, "alice", 1)
	c.did("sharded.Set", err)
	_, err = b.GetMany(c.ctx, "alice", "bob")
	c.did("sharded.GetMany", err)
	_, err = b.Top(c.ctx, 3)
	c.did("sharded.Top", err)
	mergeInChunks(c, client)
	knows[ranking.Leaderboard](c)
	knows[ranking.Windows](c)
}

func useBoard(c *calls, b *ranking.Leaderboard, ties ranking.Ties) {
	did := func(method string, err error) {
		if !errors.Is(err, ranking.ErrNotFound) { // it was removed because of MaxSize
			c.did("Leaderboard."+method, err)
		}
		c.called["Leaderboard."+method] = true
	}
	for i, member := range []string{"alice", "bob", "carol"} {
		_, err := b.Set(c.ctx, member, float64(i))
		did("Set", err)
		_, err = b.Increment(c.ctx, member, 1)
		did("Increment", err)
		_, err = b.SetBest(c.ctx, member, 2)
		did("SetBest", err)
		_, err = b.IncrementOnce(c.ctx, member, 1, "op")
		did("IncrementOnce", err)
	}
	did("SetMany", b.SetMany(c.ctx, map[string]float64{"alice": 5, "bob": 5}))
	_, err := b.Get(c.ctx, "alice")
	did("Get", err)
	_, err = b.GetMany(c.ctx, "alice", "bob")
	did("GetMany", err)
	_, err = b.Top(c.ctx, 3)
	did("Top", err)
	_, err = b.Range(c.ctx, 2, 3)
	did("Range", err)
	_, err = b.Around(c.ctx, "alice", 1, 1)
	did("Around", err)
	_, err = b.Between(c.ctx, 0, 10, 3)
	did("Between", err)
	did("IncrementMany", b.IncrementMany(c.ctx, map[string]float64{"alice": 1, "bob": 1}))
	did("Replace", b.Replace(c.ctx, b.All(c.ctx)))
	_, err = b.RankOf(c.ctx, 1)
	did("RankOf", err)
	_, err = b.CountBetween(c.ctx, 0, 10)
	did("CountBetween", err)
	_, err = b.Best(c.ctx, "alice", 1)
	did("Best", err)
	_, err = b.BestMany(c.ctx, ranking.MemberScore{Member: "alice", Score: 1})
	did("BestMany", err)
	_, err = b.ByScore(c.ctx, 0, 10, 3)
	did("ByScore", err)
	_, err = b.Page(c.ctx, 1, 3)
	did("Page", err)
	_, err = b.Trim(c.ctx, 2)
	did("Trim", err)
	_, err = b.Count(c.ctx)
	did("Count", err)
	for range 2 { // the second call finds rows that have moved
		for e, err := range b.All(c.ctx) {
			did("All", err)
			did("Remove", b.Remove(c.ctx, e.Member))
		}
	}
	for _, err := range b.Watch(c.ctx, 3, time.Hour) {
		did("Watch", err)
		break
	}
	if ties != ranking.EarliestFirst {
		_, err = b.Set(c.ctx, "alice", 1)
		did("Set", err)
		did("Merge", b.Merge(c.ctx, ranking.Max, b))
	}
	did("Clear", b.Clear(c.ctx))
	_, err = b.IncrementOnce(c.ctx, "alice", 1, "op") // replayed
	did("IncrementOnce", err)
}

func mergeInChunks(c *calls, client redispatterns.Client) {
	tag, scores := "{"+redistest.ID()+"}", map[string]float64{}
	for i := range 2700 {
		scores[strconv.Itoa(i)] = 1
	}
	source, err := ranking.New(client, tag+"source", nil)
	c.did("New", err)
	target, err := ranking.New(client, tag+"target", &ranking.Options{Ties: ranking.Dense}) // in chunks above 8000 members
	c.did("New", err)
	c.did("Leaderboard.SetMany", source.SetMany(c.ctx, scores))
	c.did("Leaderboard.Merge", target.Merge(c.ctx, ranking.Sum, source, source, source))
}

func useWindows(c *calls, w *ranking.Windows) {
	var now time.Time
	_, err := w.Set(c.ctx, now, "alice", 1)
	c.did("Windows.Set", err)
	_, err = w.Increment(c.ctx, now, "alice", 1)
	c.did("Windows.Increment", err)
	_, err = w.IncrementOnce(c.ctx, now, "alice", 1, "op")
	c.did("Windows.IncrementOnce", err)
	_, err = w.SetBest(c.ctx, now, "alice", 9)
	c.did("Windows.SetBest", err)
	_, err = w.Best(c.ctx, now, "alice", 9)
	c.did("Windows.Best", err)
	_, err = w.Get(c.ctx, "alice")
	c.did("Windows.Get", err)
	_, _, err = w.Bounds(c.ctx, ranking.Daily, time.Time{})
	c.did("Windows.Bounds", err)
	c.did("Windows.Remove", w.Remove(c.ctx, "alice"))
	_, err = w.Board(ranking.Daily).Top(c.ctx, 1)
	c.did("Windows.Board", err)
	_, err = w.BoardBefore(ranking.Daily, now).Top(c.ctx, 1)
	c.did("Windows.BoardBefore", err)
}
