package ranking_test

import (
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
)

var now time.Time // the zero time means now

// periodsOf returns which windows were updated.
func periodsOf(updates map[ranking.Period]ranking.Update) (all []ranking.Period) {
	for p := range updates {
		all = append(all, p)
	}
	slices.Sort(all)
	return all
}

func TestWindowsWriteAll(t *testing.T) {
	t.Parallel()
	eachKind(t, func(t *testing.T, s *redistest.Server, opts ranking.Options) {
		c, name, at := s.Client(t), redistest.ID(), s.MidHour(t)
		w := newWindows(t, c, name, everyWindow, &opts)
		all := func(score, previous float64, rank int) func(map[ranking.Period]ranking.Update, error) {
			return func(updates map[ranking.Period]ranking.Update, err error) {
				t.Helper()
				require.NoError(t, err)
				require.Len(t, updates, len(everyWindow))
				for p, u := range updates {
					want := ranking.Update{Standing: standing(1, "alice", score, 1), Previous: entry(rank, "alice", previous)}
					require.Equal(t, want, u, p)
				}
			}
		}
		all(5, 0, 0)(w.Set(background, at, "alice", 5))
		all(7, 5, 1)(w.Increment(background, at, "alice", 2))
		all(7, 7, 1)(w.SetBest(background, at, "alice", 7))
		for range 2 {
			all(8, 7, 1)(w.IncrementOnce(background, at, "alice", 1, "op"))
		}
		standings, err := w.Get(background, "alice")
		require.NoError(t, err)
		require.Len(t, standings, len(everyWindow))
		for p, got := range standings {
			require.Equal(t, standing(1, "alice", 8, 1), got)
			require.Equal(t, []ranking.Entry{got.Entry}, collect(t, w.Board(p)))
		}
		require.Empty(t, collect(t, w.BoardBefore(ranking.Daily, at)), "nobody played then")

		require.NoError(t, w.Remove(background, "alice", "nobody"))
		standings, err = w.Get(background, "alice")
		require.NoError(t, err)
		require.Empty(t, standings)
		keys := keysOf(t, c, name)
		require.Len(t, keys, 1)
		require.Contains(t, keys[0], "~windowsonce:")
	})
}

// Each key of a window has its expiry after every write, also one that had lost it.
func TestWindowsExpire(t *testing.T) {
	t.Parallel()
	eachKind(t, func(t *testing.T, s *redistest.Server, opts ranking.Options) {
		c, name, at := s.Client(t), redistest.ID(), s.MidHour(t).UTC()
		w := newWindows(t, c, name, []ranking.Window{{Period: ranking.Daily}}, &opts)
		require.NoError(t, failure(w.Set(background, at, "alice", 5)))
		for _, op := range operationsOf(opts) {
			if !op.writes {
				continue
			}
			for _, key := range keysOf(t, c, name) {
				require.NoError(t, c.Persist(background, key).Err())
			}
			require.NoError(t, op.do(background, w.Board(ranking.Daily)))
			for _, key := range keysOf(t, c, name) {
				if !strings.Contains(key, "once:") {
					left := at.Truncate(24 * time.Hour).Add(48 * time.Hour).Sub(at)
					require.InDelta(t, left.Hours(), c.PTTL(background, key).Val().Hours(), 0.5, "%s after %s", key, op.name)
				}
			}
		}
	})
}

func TestNothingIsLeftOfWindows(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	c := s.Client(t)
	w := newWindows(t, c, "game", everyWindow, &ranking.Options{Ties: ranking.Dense})
	for range 10 {
		require.NoError(t, failure(w.IncrementOnce(background, s.Now(t), "alice", 1, redistest.ID())))
		s.Advance(t, 24*time.Hour)
	}
	s.Advance(t, 70*24*time.Hour)
	require.ElementsMatch(t, []string{"ranking:game", "ranking:~scores:{ranking:game}"}, c.Keys(background, "*").Val())
}

// Late is 24 hours. The ranks can be read for one more day after that.
func TestFinalRanksCanBeRead(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	w := newWindows(t, s.Client(t), "game", []ranking.Window{{Period: ranking.Daily, Late: 24 * time.Hour}}, nil)
	played := s.Now(t).UTC()
	end := played.Truncate(24*time.Hour).AddDate(0, 0, 1)
	require.NoError(t, failure(w.Set(background, played, "alice", 100)))
	s.Advance(t, end.Add(24*time.Hour+time.Minute).Sub(played))
	require.ErrorIs(t, failure(w.Set(background, played, "alice", 200)), ranking.ErrWindowClosed)
	require.Len(t, collect(t, w.BoardBefore(ranking.Daily, end)), 1)
	s.Advance(t, 24*time.Hour)
	require.Empty(t, collect(t, w.BoardBefore(ranking.Daily, end)))
}

