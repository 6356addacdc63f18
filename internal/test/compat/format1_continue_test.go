package compat_test

import (
	"context"
	"net/http"
	"net/http/httptest"
	"slices"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/ranking"
	"github.com/redispatterns/redispatterns/ranking/sharded"
	"github.com/redispatterns/redispatterns/ratelimit"
	"github.com/redispatterns/redispatterns/session"
)

type account struct {
	User   string `redis:"user"`
	Visits int    `redis:"visits"`
}

func openStore(t *testing.T, client redis.UniversalClient, prefix string) *session.Store[account] {
	return redistest.Must[*session.Store[account]](t)(session.New[account](client, &session.Options{
		Prefix: prefix, UserField: "user", IdleTimeout: time.Hour, Grace: time.Minute, Timeout: redistest.Patience,
	}))
}

func (r format1Report) continueSessions(t *testing.T, client redis.UniversalClient) {
	ctx, store, must := t.Context(), openStore(t, client, ""), redistest.Must[*session.Session[account]](t)
	ended := func(name string) {
		_, err := store.Load(ctx, r.Tokens[name])
		require.ErrorIs(t, err, session.ErrNotFound, name)
	}
	must(store.Load(ctx, r.Tokens["grace, replaced"]))
	ended("no grace, replaced")
	for _, name := range []string{"grace", "unbounded"} {
		sess := must(store.Load(ctx, r.Tokens[name]))
		require.Equal(t, account{"alice", 3}, sess.Data)
		require.WithinDuration(t, time.Now(), sess.CreatedAt, time.Minute)
		require.WithinDuration(t, time.Now(), sess.LastSeen, time.Minute)
		require.WithinDuration(t, time.Now().Add(time.Hour), sess.ExpiresAt, time.Minute)

		require.NoError(t, client.PExpire(ctx, "session:"+sess.ID, 10*time.Minute).Err()) // as if it had been idle
		sess = must(store.Load(ctx, r.Tokens[name]))
		redistest.Eventually(t, func() bool { return client.PTTL(ctx, "session:"+sess.ID).Val() > 50*time.Minute }, "renewed")
		require.NoError(t, sess.Update(ctx, func(a *account) error { a.Visits++; return nil }))
		require.Equal(t, 4, must(store.ByID(ctx, sess.ID)).Data.Visits)
	}
	must(store.Start(ctx, account{User: "alice"}))
	require.Len(t, redistest.Must[[]*session.Session[account]](t)(store.List(ctx, "alice")), 4)
	require.NoError(t, store.EndAll(ctx, "alice"))
	for _, name := range []string{"grace", "no grace", "unbounded"} {
		ended(name)
	}
}

func (r format1Report) continueCookie(t *testing.T, client redis.UniversalClient) {
	manager := redistest.Must[*session.Manager[account]](t)(session.NewManager(openStore(t, client, "session:web:"), nil))
	w, request := httptest.NewRecorder(), httptest.NewRequest(http.MethodPost, "/", nil)
	request.Header.Set("Cookie", r.Tokens["cookie"])
	manager.Middleware(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		require.Equal(t, account{"bob", 3}, redistest.Must[*session.Session[account]](t)(manager.Rotate(w, r)).Data)
	})).ServeHTTP(w, request)
	// The session began with 10 hours, and has aged while the command ran.
	require.Greater(t, w.Result().Cookies()[0].MaxAge, 9*3600, "the cookie lasts as long as the session")
}

func continueLimits(t *testing.T, client redis.UniversalClient) {
	opts, must := &ratelimit.Options{Timeout: redistest.Patience}, redistest.Must[*ratelimit.Limiter](t)
	even, odd := ratelimit.Limit{Events: 97, Per: 970 * time.Hour}, ratelimit.Limit{Events: 97, Per: 240 * time.Hour}
	limiters := []*ratelimit.Limiter{
		must(ratelimit.NewTokenBucket(client, "unnamed", even, &ratelimit.Options{Timeout: opts.Timeout, Prefix: "ratelimit:"})),
		must(ratelimit.NewTokenBucket(client, "bucket", odd, opts)),
		must(ratelimit.NewSlidingWindow(client, "window", odd, opts)),
		must(ratelimit.NewSlidingCounter(client, "counter", odd, opts)),
		must(ratelimit.NewRules(client, "rules", []ratelimit.Rule{
			{Name: "counter", Limit: odd},
			{Name: "even", Limit: even, Algorithm: ratelimit.TokenBucket},
			{Name: "odd", Limit: odd, Algorithm: ratelimit.TokenBucket},
			{Name: "fixed", Limit: odd, Algorithm: ratelimit.FixedWindow},
		}, opts)),
	}
	for _, per := range []string{"1h", "6h", "24h", "720h", "8000h15m", "8000h10s", "8000h500ms"} {
		limit := ratelimit.Limit{Events: 97, Per: redistest.Must[time.Duration](t)(time.ParseDuration(per))}
		limiters = append(limiters, must(ratelimit.NewFixedWindow(client, "fixed", limit, opts)))
	}
	ctx, result := t.Context(), redistest.Must[ratelimit.Result](t)
	for i, limiter := range limiters {
		for _, key := range []string{"user", "{tag}user", "}odd{"} {
			peeked := result(limiter.Peek(ctx, key))
			require.Equal(t, 90, peeked.Remaining, "limiter %d, %s", i, key)
			for _, rule := range peeked.Rules {
				require.Equal(t, 90, rule.Remaining, rule.Name)
			}
			require.True(t, result(limiter.AllowN(ctx, key, 90)).Allowed, "limiter %d, %s", i, key)
			require.False(t, result(limiter.Allow(ctx, key)).Allowed, "limiter %d, %s", i, key)
		}
	}
}

