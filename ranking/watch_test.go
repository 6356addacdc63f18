package ranking_test

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
)

// watchers run Watch in goroutines.
type watchers struct {
	t    *testing.T
	ctx  context.Context
	stop func() // waits until all of them have ended

	mu   sync.Mutex
	seen map[*ranking.Leaderboard][][]ranking.Entry
}

func newWatchers(t *testing.T) *watchers {
	ctx, cancel := context.WithCancel(background)
	return &watchers{t: t, ctx: ctx, stop: cancel, seen: map[*ranking.Leaderboard][][]ranking.Entry{}}
}

// watch watches b until stop is called.
func (w *watchers) watch(b *ranking.Leaderboard, n int, every time.Duration) {
	ended, before := make(chan struct{}), w.stop
	w.stop = func() { before(); <-ended }
	go func() {
		defer close(ended)
		for top, err := range b.Watch(w.ctx, n, every) {
			if err != nil {
				w.t.Error(err)
			}
			w.mu.Lock()
			w.seen[b] = append(w.seen[b], top)
			w.mu.Unlock()
		}
	}()
}

// take returns what the watchers of b have seen since the last call.
func (w *watchers) take(b *ranking.Leaderboard) [][]ranking.Entry {
	w.mu.Lock()
	defer w.mu.Unlock()
	seen := w.seen[b]
	w.seen[b] = nil
	return seen
}

func TestWatch(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		b, w := newBoard(t, s.Client(t), nil), newWatchers(t)
		fill(t, b, scored{"alice", 10})
		w.watch(b, 2, time.Second)
		redistest.Sleep(5500 * time.Millisecond)
		require.Equal(t, [][]ranking.Entry{{entry(1, "alice", 10)}}, w.take(b))
		fill(t, b, scored{"bob", 20}, scored{"carol", 5}, scored{"bob", 30})
		redistest.Sleep(time.Second)
		require.Equal(t, [][]ranking.Entry{{entry(1, "bob", 30), entry(2, "alice", 10)}}, w.take(b), "one change")
		fill(t, b, scored{"carol", 6})
		redistest.Sleep(5 * time.Second)
		require.Empty(t, w.take(b), "carol is not among the best two")
		require.NoError(t, b.Clear(background))
		redistest.Sleep(time.Second)
		require.Equal(t, [][]ranking.Entry{{}}, w.take(b))
		w.stop()
	})
}

// One poll serves all watchers of the same entries.
func TestWatchersShareThePoll(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		c := s.Client(t)
		sent, b, w := redistest.Count(c), newBoard(t, c, nil), newWatchers(t)
		for i := range 20 {
			fill(t, b, scored{fmt.Sprint(i), float64(i)})
		}
		for i := range 100 {
			w.watch(b, []int{1, 10}[i%2], time.Second)
			redistest.Sleep(10 * time.Millisecond)
		}
		redistest.Sleep(3 * time.Second)
		w.take(b)
		sent.Reset()
		for i := range 20 {
			fill(t, b, scored{"0", float64(100 + i)})
			redistest.Sleep(time.Second)
		}
		require.InDelta(t, 60, sent.Trips(), 6, "20 writes, and 20 polls for each number of entries")
		seen := w.take(b)
		require.Len(t, seen, 20*100)
		for _, n := range []int{1, 10} {
			count := func(top []ranking.Entry) bool { return len(top) != n }
			require.Len(t, slices.DeleteFunc(slices.Clone(seen), count), 20*50, "of %d entries", n)
		}
		w.stop()
	})
}

// Leaderboards of the same board share the poll too: a handler may make its own for each request.
func TestLeaderboardsOfABoardShareThePoll(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		c, name := s.Client(t), redistest.ID()
		sent, w := redistest.Count(c), newWindows(t, c, name, []ranking.Window{{Period: ranking.Daily}}, nil)
		for what, of := range map[string]struct {
			board func() *ranking.Leaderboard
			polls int // a second
		}{
			"a window":             {func() *ranking.Leaderboard { return w.Board(ranking.Daily) }, 1},
			"a board":              {func() *ranking.Leaderboard { return newBoardNamed(t, c, name, nil) }, 1},
			"different clients":    {func() *ranking.Leaderboard { return newBoardNamed(t, s.Client(t), name, nil) }, 0},
			"incomparable clients": {func() *ranking.Leaderboard { return newBoardNamed(t, incomparable{Client: c}, name, nil) }, 10},
		} {
			all := newWatchers(t)
			for range 10 {
				all.watch(of.board(), 1, time.Second)
			}
			redistest.Sleep(500 * time.Millisecond)
			sent.Reset()
			redistest.Sleep(5 * time.Second)
			require.Equal(t, 5*of.polls, sent.Trips(), what)
			all.stop()
		}
	})
}

// incomparable cannot be the key of a map.
type incomparable struct {
	redispatterns.Client
	_ []int
}