// Prizes are final: when Late has passed, a finished window accepts no scores. It can still be read.
func TestFinishedWindow(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	c := s.Client(t)
	w := newWindows(t, c, "game", []ranking.Window{{Period: ranking.Weekly, Late: time.Hour, Keep: 48 * time.Hour}}, nil)
	at := s.Now(t).UTC()
	monday := at.Truncate(24*time.Hour).AddDate(0, 0, 7-int(at.Weekday()+6)%7)
	played := monday.Add(-time.Hour)
	s.Advance(t, played.Sub(at))
	require.NoError(t, failure(w.Increment(background, played, "alice", 100)))
	s.Advance(t, time.Hour+59*time.Minute)
	late := func() error { return failure(w.IncrementOnce(background, played, "bob", 50, "match")) }
	require.NoError(t, late())

	s.Advance(t, 2*time.Minute)
	require.ErrorIs(t, failure(w.Increment(background, played, "mallory", 1e6)), ranking.ErrWindowClosed)
	require.ErrorIs(t, failure(w.IncrementOnce(background, played, "mallory", 1e6, "op")), ranking.ErrWindowClosed)
	require.NoError(t, late(), "a repetition returns what it returned then")
	last := w.BoardBefore(ranking.Weekly, monday)
	for _, op := range operations {
		if op.writes {
			require.ErrorIs(t, op.do(background, last), ranking.ErrWindowClosed, op.name)
		}
	}
	for _, at := range []time.Time{monday, monday.Add(6 * 24 * time.Hour), now} {
		require.Len(t, collect(t, w.BoardBefore(ranking.Weekly, at)), 2, at)
	}
	require.Empty(t, collect(t, w.Board(ranking.Weekly)))
	require.NoError(t, last.Remove(background, "bob"), "a cheater can be removed before the prizes are awarded")
	require.Equal(t, []ranking.Entry{entry(1, "alice", 100)}, collect(t, last))

	s.Advance(t, 48*time.Hour)
	require.Empty(t, c.Keys(background, "*").Val(), "Keep has passed")
}

// A program that keeps the board of Daily always has today's.
func TestBoardFollowsTheTimeOfRedis(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		w := newWindows(t, s.Client(t), "game", []ranking.Window{{Period: ranking.Daily, DayStart: 5 * time.Hour}}, nil)
		today := w.Board(ranking.Daily)
		time.Sleep(time.Until(time.Now().Truncate(24 * time.Hour).Add(28*time.Hour + 59*time.Minute)))
		fill(t, today, scored{"alice", 1})
		require.Len(t, collect(t, today), 1)
		redistest.Sleep(2 * time.Minute)
		require.Empty(t, collect(t, today), "the day began at 05:00")
		require.Len(t, collect(t, w.BoardBefore(ranking.Daily, now)), 1)
		fill(t, today, scored{"bob", 1})
		require.NoError(t, w.Remove(background, "alice"), "also from days that have ended")
		require.Empty(t, collect(t, w.BoardBefore(ranking.Daily, now)))
		require.Len(t, collect(t, today), 1)
	})
}

func TestClientClockIsWrong(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	s.Advance(t, 30*24*time.Hour) // the client's clock is slow
	w := newWindows(t, s.Client(t), "game", everyWindow, nil)
	u, err := w.Set(background, now, "alice", 1)
	require.NoError(t, err)
	require.Len(t, u, len(everyWindow))
	require.Len(t, collect(t, w.Board(ranking.Hourly)), 1)
	u, err = w.Set(background, time.Now(), "alice", 1)
	require.NoError(t, err)
	require.Equal(t, []ranking.Period{ranking.AllTime}, periodsOf(u))
}

// A write that fails in one window changes none.
func TestWindowsFailTogether(t *testing.T) {
	t.Parallel()
	eachKind(t, func(t *testing.T, s *redistest.Server, opts ranking.Options) {
		c, name, at := s.Client(t), redistest.ID(), s.MidHour(t)
		w := newWindows(t, c, name, everyWindow, &opts)
		unchanged := func() {
			t.Helper()
			require.Equal(t, []ranking.Entry{entry(1, "alice", 3)}, collect(t, w.Board(ranking.Daily)))
			require.Empty(t, collect(t, w.Board(ranking.Hourly)))
		}
		fill(t, w.Board(ranking.Daily), scored{"alice", 3})
		fill(t, w.Board(ranking.AllTime), scored{"alice", math.MaxFloat64})
		require.ErrorIs(t, failure(w.Increment(background, at, "alice", math.MaxFloat64)), ranking.ErrInvalidScore)
		require.ErrorIs(t, failure(w.IncrementOnce(background, at, "alice", math.MaxFloat64, "op")), ranking.ErrInvalidScore)
		unchanged()
		require.NoError(t, c.Set(background, "ranking:"+name, "precious", 0).Err())
		require.ErrorContains(t, failure(w.Set(background, at, "alice", 5)), "WRONGTYPE")
		require.ErrorContains(t, failure(w.IncrementOnce(background, at, "alice", 5, "op")), "WRONGTYPE")
		unchanged()
		require.NoError(t, c.Del(background, "ranking:"+name).Err())
		u, err := w.IncrementOnce(background, at, "alice", -1, "op")
		require.NoError(t, err, "an operation that failed is not remembered")
		require.EqualValues(t, 2, u[ranking.Daily].Score)
	})
}

