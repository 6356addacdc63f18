package ratelimit_test

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// A model is an algorithm as one would write it on paper, for one key. Times are in microseconds.
type model interface {
	used(now int64, limit ratelimit.Limit) int
	// fits reports whether n events would be allowed.
	fits(now int64, limit ratelimit.Limit, n int) bool
	// asked is called before each decision.
	asked(now int64, limit ratelimit.Limit, n int)
	add(now int64, limit ratelimit.Limit, n int)
	// correct changes the cost of an event that was counted at a time.
	correct(at, now int64, limit ratelimit.Limit, from, to int)
}

// A windowModel counts in windows. If it slides, it weighs the last one.
type windowModel struct {
	slides    bool
	counts    map[int64]int
	overdrawn map[int64]bool // by a correction; any other excess is from a higher limit
}

func (*windowModel) asked(int64, ratelimit.Limit, int) {}

func (m *windowModel) used(now int64, limit ratelimit.Limit) int {
	length := limit.Per.Microseconds()
	start := now / length * length
	used := m.counts[start]
	if m.slides {
		last := m.counts[start-length]
		if !m.overdrawn[start-length] {
			last = min(last, limit.Events)
		}
		used += int(int64(last) * (start + length - now) / length)
	}
	return used
}

func (m *windowModel) fits(now int64, limit ratelimit.Limit, n int) bool {
	return m.used(now, limit)+n <= limit.Events
}

func (m *windowModel) add(now int64, limit ratelimit.Limit, n int) {
	length := limit.Per.Microseconds()
	m.counts[now/length*length] += n
}

func (m *windowModel) correct(at, _ int64, limit ratelimit.Limit, from, to int) {
	length := limit.Per.Microseconds()
	start := at / length * length
	m.counts[start] = max(m.counts[start]+to-from, 0)
	m.overdrawn[start] = m.counts[start] > limit.Events && (m.overdrawn[start] || to > from)
}

// An anchoredModel begins a window with the first event. A window without events has not begun.
type anchoredModel struct {
	start int64
	count int
}

func (*anchoredModel) asked(int64, ratelimit.Limit, int) {}

func (m *anchoredModel) used(now int64, limit ratelimit.Limit) int {
	if now >= m.start+limit.Per.Microseconds() {
		return 0
	}
	return m.count
}

func (m *anchoredModel) fits(now int64, limit ratelimit.Limit, n int) bool {
	return m.used(now, limit)+n <= limit.Events
}

func (m *anchoredModel) add(now int64, limit ratelimit.Limit, n int) {
	if m.used(now, limit) == 0 {
		*m = anchoredModel{start: now}
	}
	m.count += n
}

func (m *anchoredModel) correct(at, _ int64, _ ratelimit.Limit, from, to int) {
	if at >= m.start {
		m.count = max(m.count+to-from, 0)
	}
}

// A logModel knows every event.
type logModel struct{ times []int64 }

func (*logModel) asked(int64, ratelimit.Limit, int) {}

func (m *logModel) used(now int64, limit ratelimit.Limit) (n int) {
	for _, at := range m.times {
		if at > now-limit.Per.Microseconds() {
			n++
		}
	}
	return n
}

func (m *logModel) fits(now int64, limit ratelimit.Limit, n int) bool {
	return m.used(now, limit)+n <= limit.Events
}

func (m *logModel) add(now int64, _ ratelimit.Limit, n int) {
	for range n {
		m.times = append(m.times, now)
	}
}

func (m *logModel) correct(at, _ int64, _ ratelimit.Limit, from, to int) {
	for range max(to-from, 0) {
		m.times = append(m.times, at)
	}
	for range max(from-to, 0) {
		if i := slices.Index(m.times, at); i >= 0 {
			m.times = slices.Delete(m.times, i, i+1)
		}
	}
}

// A bucketModel knows when the bucket is full, and how long a token took under the limit that last
// counted. All times here are whole microseconds.
type bucketModel struct{ full, each int64 }

func tokenTime(limit ratelimit.Limit) int64 { return limit.Per.Microseconds() / int64(limit.Events) }

func (m *bucketModel) used(now int64, _ ratelimit.Limit) int {
	if m.full <= now {
		return 0
	}
	return int((m.full - now + m.each - 1) / m.each)
}