func TestWatchersOfDifferentOrdersDoNotShare(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		c, name, w := s.Client(t), redistest.ID(), newWatchers(t)
		high := newBoardNamed(t, c, name, nil)
		low := newBoardNamed(t, c, name, &ranking.Options{Order: ranking.LowestFirst})
		fill(t, high, scored{"alice", 1}, scored{"bob", 2})
		w.watch(high, 1, time.Second)
		w.watch(low, 1, time.Second)
		redistest.Sleep(3 * time.Second)
		require.Equal(t, [][]ranking.Entry{{entry(1, "bob", 2)}}, w.take(high))
		require.Equal(t, [][]ranking.Entry{{entry(1, "alice", 1)}}, w.take(low))
		w.stop()
	})
}

// slow needs three seconds for each command.
type slow struct{ redispatterns.Client }

func (s slow) Process(ctx context.Context, cmd redis.Cmder) error {
	time.Sleep(3 * time.Second)
	return s.Client.Process(ctx, cmd)
}

// A poll that takes longer than the interval is shared all the same.
func TestWatchersShareASlowPoll(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		c := s.Client(t)
		sent, b, w := redistest.Count(c), newBoard(t, &slow{c}, nil), newWatchers(t)
		for range 100 {
			w.watch(b, 1, time.Second)
		}
		redistest.Sleep(13 * time.Second)
		require.Len(t, w.take(b), 100)
		require.Equal(t, 3, sent.Trips(), "three seconds each, and one between them")
		w.stop()
		redistest.Sleep(3 * time.Second) // for the last poll
	})
}

func TestWatchContinuesAfterErrors(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		b := newBoard(t, s.Client(t), nil)
		fill(t, b, scored{"alice", 1})
		ctx, cancel := context.WithTimeout(background, time.Minute)
		defer cancel()
		failures, tops := 0, 0
		for top, err := range b.Watch(ctx, 3, time.Second) {
			if err != nil {
				requireBroken(t, err, "watch")
				if failures++; failures == 3 {
					s.Mini.SetError("")
				}
				continue
			}
			require.Len(t, top, 1)
			if tops++; tops == 2 { // the same entries again, so that the caller learns that Redis works
				break
			}
			s.Mini.SetError("ERR broken")
		}
		require.Equal(t, 3, failures)
		require.Equal(t, 2, tops)
	})
}

func TestWatchBadInput(t *testing.T) {
	t.Parallel()
	b := newBoard(t, redistest.Mini(t).Client(t), nil)
	ctx, cancel := context.WithCancel(background)
	cancel()
	for range b.Watch(ctx, 3, time.Second) {
		t.Error("the context is done")
	}
	for n, every := range map[int]time.Duration{0: time.Second, 1: 0} {
		var last error
		for _, err := range b.Watch(background, n, every) {
			last = err
		}
		require.ErrorContains(t, last, "must be at least 1 and 1ms")
	}
}

// A board of Windows that is watched moves on to the next window.
func TestWatchMovesOnWithTime(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		windows := newWindows(t, s.Client(t), redistest.ID(), []ranking.Window{{Period: ranking.Hourly}}, nil)
		hour, w := windows.Board(ranking.Hourly), newWatchers(t)
		fill(t, hour, scored{"alice", 1})
		w.watch(hour, 3, time.Minute)
		redistest.Sleep(62 * time.Minute)
		require.Equal(t, [][]ranking.Entry{{entry(1, "alice", 1)}, {}}, w.take(hour))
		w.stop()
	})
}

func TestWindowsAndBoardsDoNotShareAPoll(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		c, w := s.Client(t), newWatchers(t)
		today := newWindows(t, c, "game", []ranking.Window{{Period: ranking.Daily}}, nil).Board(ranking.Daily)
		other := newBoardNamed(t, c, "game daily current", nil)
		fill(t, today, scored{"alice", 10})
		w.watch(today, 1, time.Second)
		redistest.Sleep(time.Millisecond)
		w.watch(other, 1, time.Second)
		redistest.Sleep(time.Millisecond)
		w.stop()
		require.Equal(t, [][]ranking.Entry{{}}, w.take(other))
	})
}

// Hundreds of watchers outlast a short outage, and each learns of the first change after it.
func TestWatchersOutlastAnOutage(t *testing.T) {
	t.Parallel()
	for _, outage := range redistest.Outages {
		redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
			const watchers = 300
			network := s.Network(t)
			b := newBoardNamed(t, network.Client(t, redistest.ObeyContext), "game", nil)
			ctx, cancel := context.WithTimeout(background, 5*time.Second)
			defer cancel()
			var informed atomic.Int32
			var wg sync.WaitGroup
			for range watchers {
				wg.Go(func() {
					for top := range b.Watch(ctx, 3, 100*time.Millisecond) {
						if len(top) == 1 {
							informed.Add(1)
							return
						}
					}
				})
			}
			redistest.Sleep(time.Second)
			if outage == redistest.ReadOnly {
				network.MayMiss() // watchers only read
			}
			<-network.Interrupt(outage, 2*time.Second)
			fill(t, newBoardNamed(t, s.Client(t), "game", nil), scored{"alice", 1})
			wg.Wait()
			require.EqualValues(t, watchers, informed.Load(), outage)
			redistest.Sleep(2 * time.Second) // go-redis redials in the background
		})
	}
}
