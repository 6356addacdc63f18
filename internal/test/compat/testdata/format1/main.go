// Format1 compiles only against release 0.1. It writes every kind of data to the Redis whose
// addresses are its arguments, and prints its tokens and what it reads of its boards, as JSON.
package main

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/ranking"
	"github.com/redispatterns/redispatterns/ratelimit"
	"github.com/redispatterns/redispatterns/session"
)

type board struct {
	Prefix, Name, Ties   string
	LowestFirst, Windows bool
	Shards               int
	Rows                 []ranking.Entry
}

var (
	ctx    = context.Background()
	client = redis.NewUniversalClient(&redis.UniversalOptions{Addrs: os.Args[1:], ReadTimeout: time.Minute})
	report = struct {
		Tokens map[string]string
		Fences map[string]int64
		Boards []board
	}{Tokens: map[string]string{}, Fences: map[string]int64{}}
)

func main() {
	sessions()
	limits()
	locks()
	boards()
	must(0, json.NewEncoder(os.Stdout).Encode(report))
}

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func sessions() {
	type account struct {
		User   string `redis:"user"`
		Visits int    `redis:"visits"`
	}
	open := func(prefix string, lifetime, grace time.Duration) *session.Store[account] {
		return must(session.New[account](client, &session.Options{
			Prefix: prefix, UserField: "user", IdleTimeout: time.Hour, Lifetime: lifetime, Grace: grace,
		}))
	}
	for name, store := range map[string]*session.Store[account]{
		"grace":     open("", 10*time.Hour, time.Minute),
		"no grace":  open("", 10*time.Hour, time.Millisecond),
		"unbounded": open("", -1, 0),
	} {
		sess := must(store.Create(ctx, account{"alice", 3}))
		report.Tokens[name+", replaced"] = sess.Token()
		must(0, store.Rotate(ctx, sess))
		report.Tokens[name] = sess.Token()
	}
	manager := must(session.NewManager(open("session:web:", 10*time.Hour, 0), &session.ManagerOptions{Persistent: true}))
	w := httptest.NewRecorder()
	manager.Handler(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		must(manager.Start(w, r, account{"bob", 3}))
	})).ServeHTTP(w, httptest.NewRequest(http.MethodPost, "/", nil))
	cookie := w.Result().Cookies()[0]
	report.Tokens["cookie"] = cookie.Name + "=" + cookie.Value
}

// limits uses 7 of 97 events in each limiter.
func limits() {
	opts := func(name string) *ratelimit.Options { return &ratelimit.Options{Name: name, Timeout: time.Minute} }
	even, odd := ratelimit.Limit{Events: 97, Per: 970 * time.Hour}, ratelimit.Limit{Events: 97, Per: 240 * time.Hour}
	limiters := []*ratelimit.Limiter{
		must(ratelimit.NewTokenBucket(client, even, opts(""))),
		must(ratelimit.NewTokenBucket(client, odd, opts("bucket"))),
		must(ratelimit.NewSlidingWindow(client, odd, opts("window"))),
		must(ratelimit.NewSlidingCounter(client, odd, opts("counter"))),
		must(ratelimit.NewMulti(client, []ratelimit.Rule{
			{Name: "counter", Limit: odd},
			{Name: "even", Limit: even, Algorithm: ratelimit.TokenBucket},
			{Name: "odd", Limit: odd, Algorithm: ratelimit.TokenBucket},
			{Name: "fixed", Limit: odd, Algorithm: ratelimit.FixedWindow},
		}, opts("rules"))),
	}
	for _, per := range []string{"1h", "6h", "24h", "720h", "8000h15m", "8000h10s", "8000h500ms"} {
		limit := ratelimit.Limit{Events: 97, Per: must(time.ParseDuration(per))}
		limiters = append(limiters, must(ratelimit.NewFixedWindow(client, limit, opts("fixed"))))
	}
	for _, limiter := range limiters {
		for _, id := range []string{"user", "{tag}user", "}odd{"} {
			must(limiter.AllowN(ctx, id, 7))
		}
	}
}

func locks() {
	locker := must(lock.New(client, &lock.Options{TTL: time.Hour, NoRenew: true}))
	for name, fenceKey := range map[string]string{"job": "{lock:job}~f", "{tag}job": "lock:{tag}job~f"} {
		// The stored fencing token matters only if the clock has been set back.
		must(client.Set(ctx, fenceKey, time.Now().Add(time.Hour).UnixMicro(), time.Hour).Result())
		lease := must(locker.Mutex(name).TryLock(ctx))
		report.Tokens[name], report.Fences[name] = lease.Token(), lease.Fence()
		for range 2 {
			must(locker.RWMutex(name + "-readers").TryRLock(ctx))
			must(locker.Semaphore(name+"-permits", 3).TryAcquire(ctx))
		}
	}
}

func boards() {
	now := time.Now()
	for order, orderName := range map[ranking.Order]string{ranking.Descending: "points", ranking.Ascending: "laps"} {
		for ties, tiesName := range map[ranking.Ties]string{
			ranking.Ordinal: "name", ranking.Competition: "competition", ranking.Dense: "dense", ranking.EarliestFirst: "earliest",
		} {
			opts := ranking.Options{Order: order, Ties: ties}
			if ties == ranking.EarliestFirst {
				opts.Earliest = &ranking.Earliest{Since: now.Add(-time.Hour), Until: now.AddDate(1, 0, 0), Resolution: time.Millisecond}
			}
			for _, place := range [][2]string{{"ranking:", ""}, {"ranking:[*]:", "{tag}"}, {"ranking:{app}:", ""}} {
				opts.Prefix = place[0]
				b := board{Prefix: opts.Prefix, Name: orderName + place[1] + tiesName, Ties: tiesName, LowestFirst: order == ranking.Ascending}
				fillBoard(b, must(ranking.New(client, b.Name, &opts)))
				b.Name, b.Windows = b.Name+"-windows", true
				fillWindows(b, opts)
				opts.MaxSize, opts.TTL = 20, time.Hour
			}
		}
		for _, n := range []int{1, 5, 16} {
			b := board{Name: fmt.Sprint(orderName, n), Shards: n, LowestFirst: order == ranking.Ascending}
			fillBoard(b, must(ranking.NewSharded(client, b.Name, n, &ranking.Options{Order: order})))
		}
	}
}

// play counts each member's score once, as the operation of the same name, each in its own millisecond.
func play(incrementOnce func(member string, score float64)) {
	scores := []float64{90, 90, 90, 120, -4, 0, 7, 7}
	for i, member := range []string{"m", "z", "a", "high", "low", "zero", "\x00odd", "田中"} {
		incrementOnce(member, scores[i])
		time.Sleep(time.Millisecond)
	}
}

func fillBoard(b board, lb *ranking.Leaderboard) {
	play(func(member string, score float64) { must(lb.IncrementOnce(ctx, member, score, member)) })
	b.Rows = must(lb.Top(ctx, 100))
	report.Boards = append(report.Boards, b)
}

func fillWindows(b board, opts ranking.Options) {
	east := time.FixedZone("east", 9*3600)
	w := must(ranking.NewWindows(client, b.Name, []ranking.Window{
		{Period: ranking.Hourly, Location: east}, {Period: ranking.Daily, Location: east},
		{Period: ranking.Weekly}, {Period: ranking.Monthly}, {Period: ranking.AllTime},
	}, &opts))
	play(func(member string, score float64) { must(w.IncrementOnce(ctx, time.Now(), member, score, member)) })
	b.Rows = must(must(w.Board(ranking.Daily, time.Now())).Top(ctx, 100))
	report.Boards = append(report.Boards, b)
}