func (m *bucketModel) fits(now int64, limit ratelimit.Limit, n int) bool {
	return m.used(now, limit)+n <= limit.Events
}

func (m *bucketModel) asked(now int64, limit ratelimit.Limit, n int) {
	if !m.fits(now, limit, n) && tokenTime(limit) < m.each {
		m.add(now, limit, 0)
	}
}

func (m *bucketModel) add(now int64, limit ratelimit.Limit, n int) {
	each, debt := tokenTime(limit), int64(0)
	if m.full > now {
		debt = ((m.full-now)*each + m.each - 1) / m.each
	}
	m.full, m.each = now+debt+int64(n)*each, each
}

func (m *bucketModel) correct(at, now int64, limit ratelimit.Limit, from, to int) {
	if to > from || (now-at < int64(limit.Events)*m.each && m.full > now) { // else the tokens have been refilled
		m.full += int64(to-from) * m.each
	}
}

// An allModel is several at once.
type allModel []model

func (ms allModel) asked(now int64, limit ratelimit.Limit, n int) {
	for _, m := range ms {
		m.asked(now, limit, n)
	}
}

func (ms allModel) used(now int64, limit ratelimit.Limit) (most int) {
	for _, m := range ms {
		most = max(most, m.used(now, limit))
	}
	return most
}

func (ms allModel) fits(now int64, limit ratelimit.Limit, n int) bool {
	return !slices.ContainsFunc(ms, func(m model) bool { return !m.fits(now, limit, n) })
}

func (ms allModel) add(now int64, limit ratelimit.Limit, n int) {
	for _, m := range ms {
		m.add(now, limit, n)
	}
}

func (ms allModel) correct(at, now int64, limit ratelimit.Limit, from, to int) {
	for _, m := range ms {
		m.correct(at, now, limit, from, to)
	}
}

func TestAgainstModels(t *testing.T) {
	t.Parallel()
	fixed := func() model { return &windowModel{counts: map[int64]int{}, overdrawn: map[int64]bool{}} }
	counter := func() model { return &windowModel{slides: true, counts: map[int64]int{}, overdrawn: map[int64]bool{}} }
	bucket := func() model { return &bucketModel{} }
	for name, kind := range map[string]struct {
		build constructor
		model func() model
	}{
		"fixed window":    {algorithms["fixed window"], fixed},
		"anchored window": {algorithms["anchored window"], func() model { return &anchoredModel{} }},
		"sliding window":  {algorithms["sliding window"], func() model { return &logModel{} }},
		"sliding counter": {algorithms["sliding counter"], counter},
		"token bucket":    {algorithms["token bucket"], bucket},
		"rules": {patiently(rules(ratelimit.SlidingCounter, ratelimit.TokenBucket, ratelimit.FixedWindow)), func() model {
			return allModel{counter(), bucket(), fixed()}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
				c := client(t, s)
				rapid.Check(struct{ testing.TB }{t}, func(rt *rapid.T) { // a *testing.T has no deadline in a bubble
					var p plan
					opts := p.options()
					l, err := kind.build(c, "x", ratelimit.Limit{Events: 5, Per: modelPer}, opts)
					require.NoError(rt, err)
					modelled(rt, l, &p, kind.model)
				})
			})
		})
	}
}

const modelPer = 600 * time.Millisecond // all limits of the test divide it