func (r format1Report) continueLocks(t *testing.T, client redis.UniversalClient) {
	ctx, must := t.Context(), redistest.Must[*lock.Lease](t)
	locker := redistest.Must[*lock.Locker](t)(lock.New(client, &lock.Options{TTL: time.Hour}))
	defer locker.Close()
	refused := func(_ *lock.Lease, err error) {
		t.Helper()
		require.ErrorIs(t, err, lock.ErrNotAcquired)
	}
	require.Len(t, r.Fences, 2)
	for name, fence := range r.Fences {
		mutex, readers, permits := locker.Mutex(name), locker.RWMutex(name+"-readers"), locker.Semaphore(name+"-permits", 3)
		refused(mutex.TryLock(ctx))
		require.NoError(t, must(mutex.Adopt(ctx, r.Tokens[name])).Release(ctx))
		require.Equal(t, fence+1, redistest.Must[int64](t)(must(mutex.TryLock(ctx)).Fence(ctx)))

		require.NoError(t, must(readers.TryRLock(ctx)).Release(ctx))
		require.Equal(t, 2, redistest.Must[lock.Status](t)(readers.Status(ctx)).Holders)
		refused(readers.TryLock(ctx))
		must(permits.TryAcquire(ctx))
		refused(permits.TryAcquire(ctx))
	}
}

func (r format1Report) continueBoards(t *testing.T, client redis.UniversalClient) {
	ties := map[string]ranking.Ties{
		"name": ranking.ByName, "competition": ranking.Competition, "dense": ranking.Dense, "earliest": ranking.EarliestFirst,
	}
	require.Len(t, r.Boards, 54)
	for _, b := range r.Boards {
		require.Len(t, b.Rows, 8)
		opts := ranking.Options{Prefix: b.Prefix, Ties: ties[b.Ties]}
		if b.LowestFirst {
			opts.Order = ranking.LowestFirst
		}
		switch {
		case b.Windows:
			b.continueWindows(t, client, opts)
		case b.Shards > 0:
			b.continueOn(t, redistest.Must[*sharded.Leaderboard](t)(sharded.New(client, b.Name, b.Shards, &sharded.Options{Order: opts.Order})))
		default:
			b.continueOn(t, redistest.Must[*ranking.Leaderboard](t)(ranking.New(client, b.Name, &opts)))
		}
	}
}

func (b format1Board) continueWindows(t *testing.T, client redis.UniversalClient, opts ranking.Options) {
	east := time.FixedZone("east", 9*3600)
	windows := []ranking.Window{
		{Period: ranking.Hourly, Location: east}, {Period: ranking.Daily, Location: east},
		{Period: ranking.Weekly}, {Period: ranking.Monthly}, {Period: ranking.AllTime},
	}
	w := redistest.Must[*ranking.Windows](t)(ranking.NewWindows(client, b.Name, windows, &opts))
	require.NoError(t, w.Remove(t.Context(), b.Rows[7].Member))
	b.Rows = b.Rows[:7]
	_, err := w.IncrementOnce(t.Context(), time.Now(), "z", 90, "z")
	require.NoError(t, err)
	for _, window := range windows {
		b.continueOn(t, w.Board(window.Period))
	}
}

type leaderboard interface {
	Top(ctx context.Context, n int) ([]ranking.Entry, error)
	Get(ctx context.Context, member string) (ranking.Standing, error)
	IncrementOnce(ctx context.Context, member string, delta float64, operation string) (ranking.Update, error)
}

// continueOn repeats the old operations, and lets a new member join the tie of m, z and a.
func (b format1Board) continueOn(t *testing.T, board leaderboard) {
	ctx, update := t.Context(), redistest.Must[ranking.Update](t)
	for _, row := range b.Rows {
		require.Equal(t, row, redistest.Must[ranking.Standing](t)(board.Get(ctx, row.Member)).Entry, b.Name)
		require.Equal(t, row, update(board.IncrementOnce(ctx, row.Member, row.Score, row.Member)).Entry, b.Name)
	}
	require.Equal(t, b.Rows, redistest.Must[[]ranking.Entry](t)(board.Top(ctx, 100)), b.Name)

	rank := b.Rows[slices.IndexFunc(b.Rows, func(row ranking.Entry) bool { return row.Score == 90 })].Rank
	if b.Ties == "earliest" || (b.Ties == "name" && b.LowestFirst) {
		rank += 3
	}
	require.Equal(t, ranking.Entry{Rank: rank, Member: "zz", Score: 90}, update(board.IncrementOnce(ctx, "zz", 90, "new")).Entry, b.Name)
}
