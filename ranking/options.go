package ranking

import (
	"fmt"
	"time"

	"github.com/redispatterns/redispatterns/internal/format/boardfmt"
	"github.com/redispatterns/redispatterns/internal/rediskey"
)

// Options configure a Leaderboard. The zero value of each field selects its default.
//
// A board may be opened with a different Order or Ties than it was written with. Each call then either
// ranks by the new options or returns [ErrMismatch].
type Options struct {
	// Prefix precedes every Redis key. The default is "ranking:".
	Prefix string

	// Order specifies whether high or low scores win. The default is HighestFirst.
	Order Order

	// Ties is the rule for equal scores. The default is ByName.
	Ties Ties

	// MaxSize limits the board to this many of the best members. The default is no limit. Do not
	// use it with Increment, because a member that drops off the board loses its points.
	MaxSize int

	// TTL is how long after its last written score the board expires. By default it never does.
	TTL time.Duration

	// NoPrefix makes the name the whole key, to open an existing sorted set. Prefix must be empty.
	// Windows and auxiliary keys still begin with "ranking:".
	NoPrefix bool

	// Timeout limits each round trip, including its retries. The default is 5 seconds.
	Timeout time.Duration
}

const defaultTimeout = 5 * time.Second

// An Order specifies whether high or low scores win.
type Order uint8

const (
	HighestFirst Order = iota
	LowestFirst        // for example lap times
)

// Ties is the rule for members with equal scores.
type Ties uint8

const (
	ByName        Ties = iota // 1 2 3 4: different ranks, by name; Z is ahead of A with HighestFirst
	Competition               // 1 2 2 4: equal ranks, as in sports
	Dense                     // 1 2 2 3: equal ranks without gaps
	EarliestFirst             // 1 2 3 4: different ranks, the first to reach the score is ahead
)

const (
	// Deprecated: Use [HighestFirst].
	Descending Order = HighestFirst

	// Deprecated: Use [LowestFirst].
	Ascending Order = LowestFirst
)

const (
	// Deprecated: Use [ByName].
	DefaultTies Ties = ByName

	// Deprecated: Use [ByName].
	Ordinal Ties = ByName
)

// resolve returns a copy of o, which may be nil, with its defaults. It checks o and the name of the
// board.
func (o *Options) resolve(name string) (Options, error) {
	var opts Options
	if o != nil {
		opts = *o
	}
	if opts.NoPrefix && opts.Prefix != "" {
		return opts, fmt.Errorf("Options.Prefix is %q, must be empty with NoPrefix", opts.Prefix)
	}
	if opts.Timeout == 0 {
		opts.Timeout = defaultTimeout
	}
	if opts.Prefix == "" {
		opts.Prefix = boardfmt.DefaultPrefix
	}
	switch {
	case opts.Order > LowestFirst:
		return opts, fmt.Errorf("Options.Order is %d, must be HighestFirst or LowestFirst", opts.Order)
	case opts.Ties > EarliestFirst:
		return opts, fmt.Errorf("Options.Ties is %d, must be a rule from ByName to EarliestFirst", opts.Ties)
	case opts.MaxSize < 0:
		return opts, fmt.Errorf("Options.MaxSize is %d, must not be negative", opts.MaxSize)
	case opts.TTL != 0 && opts.TTL < time.Millisecond:
		return opts, fmt.Errorf("Options.TTL is %v, must be at least 1ms", opts.TTL)
	case opts.Timeout < time.Millisecond:
		return opts, fmt.Errorf("Options.Timeout is %v, must be at least 1ms", opts.Timeout)
	case opts.NoPrefix && name != "":
		return opts, nil
	}
	if err := rediskey.CheckPrefix(opts.Prefix); err != nil {
		return opts, err
	}
	return opts, rediskey.CheckName(name)
}