// modelled makes random calls and compares each decision with the model.
func modelled(rt *rapid.T, l *ratelimit.Limiter, p *plan, newModel func() model) {
	type admission struct {
		at     int64
		cost   int
		limit  ratelimit.Limit
		result ratelimit.Result
	}
	limit, key := ratelimit.Limit{Events: 5, Per: modelPer}, redistest.ID()
	models := map[time.Duration]model{modelPer: newModel(), modelPer / 2: newModel()} // periods are independent
	var admitted []*admission
	var last ratelimit.Result
	now := func() int64 { return time.Now().UnixMicro() }
	time.Sleep(time.Until(time.Now().Truncate(time.Minute).Add(time.Minute + 6*time.Second))) // so that a run can be repeated
	began := time.Now()
	for range 40 {
		m := models[limit.Per]
		switch rapid.SampledFrom([]string{"allow", "allow", "allow", "at most", "peek", "pause", "pause", "edge", "limit", "period", "cost"}).Draw(rt, "step") {
		case "pause":
			time.Sleep(time.Duration(rapid.Int64Range(0, modelPer.Microseconds()*5/4).Draw(rt, "µs")) * time.Microsecond)
		case "edge": // exactly until something changes
			time.Sleep(rapid.SampledFrom([]time.Duration{last.RetryAfter, last.More(), last.ResetAfter}).Draw(rt, "edge"))
		case "limit":
			limit.Events = rapid.SampledFrom([]int{1, 2, 3, 5, 12}).Draw(rt, "events")
			p.set(limit)
		case "period":
			limit.Per = modelPer + modelPer/2 - limit.Per
			p.set(limit)
		case "cost":
			if len(admitted) == 0 {
				continue
			}
			a := admitted[rapid.IntRange(max(len(admitted)-3, 0), len(admitted)-1).Draw(rt, "event")]
			cost := rapid.SampledFrom([]int{0, 0, 1, 2, 5, 20}).Draw(rt, "cost")
			expired := time.Since(began) >= 4*time.Second // a full bucket expires at the next multiple of ten seconds
			if cost == a.cost || (cost > a.cost && (expired || now()-a.at >= a.limit.Per.Microseconds())) {
				continue // Redis may have forgotten what else was counted then
			}
			require.NoError(rt, a.result.SetCost(ctx, cost))
			models[a.limit.Per].correct(a.at, now(), a.limit, a.cost, cost)
			a.cost = cost
		case "peek":
			m.asked(now(), limit, 1)
			r, err := l.Peek(ctx, key)
			require.NoError(rt, err)
			agrees(rt, m, now(), limit, 1, r)
			last = r
		case "at most":
			n := rapid.IntRange(1, limit.Events+2).Draw(rt, "n")
			m.asked(now(), limit, min(n, limit.Events))
			want := min(n, max(limit.Events-m.used(now(), limit), 0))
			allowed, r, err := l.AllowAtMost(ctx, key, n)
			require.NoError(rt, err)
			require.Equal(rt, want, allowed, "%+v", r)
			denied := 1 // 0 is a denied Allow
			if allowed > 0 {
				m.add(now(), limit, allowed)
				admitted = append(admitted, &admission{now(), allowed, limit, r})
				denied = 0
			}
			agrees(rt, m, now(), limit, denied, r)
			last = r
		case "allow":
			n := rapid.IntRange(1, limit.Events).Draw(rt, "n")
			m.asked(now(), limit, n)
			r, err := l.AllowN(ctx, key, n)
			require.NoError(rt, err)
			require.Equal(rt, m.fits(now(), limit, n), r.Allowed, "%+v", r)
			if r.Allowed {
				m.add(now(), limit, n)
				admitted = append(admitted, &admission{now(), n, limit, r})
				n = 0
			} else if rapid.Bool().Draw(rt, "wait and cancel") { // which leaves no trace
				require.ErrorIs(rt, startWait(l, key, n).cancel(), context.Canceled)
			}
			agrees(rt, m, now(), limit, n, r)
			last = r
		}
	}
}

// agrees compares a decision with that of the model for n events more.
func agrees(rt *rapid.T, m model, now int64, limit ratelimit.Limit, n int, r ratelimit.Result) {
	remaining := func(now int64) int { return max(limit.Events-m.used(now, limit), 0) }
	require.Equal(rt, limit.Events, r.Limit)
	require.Equal(rt, remaining(now), r.Remaining, "%+v", r)
	if more := r.More().Microseconds(); r.Remaining < limit.Events {
		require.Greater(rt, remaining(now+more), r.Remaining, "when more events are allowed: %+v", r)
		require.Equal(rt, r.Remaining, remaining(now+more-1), "a microsecond earlier: %+v, now %d", r, now)
	}
	require.Equal(rt, limit.Events, remaining(now+r.ResetAfter.Microseconds()), "after ResetAfter: %+v", r)
	if n == 0 {
		return
	}
	require.Equal(rt, m.fits(now, limit, n), r.Allowed)
	if !r.Allowed { // RetryAfter is when it passes, and not a microsecond more
		retry := r.RetryAfter.Microseconds()
		require.True(rt, m.fits(now+retry, limit, n), "after RetryAfter")
		require.False(rt, m.fits(now+retry-1, limit, n), "before RetryAfter")
	}
}
