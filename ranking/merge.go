package ranking

import (
	"context"
	"errors"
	"fmt"

	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/rediskey"
	"github.com/redispatterns/redispatterns/internal/script"
	"github.com/redispatterns/redispatterns/internal/topology"
)

// An Aggregate is how Merge combines scores.
type Aggregate uint8

const (
	Sum Aggregate = iota
	Min
	Max
)

// Merge replaces the content of b with that of other boards. A member that is on several of them
// gets the sum, minimum or maximum of its scores. All boards must be in the database of b. On a Redis
// Cluster, they must share a hash tag, as the boards of one Windows do.
//
// Merge is for batch jobs: it blocks Redis while it reads all members, about a second for 100,000.
// The client needs a longer ReadTimeout than that. Boards with EarliestFirst cannot be merged.
func (b *Leaderboard) Merge(ctx context.Context, how Aggregate, boards ...*Leaderboard) error {
	return b.wrap("merge", b.merge(ctx, how, boards))
}

func (b *Leaderboard) merge(ctx context.Context, how Aggregate, boards []*Leaderboard) error {
	switch {
	case how > Max:
		return fmt.Errorf("how is %d, must be Sum, Min or Max", how)
	case len(boards) == 0:
		return errors.New("no boards are given")
	case b.options.Ties == EarliestFirst:
		return errEarliestFirst
	}
	to, err := b.locate(ctx)
	if err != nil {
		return err
	}
	keys := append(script.Keys{}, to.keys...)
	keys = append(keys, b.keyOf(to.kind+"union")+to.label)
	for i, from := range boards {
		if from == nil {
			return fmt.Errorf("board %d is nil", i)
		}
		if from.options.Ties == EarliestFirst {
			return errEarliestFirst
		}
		at, err := from.locate(ctx)
		if err != nil {
			return err
		}
		if !sameServer(b.client.Redis, at.key, to.key) && !refusesMissingKeys(b.client.Redis) {
			return fmt.Errorf("%q and %q may be on different servers: give their names the same {tag}", to.key, at.key)
		}
		keys = append(keys, at.key)
	}
	patient, err := rediscall.NewClient(b.client.Redis, mergeTimeout)
	if err != nil {
		return err
	}
	aggregate := [...]string{Sum: "SUM", Min: "MIN", Max: "MAX"}[how]
	isOpen, err := mergeScript.Int(ctx, patient, keys,
		b.order, b.ties, aggregate, b.size, b.ttl, to.opens, to.closes, to.expires)
	if err == nil && isOpen == 0 {
		err = ErrWindowClosed
	}
	return noReply(err)
}

var errEarliestFirst = errors.New("boards with EarliestFirst cannot be merged")

// sameServer reports whether two keys are certainly on one server.
func sameServer(client topology.Client, a, b string) bool {
	if topology.IsRing(client) { // it has no slots
		return rediskey.Hashed(a) == rediskey.Hashed(b)
	}
	return rediskey.Slot(a) == rediskey.Slot(b)
}

// refusesMissingKeys reports whether the client has a single server, or servers that return an
// error if a command has keys of another one. A Ring, for example, would find no members there.
func refusesMissingKeys(client topology.Client) bool {
	return topology.IsSingle(client) || topology.IsAutoPipeliner(client)
}