func TestWindowsBadInput(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	sent := redistest.Count(c)
	for reason, windows := range map[string][]ranking.Window{
		"no windows are given": nil,
		"window 0: the Period is 0, must be one from Hourly to AllTime":    {{}},
		"window 0: the Period is 9, must be one from Hourly to AllTime":    {{Period: 9}},
		"window 0: the WeekStart is 7, must be a day from Sunday to Sat":   {{Period: ranking.Weekly, WeekStart: new(time.Weekday(7))}},
		"window 1: there are two with Period daily":                        {{Period: ranking.Daily}, {Period: ranking.Daily}},
		"window 0: the Keep is -1s, must not be shorter than Late, 1m0s":   {{Period: ranking.Daily, Keep: -time.Second}},
		"window 0: the Keep is 1s, must not be shorter than Late, 1m0s":    {{Period: ranking.Daily, Keep: time.Second}},
		"window 0: the Late is -1s, must not be negative":                  {{Period: ranking.Daily, Late: -time.Second}},
		"window 0: the DayStart is 24h0m0s, must be from 0 to less than 2": {{Period: ranking.Daily, DayStart: 24 * time.Hour}},
	} {
		_, err := ranking.NewWindows(c, "game", windows, nil)
		require.ErrorContains(t, err, reason)
		require.ErrorContains(t, err, `ranking: new windows "game": `)
	}
	require.ErrorContains(t, failure(ranking.NewWindows(c, "", everyWindow, nil)), "the name is empty")
	w := newWindows(t, c, "game", []ranking.Window{{Period: ranking.Daily}, {Period: ranking.AllTime}}, nil)
	for _, op := range operations {
		require.ErrorContains(t, op.do(background, w.Board(ranking.Weekly)), "there is no window with Period weekly", op.name)
		require.ErrorContains(t, op.do(background, w.BoardBefore(ranking.AllTime, now)), "never ends", op.name)
	}
	require.ErrorContains(t, failure(w.Set(background, now, "", 1)), "the member is empty")
	require.ErrorIs(t, failure(w.Set(background, now, "a", math.NaN())), ranking.ErrInvalidScore)
	require.ErrorContains(t, failure(w.IncrementOnce(background, now, "a", 1, "")), "the operation is empty")
	require.ErrorContains(t, failure(w.Get(background, "")), "the member is empty")
	require.ErrorContains(t, w.Remove(background, ""), "the member is empty")
	require.NoError(t, w.Remove(background))
	require.Zero(t, sent.Trips())
}

func TestWindowsOnEveryClient(t *testing.T) {
	t.Parallel()
	for name, c := range redistest.Clients(t) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			for range 3 { // on all nodes
				w := newWindows(t, c, redistest.ID(), everyWindow, &ranking.Options{Ties: ranking.Dense})
				require.NoError(t, failure(w.Set(background, now, "alice", 1)))
				u, err := w.IncrementOnce(background, now, "alice", 1, "op")
				require.NoError(t, err)
				require.EqualValues(t, 2, u[ranking.AllTime].Score)
				require.Len(t, collect(t, w.Board(ranking.AllTime)), 1)
				week := w.Board(ranking.Weekly)
				require.NoError(t, week.Merge(background, ranking.Max, week, w.Board(ranking.Daily)), "they share a tag")
				require.NoError(t, w.Remove(background, "alice"))
			}
		})
	}
}

// Each name either works on a Ring, or is refused.
func TestWindowsOnARing(t *testing.T) {
	t.Parallel()
	c := redistest.Ring(t)
	for _, name := range []string{"a", "{a}b", "a}b", "a{b", "{}a", "}a{"} {
		w, err := ranking.NewWindows(c, name, everyWindow, nil)
		if strings.Contains(name, "}") && name != "{a}b" {
			require.ErrorContains(t, err, "a redis.Ring needs a name with a {tag}, or without }", name)
			w = newWindows(t, c, name, everyWindow[:4], nil)
		} else {
			require.NoError(t, err)
		}
		require.NoError(t, failure(w.Set(background, now, "alice", 1)))
		standings, err := w.Get(background, "alice")
		require.NoError(t, err)
		for p := range standings {
			require.Len(t, collect(t, w.Board(p)), 1, "%s, %v", name, p)
		}
	}
}
