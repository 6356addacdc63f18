package fallback

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/ratelimit/internal/meter"
	"github.com/redispatterns/redispatterns/ratelimit/internal/quota"
)

// A fixture is a Store with one rule of 10 events a day.
type fixture struct {
	*Store
	limits []quota.Limit
}

var perDay = quota.Limit{Events: 10, Per: quota.Day}

func newFixture(algorithm meter.Algorithm, limit quota.Limit) fixture {
	return fixture{New([]meter.Rule{{Algorithm: algorithm}}), []quota.Limit{limit}}
}

// eachTally runs fn for each kind of tally, in virtual time that begins at midnight.
func eachTally(t *testing.T, fn func(t *testing.T, f fixture)) {
	t.Parallel()
	for name, kind := range map[string]struct {
		algorithm meter.Algorithm
		limit     quota.Limit
	}{
		"bucket": {meter.TokenBucket, perDay}, "counter": {meter.SlidingCounter, perDay}, "anchored": {meter.AnchoredWindow, perDay},
		"calendar": {meter.FixedWindow, quota.Calendar(10, quota.Daily, nil)},
	} {
		t.Run(name, func(t *testing.T) {
			require.NoError(t, kind.limit.Check(false))
			synctest.Test(t, func(t *testing.T) { fn(t, newFixture(kind.algorithm, kind.limit)) })
		})
	}
}

func (f fixture) request(n int) meter.Request { return meter.Request{Key: "u", Limits: f.limits, N: n} }

func (f fixture) allow(n int) meter.Decision { return f.Decide(f.request(n)) }

func (f fixture) peek() meter.Decision { return f.Decide(f.request(1).AsPeek()) }

func (f fixture) setCost(d meter.Decision, from, to int) {
	f.Correct(meter.Correction{Key: "u", Limits: f.limits, Record: d.Record, Cost: from, To: to})
}

func TestCountsUpToTheLimit(t *testing.T) {
	eachTally(t, func(t *testing.T, f fixture) {
		require.Equal(t, 10, f.peek().Remaining)
		require.Empty(t, f.keys, "a peek stores nothing")
		require.Equal(t, 4, f.allow(6).Remaining)
		denied := f.allow(5)
		require.False(t, denied.Counted)
		require.Equal(t, 4, f.peek().Remaining, "a denial counts nothing")
		time.Sleep(denied.Wait - time.Microsecond)
		require.False(t, f.allow(5).Counted)
		time.Sleep(time.Microsecond)
		require.True(t, f.allow(5).Counted)
	})
}

func TestCorrections(t *testing.T) {
	eachTally(t, func(t *testing.T, f fixture) {
		d := f.allow(6)
		f.setCost(d, 6, 2)
		require.Equal(t, 8, f.peek().Remaining)
		f.setCost(d, 2, 15)
		require.False(t, f.allow(1).Counted)
		f.setCost(d, 15, 0)
		require.Equal(t, 10, f.peek().Remaining)
	})
}

func TestRefundsNothingThatWasRefilled(t *testing.T) {
	eachTally(t, func(t *testing.T, f fixture) {
		d := f.allow(10)
		time.Sleep(3 * quota.Day)
		require.True(t, f.allow(10).Counted)
		f.setCost(d, 10, 0)
		require.Zero(t, f.peek().Remaining)
	})
}

func TestBlockHoldsUntilItEndsOrIsForgotten(t *testing.T) {
	eachTally(t, func(t *testing.T, f fixture) {
		f.NoteBlock("u", time.Minute)
		require.Equal(t, time.Minute, f.allow(1).Wait)
		time.Sleep(time.Minute)
		require.Equal(t, 9, f.allow(1).Remaining)
		f.NoteBlock("u", time.Minute)
		f.Forget("u")
		require.Equal(t, 10, f.peek().Remaining)
	})
}

func TestOnlyTheLatestReservationIsGivenBack(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		f := newFixture(meter.TokenBucket, quota.Limit{Events: 1, Per: 10 * time.Second})
		cancel := func(d meter.Decision) {
			f.Correct(meter.Correction{Key: "u", Limits: f.limits, Record: d.Record, Cost: 1, Canceled: true})
		}
		f.allow(1)
		req := f.request(1)
		req.Purpose, req.MaxWait, req.ShortWaitOnly = meter.Waiting, time.Minute, true
		require.False(t, f.Decide(req).Counted, "beyond ReserveAhead")
		req.ShortWaitOnly = false
		first, last := f.Decide(req), f.Decide(req)
		cancel(first)
		require.Equal(t, 30*time.Second, f.peek().Wait)
		cancel(last)
		require.Equal(t, 20*time.Second, f.peek().Wait)
	})
}

func TestRulesCountAllOrNothing(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		rules := []meter.Rule{{Name: "minute", Algorithm: meter.TokenBucket}, {Name: "day"}}
		f := fixture{New(rules), []quota.Limit{{Events: 1, Per: time.Minute}, perDay}}
		allowed := f.allow(1)
		require.True(t, allowed.Counted)
		require.Zero(t, allowed.Rules[0].RetryAfter, "although the rule is used up now")
		require.False(t, f.allow(1).Counted)
		require.Equal(t, 9, f.peek().Rules[1].Remaining)
	})
}

func TestKeysAndBlocksAreBounded(t *testing.T) {
	t.Parallel()
	f := newFixture(meter.TokenBucket, perDay)
	for i := range maxKeys + 10 {
		key := strconv.Itoa(i)
		f.Decide(meter.Request{Key: key, Limits: f.limits, N: 1})
		f.NoteBlock(key, time.Hour)
	}
	require.Equal(t, []int{maxKeys, maxKeys}, []int{len(f.keys), len(f.blocks)})
}
