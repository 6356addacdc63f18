package sharded

import (
	"cmp"
	"errors"
	"fmt"
	"hash/fnv"
	"strconv"
	"strings"
	"time"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/format/boardfmt"
	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/rediskey"
	"github.com/redispatterns/redispatterns/ranking"
	"github.com/redispatterns/redispatterns/ranking/internal/check"
)

const (
	defaultTimeout = 5 * time.Second
	maxShards      = 1024
)

// Options configure a Leaderboard. The zero value of each field selects its default.
type Options struct {
	Prefix  string        // prefix of every Redis key, without braces; the default is "ranking:"
	Order   ranking.Order // whether high or low scores win; the default is ranking.HighestFirst
	TTL     time.Duration // lifetime of the board after its last written score; the default is unlimited
	Timeout time.Duration // limit for each round trip; the default is 5 seconds
}

// A Leaderboard ranks members by their scores. Equal scores have equal ranks, as in
// ranking.Competition. Its methods work like those of ranking.Leaderboard. It is safe for
// concurrent use.
type Leaderboard struct {
	client  *rediscall.Client // client for calls to the marker's server
	fanOut  *rediscall.Client // client for pipelines to all servers
	name    string
	key     string // prefix and name, for error messages
	marker  string // key that stores the number of shards; see layout
	options Options
	shards  []shard
}

// A shard is a board that holds part of the members.
type shard struct {
	*ranking.Leaderboard
	key string
}

// New returns the Leaderboard with the given name, which must not be empty. If the board already has
// members in a different number of shards, calls return ranking.ErrMismatch. To change the number, copy
// the board to a new name with All and SetMany.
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
		o.Prefix = boardfmt.DefaultPrefix
	}
	if strings.ContainsAny(o.Prefix, "{}") {
		return nil, fmt.Errorf("Options.Prefix is %q, must not contain braces: each shard has a tag of its own", o.Prefix)
	}
	c, err := rediscall.NewClient(client, cmp.Or(o.Timeout, defaultTimeout))
	if err != nil {
		return nil, err
	}
	// A Client limits the abandoned calls to each server. A pipeline hangs if any server does, so it must
	// not count against the server of the marker, which may be healthy.
	fanOut, err := rediscall.NewClient(client, cmp.Or(o.Timeout, defaultTimeout))
	if err != nil {
		return nil, err
	}
	b := &Leaderboard{
		client: c, fanOut: fanOut, name: name, key: o.Prefix + name, marker: rediskey.Companion(o.Prefix, "shards", name), options: o,
	}
	for _, prefix := range b.prefixes(shards) {
		board, err := ranking.New(client, name, &ranking.Options{
			Prefix: prefix, Order: o.Order, Ties: ranking.Competition, TTL: o.TTL, Timeout: o.Timeout,
		})
		if err != nil {
			return nil, errors.Unwrap(err) // without the name of the package
		}
		b.shards = append(b.shards, shard{board, prefix + name})
	}
	return b, nil
}

// prefixes returns what precedes the name in the keys of n shards.
func (b *Leaderboard) prefixes(n int) []string {
	prefixes := tags(n)
	for i, tag := range prefixes {
		prefixes[i] = boardfmt.ShardPrefix(b.options.Prefix, n, tag)
	}
	return prefixes
}

// tags returns numbers whose slots lie in the middle of equal parts of all slots, so that each
// primary of an evenly divided cluster gets its share of the shards. They are part of the keys and must never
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

// wrap adds the operation and the name of the board to an error.
func (b *Leaderboard) wrap(operation string, err error) error {
	return check.Wrap("ranking/sharded", operation, b.key, err)
}
