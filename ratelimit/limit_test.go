package ratelimit_test

import (
	"bytes"
	"context"
	"encoding/gob"
	"encoding/json"
	"math/rand/v2"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

func locationNamed(t testing.TB, name string) *time.Location {
	t.Helper()
	return redistest.Must[*time.Location](t)(time.LoadLocation(name))
}

// limitSpellings returns texts for each limit. The first is its String.
func limitSpellings(t testing.TB) map[ratelimit.Limit][]string {
	tokyo := locationNamed(t, "Asia/Tokyo")
	sunday := time.Date(2026, 3, 15, 0, 0, 0, 0, tokyo)
	spellings := map[ratelimit.Limit][]string{}
	add := func(limit ratelimit.Limit, texts ...string) { spellings[limit] = texts }
	add(ratelimit.PerMinute(100), "100/min", "100/m", "100 per minute", "100-M", "100 - M", "100r/m", "100 rpm", "100 a minute",
		"100 requests / 1 min", "100perminute", "100/60s", "100/1m0s", "１００／ｍｉｎ", `"100/min"`, "0100/mins", "100/min.")
	add(ratelimit.PerSecond(10), "10/s", "10r/s", "10 req/sec", "10-S", "10qps", "10 every second", "10/1000ms", "10/1000000µs")
	add(ratelimit.PerHour(0), "0/hour", "0-H", "0 an hour", "0/hr")
	add(perDay(10_000), "10000/day", "10,000/day", "10_000/d", "10 000/24h", "10'000-D", "10k/day")
	add(ratelimit.Limit{Events: 5, Per: 15 * time.Minute}, "5/15m", "5 per 15 minutes", "5 attempts in 15min", "5/0.25h")
	add(ratelimit.Limit{Events: 5, Per: 36 * time.Hour}, "5/36h", "5/1.5 days", "5/1d12h", "5/1 day 12 hours")
	add(ratelimit.Limit{Events: 5, Per: 7 * 24 * time.Hour}, "5/7d", "5/week", "5/1w")
	add(ratelimit.Limit{Events: 5, Per: 1001 * time.Millisecond}, "5/1.001s")
	add(ratelimit.Limit{Events: 10, Per: time.Second, Burst: 20}, "10/s burst 20", "10r/s burst=20", "10/s, burst: 20")
	add(ratelimit.Monthly(1000, tokyo), "1000/month Asia/Tokyo", "1,000 per month in Asia/Tokyo", "1k / mo Asia / Tokyo starting 1st")
	add(ratelimit.Monthly(1000, nil), "1000/month UTC", "1000/month", "1000/1 month", "1000/month +00:00")
	add(ratelimit.Daily(5, locationNamed(t, "America/New_York")), "5/day America/New_York", "5/d America/New York")
	add(ratelimit.Daily(5, time.FixedZone("IST", 19800)), "5/day UTC+05:30", "5/day +0530", "5/day GMT+5:30")
	add(ratelimit.Weekly(5, time.FixedZone("", -3*3600)), "5/week UTC-03:00", "5/week UTC-3")
	add(ratelimit.Monthly(5, tokyo).StartingAt(sunday), "5/month Asia/Tokyo starting 15", "5/month Asia/Tokyo starting on the 15th",
		"5/month Asia/Tokyo from 2026-01-15", "5/month Asia/Tokyo starting at 2026-01-14T15:00:00Z")
	add(ratelimit.Weekly(5, tokyo).StartingAt(sunday), "5/week Asia/Tokyo starting Sunday", "5/week Asia/Tokyo, starting Sun")
	add(ratelimit.Monthly(5, nil).StartingAt(sunday), "5/month UTC starting 14 15:00", "5/month starting 2026-03-14 15:00")
	add(ratelimit.Daily(5, nil).StartingAt(sunday.Add(time.Second)), "5/day UTC starting 15:00:01")
	add(ratelimit.Unlimited, "unlimited")
	add(ratelimit.Limit{}, "unset")
	return spellings
}

func TestParseLimit(t *testing.T) {
	t.Parallel()
	for want, texts := range limitSpellings(t) {
		require.Equal(t, texts[0], want.String())
		for _, text := range texts {
			spaced := "\uFEFF " + strings.ReplaceAll(text, " ", "\u00a0\t ") + "\r\n"
			for _, typed := range []string{text, strings.ToUpper(text), strings.ToLower(text), spaced} {
				got, err := ratelimit.ParseLimit(typed)
				require.NoError(t, err)
				require.Equal(t, want, got, typed)
			}
		}
	}
}

func TestParseLimitNamesTheCause(t *testing.T) {
	t.Parallel()
	for cause, texts := range map[string][]string{
		"empty":               {"", " \n", `""`},
		"ambiguous":           {"1,5/s", "1.000/s", "0,500/s", "1,0000/s", "1/1,5s", "1/s burst 1.000", "1/s burst 0", "5/3 months"},
		"whole number":        {"0.5/s", "1.5k/s", "1 0/s", "1/s burst", "1/s burst 2 nodelay", "1/s burst 2 burst 3"},
		"negative":            {"-1/s", "1/s burst -1"},
		"at most":             {"9007199254740992/s", "99999999999999999999/s", strings.Repeat("1", 2000)},
		"events and a period": {"100", "100/", "/min", "100 requests", "unlimited burst 5"},
		"unknown unit":        {"1/fortnight", "1/year", "100-X"},
		"positive duration":   {"100/60", "1/-1s", "1/s 20", "1/s 2m", "1/s/s"},
		"list of limits": {
			"10/s, 100/min", "200 per day;50 per hour", "10-S,100-M", "10 rps | 100 rpm", "5 a second and 100 a minute",
			"10/s burst 20, 1k/5m", "1/day UTC 5/min",
		},
		"1ms to 100 years":  {"1/0s", "0/0s", "1/999us", "1/36501d", "1/36500d1s", "1/9999999w"},
		"unknown time zone": {"1/day Mars/Olympus", "1/day JST", "1/month 15", "1/day Asia//Tokyo", "1/day Asia"},
		"offset":            {"1/day UTC+24", "1/day +09:60"},
		"can follow only":   {"1/hour UTC", "1/24h Asia/Tokyo", "1/2 days UTC"},
		"calendar limit":    {"1/day starting 04:00", "1/month burst 5"},
		"1 to 31":           {"1/month starting 32", "1/month starting 0", "1/month starting 01/02/2026"},
		"weekday":           {"1/week UTC starting 1", "1/week UTC starting S"},
		"time of day":       {"1/day UTC starting 24:00", "1/month starting 1 noon", "1/day UTC starting 4 pm"},
	} {
		for _, text := range texts {
			limit, err := ratelimit.ParseLimit(text)
			require.ErrorContains(t, err, cause, text)
			require.Zero(t, limit)
		}
	}
}

func FuzzParseLimit(f *testing.F) {
	for _, texts := range limitSpellings(f) {
		f.Add(texts[len(texts)-1])
	}
	for _, text := range redistest.Hostile() {
		text = text[:min(len(text), 500)]
		f.Add(text)
		f.Add("1/" + text)
	}
	c := client(f, redistest.Mini(f))
	f.Fuzz(func(t *testing.T, text string) {
		limit, err := ratelimit.ParseLimit(text)
		if err != nil {
			redistest.OneLine(t, err)
			return
		}
		requireLimitSurvives(t, limit)
		if limit != (ratelimit.Limit{}) {
			limit.Burst = 0
			must(t)(ratelimit.NewFixedWindow(c, "x", limit, nil))
		}
	})
}

func throughJSON[T any](t testing.TB, value T) (back T) {
	t.Helper()
	data, err := json.Marshal(value)
	require.NoError(t, err)
	require.NoError(t, json.Unmarshal(data, &back))
	return back
}

func requireLimitSurvives(t testing.TB, limit ratelimit.Limit) {
	t.Helper()
	parsed, err := ratelimit.ParseLimit(limit.String())
	require.NoError(t, err)
	for _, back := range []ratelimit.Limit{parsed, throughJSON(t, limit), throughJSON(t, ratelimit.Spec{Limit: limit}).Limit} {
		require.True(t, back == limit, "%#v became %#v", limit, back)
	}
}

func TestLimitSurvivesTextAndJSON(t *testing.T) {
	t.Parallel()
	random := rand.New(rand.NewPCG(1, 2))
	for range 300 {
		per := time.Millisecond + time.Duration(random.Int64N(1<<random.IntN(62)))
		requireLimitSurvives(t, ratelimit.Limit{Events: random.IntN(1 << 30), Per: per, Burst: random.IntN(3)})
	}
	for _, loc := range []*time.Location{
		nil, time.Local, locationNamed(t, "Europe/Berlin"), locationNamed(t, "Etc/GMT+9"),
		time.FixedZone("", 0), time.FixedZone("my office", -12345), time.FixedZone("Asia/Tokyo", 9*3600),
		time.FixedZone("CET", 3600), time.FixedZone("UTC", 7200), time.FixedZone("Local", 60), time.FixedZone("UTC+9", -9*3600),
	} {
		for _, limit := range []ratelimit.Limit{ratelimit.Daily(0, loc), ratelimit.Weekly(5, loc), ratelimit.Monthly(5, loc)} {
			requireLimitSurvives(t, limit)
			requireLimitSurvives(t, limit.StartingAt(time.Unix(random.Int64N(1<<32), 5)))
		}
	}
}

func TestParseLimitKnowsEveryZoneInAnyCase(t *testing.T) {
	t.Parallel()
	for _, loc := range redistest.GoZones(t) {
		limit, err := ratelimit.ParseLimit("1/day " + strings.ToLower(loc.String()))
		require.NoError(t, err)
		require.Equal(t, ratelimit.Daily(1, locationNamed(t, loc.String())), limit)
	}
}

// A zone from the program's own data works, but no other process can find it.
func TestLimitInAZoneOfItsOwn(t *testing.T) {
	t.Parallel()
	data, err := os.ReadFile("/usr/share/zoneinfo/Europe/Berlin")
	if err != nil {
		t.Skip(err)
	}
	office, err := time.LoadLocationFromTZData("Office", data)
	require.NoError(t, err)
	limit := ratelimit.Monthly(1, office).StartingAt(time.Date(2030, 1, 15, 0, 0, 0, 0, office))
	c := client(t, redistest.Mini(t))
	must(t)(ratelimit.NewFixedWindow(c, "x", limit, nil))
	require.ErrorContains(t, second(ratelimit.NewFixedWindow(c, "x", throughJSON(t, limit), nil)), `unknown time zone "Office"`)
	require.ErrorContains(t, second(ratelimit.Spec{Limit: limit}.MarshalText()), `unknown time zone "Office"`)
}

func TestLimitEmbeddedInAStruct(t *testing.T) {
	t.Parallel()
	type tier struct {
		Name string
		ratelimit.Limit
	}
	data, err := json.Marshal(tier{"free", ratelimit.PerSecond(5)})
	require.NoError(t, err)
	require.Equal(t, `{"Name":"free","Events":5,"Per":1000000000,"Burst":0}`, string(data))
	for limit := range limitSpellings(t) {
		want := tier{"pro", limit}
		require.Equal(t, want, throughJSON(t, want))
		var wire bytes.Buffer
		var got tier
		require.NoError(t, gob.NewEncoder(&wire).Encode(want))
		require.NoError(t, gob.NewDecoder(&wire).Decode(&got))
		require.Equal(t, want, got)
	}
}

func TestStartingAtForEachCustomer(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"fixed window", "rules", "rule of bucket"} {
		redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
			now := time.Now().Truncate(time.Second)
			renewal := map[string]time.Time{"a": now.Add(50 * time.Hour), "b": now.Add(200 * time.Hour)}
			l := must(t)(algorithms[name](client(t, s), "x", ratelimit.Monthly(2, nil), &ratelimit.Options{
				DenyCache: 100,
				LimitFor: func(_ context.Context, customer string) (ratelimit.Limit, error) {
					return ratelimit.Monthly(2, locationNamed(t, "Asia/Tokyo")).StartingAt(renewal[customer]), nil
				},
			}))
			for customer, at := range renewal {
				require.True(t, take(t, l, customer, 2).Allowed, name)
				require.Equal(t, time.Until(at), take(t, l, customer, 1).RetryAfter, name)
			}
			redistest.Sleep(time.Until(renewal["a"]) - time.Second)
			require.False(t, take(t, l, "a", 1).Allowed, name)
			redistest.Sleep(time.Second)
			require.True(t, take(t, l, "a", 2).Allowed, name)
			require.Equal(t, 150*time.Hour, take(t, l, "b", 1).RetryAfter, name)
			require.NoError(t, l.Reset(ctx, "b"))
			require.True(t, take(t, l, "b", 2).Allowed, name)
			require.ErrorContains(t, second(l.Allow(ctx, "unknown")), "StartingAt is zero", name)
		})
	}
}

func TestStartingAtNeedsACalendar(t *testing.T) {
	t.Parallel()
	c := client(t, redistest.Mini(t))
	for name, build := range algorithms {
		for _, plain := range []ratelimit.Limit{perDay(5), perDay(0), {}} {
			require.ErrorContains(t, second(build(c, "x", plain.StartingAt(time.Now()), nil)), "StartingAt needs a calendar limit", name)
		}
	}
	require.Equal(t, ratelimit.Unlimited, ratelimit.Unlimited.StartingAt(time.Now()))
}
