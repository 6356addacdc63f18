package sharded

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"strconv"
	"strings"
	"time"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/rediskey"
	"github.com/redispatterns/redispatterns/ranking"
)

const (
	timeout   = 5 * time.Second // of a round trip
	maxShards = 1024
)

// Options configure a Leaderboard. The zero value of each field selects its default.
type Options struct {
	Prefix string        // precedes every Redis key, without braces; the default is "ranking:"
	Order  ranking.Order // the default is ranking.HighestFirst
	TTL    time.Duration // deletes the board if no score is written for this long; the default is never
}

// A Leaderboard ranks members by their scores. Equal scores have equal ranks, as in
// ranking.Competition. Its methods work like those of ranking.Leaderboard. It is safe for
// concurrent use.
type Leaderboard struct {
	client  *rediscall.Client
	key     string // for errors
	options Options
	shards  []shard
}

// A shard has a part of the members.
type shard struct {
	*ranking.Leaderboard
	key string
}

// New returns the Leaderboard with the given name, which must not be empty. The number of shards
// cannot be changed later.
func New(client redispatterns.Client, name string, shards int, opts *Options) (*Leaderboard, error) {
	b, err := newLeaderboard(client, name, shards, opts)
	if err != nil {
		return nil, fmt.Errorf("ranking/sharded: new %q: %w", name, err)
	}
	return b, nil
}

func newLeaderboard(client redispatterns.Client, name string, shards int, opts *Options) (*Leaderboard, error) {
	if shards < 1 || shards > maxShards {
		return nil, fmt.Errorf("shards is %d, must be from 1 to %d", shards, maxShards)
	}
	var o Options
	if opts != nil {
		o = *opts
	}
	if o.Prefix == "" {
		o.Prefix = "ranking:"
	}
	if strings.ContainsAny(o.Prefix, "{}") {
		return nil, fmt.Errorf("Options.Prefix is %q, must not contain braces: each shard has a tag of its own", o.Prefix)
	}
	c, err := rediscall.NewClient(client, timeout)
	if err != nil {
		return nil, err
	}
	b := &Leaderboard{client: c, key: o.Prefix + name, options: o}
	for _, tag := range tags(shards) {
		// The number of shards is part of the key, so that boards with different numbers do not
		// mix.
		prefix := fmt.Sprintf("%s~shard:%d:{%s}:", o.Prefix, shards, tag)
		board, err := ranking.New(client, name, &ranking.Options{
			Prefix: prefix, Order: o.Order, Ties: ranking.Competition, TTL: o.TTL,
		})
		if err != nil {
			return nil, err
		}
		b.shards = append(b.shards, shard{board, prefix + name})
	}
	return b, nil
}

// tags returns numbers whose slots lie in the middle of equal parts of all slots, so that each
// master of an evenly divided cluster has as many shards. They are part of the keys and must never
// change.
func tags(n int) []string {
	found, missing := make([]string, n), n
	for k := 0; missing > 0; k++ {
		tag := strconv.Itoa(k)
		slot := rediskey.Slot(tag)
		part := slot * n / rediskey.Slots
		middle := (2*part + 1) * rediskey.Slots / (2 * n)
		if distance := max(slot-middle, middle-slot); found[part] == "" && distance <= rediskey.Slots/(8*n) {
			found[part] = tag
			missing--
		}
	}
	return found
}

func (b *Leaderboard) shardOf(member string) shard {
	h := fnv.New32a()
	_, _ = h.Write([]byte(member))
	return b.shards[int(h.Sum32()%uint32(len(b.shards)))]
}

// Set sets the score of a member.
func (b *Leaderboard) Set(ctx context.Context, member string, score float64) (ranking.Update, error) {
	u, err := b.shardOf(member).Set(ctx, member, score)
	if err == nil {
		u, err = b.rank(ctx, u)
	}
	return u, b.wrap("set", err)
}

// SetBest sets the score of a member if it is better than the current one.
func (b *Leaderboard) SetBest(ctx context.Context, member string, score float64) (ranking.Update, error) {
	u, err := b.shardOf(member).SetBest(ctx, member, score)
	if err == nil {
		u, err = b.rank(ctx, u)
	}
	return u, b.wrap("set best", err)
}

// Increment adds delta to the score of a member.
func (b *Leaderboard) Increment(ctx context.Context, member string, delta float64) (ranking.Update, error) {
	u, err := b.shardOf(member).Increment(ctx, member, delta)
	if err == nil {
		if u, err = b.rank(ctx, u); err != nil {
			// A caller must not repeat an increment that was written.
			err = fmt.Errorf("%w: the score was written, but its rank is unknown: %w", ranking.ErrNoReply, err)
		}
	}
	return u, b.wrap("increment", err)
}

// Remove removes members. Unknown members are ignored.
func (b *Leaderboard) Remove(ctx context.Context, members ...string) error {
	of := map[shard][]string{}
	for _, member := range members {
		if member == "" {
			return b.wrap("remove", errEmptyMember)
		}
		s := b.shardOf(member)
		of[s] = append(of[s], member)
	}
	for s, members := range of {
		if err := s.Remove(ctx, members...); err != nil {
			return b.wrap("remove", err)
		}
	}
	return nil
}

// Clear removes all members.
func (b *Leaderboard) Clear(ctx context.Context) error {
	for _, s := range b.shards {
		if err := s.Clear(ctx); err != nil {
			return b.wrap("clear", err)
		}
	}
	return nil
}

var errEmptyMember = errors.New("the member is empty")

// wrap adds the operation and the name of the board to an error.
func (b *Leaderboard) wrap(operation string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("ranking/sharded: %s %q: %w", operation, b.key, err)
}
