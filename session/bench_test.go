package session_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/session"
)

func TestAllocations(t *testing.T) {
	if redistest.Race {
		t.Skip("allocations are not counted under the race detector")
	}
	c := redistest.Real(t).Client(t, func(o *redis.Options) { o.ContextTimeoutEnabled = true })
	store := newStore[user](t, c, nil)
	sess := start(t, store, tanaka)
	byUser := newStore[user](t, c, &indexed)
	member := start(t, byUser, tanaka)
	m, err := session.NewManager(store, nil)
	require.NoError(t, err)
	handler := m.Middleware(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if _, err := m.Get(r.Context()); err != nil {
			t.Error(err)
		}
	}))
	cookie := http.Header{"Cookie": {"theme=dark; __Host-session=" + sess.Token()}}
	for name, tt := range map[string]struct {
		op     func(ctx context.Context) error
		allocs float64
	}{
		"read":            {func(ctx context.Context) error { _, err := store.Load(ctx, sess.Token()); return err }, 49},
		"indexed read":    {func(ctx context.Context) error { return second(byUser.Load(ctx, member.Token())) }, 53},
		"change and save": {func(ctx context.Context) error { return changeAndSave(ctx, store, sess.Token()) }, 76},
		"update":          {func(ctx context.Context) error { return sess.Update(ctx, increment) }, 80},
		"request":         {func(ctx context.Context) error { serveQuietly(ctx, handler, cookie); return nil }, 59},
		"start and end":   {func(ctx context.Context) error { return startAndEnd(ctx, store) }, 86},
	} {
		allocs := redistest.Allocs(t, func() error { return redistest.Fresh(tt.op) })
		t.Logf("%s: %v allocations", name, allocs)
		if allocs > tt.allocs {
			t.Errorf("%s: more than %v allocations", name, tt.allocs)
		}
	}
}

func TestRoundTrips(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c := s.Client(t)
		n := redistest.Count(c)
		store := newStore[user](t, c, nil)
		byUser := newStore[user](t, c, &session.Options{UserField: "role"})
		limited := newStore[user](t, c, &session.Options{UserField: "role", MaxPerUser: 2})
		mine, sess := start(t, byUser, tanaka), start(t, store, tanaka)
		start(t, byUser, user{Role: "reader"})
		due := func(store *session.Store[user], sess *session.Session[user]) func() error {
			return func() error {
				c.PExpire(ctx, "session:"+sess.ID, time.Minute)
				n.Reset()
				return second(store.Load(ctx, sess.Token()))
			}
		}
		for name, tt := range map[string]struct {
			op    func() error
			trips int
		}{
			"start":             {func() error { return second(store.Start(ctx, tanaka)) }, 1},
			"load":              {func() error { return second(store.Load(ctx, sess.Token())) }, 1},
			"load, renewal due": {due(store, sess), 2},
			"peek":              {func() error { return second(byUser.Peek(ctx, mine.Token())) }, 1},
			"reload":            {func() error { return mine.Reload(ctx) }, 1},
			"by ID":             {func() error { return second(store.ByID(ctx, sess.ID)) }, 1},
			"save":              {func() error { sess.Data.UserID++; return sess.Save(ctx) }, 1},
			"save, no change":   {func() error { return sess.Save(ctx) }, 0},
			"update":            {func() error { return sess.Update(ctx, increment) }, 2},
			"rotate":            {func() error { return sess.Rotate(ctx) }, 1},
			"indexed: start":    {func() error { return second(byUser.Start(ctx, tanaka)) }, 2},
			"indexed: load":     {func() error { return second(byUser.Load(ctx, mine.Token())) }, 1},
			"indexed: renewal":  {due(byUser, mine), 3},
			"indexed: save":     {func() error { mine.Data.UserID++; return mine.Save(ctx) }, 1},
			"indexed: list":     {func() error { return second(byUser.List(ctx, "reader")) }, 2},
			"limited: start":    {func() error { return second(limited.Start(ctx, user{Role: "visitor"})) }, 6},
		} {
			for range 3 { // the scripts are there now, and there are more than two visitors
				require.NoError(t, tt.op(), name)
			}
			n.Reset()
			require.NoError(t, tt.op(), name)
			require.Equal(t, tt.trips, n.Trips(), name)
		}
		n.Reset()
		mine.Data.Role = "writer"
		require.NoError(t, mine.Save(ctx))
		require.Equal(t, 2, n.Trips(), "new user")
		require.NoError(t, mine.End(ctx))
		require.Equal(t, 2+2, n.Trips(), "end")
		require.NoError(t, byUser.EndAll(ctx, "reader"))
		require.Equal(t, 2+2+3, n.Trips(), "end all")
		require.NoError(t, sess.End(ctx))
		require.Equal(t, 2+2+3+1, n.Trips(), "end without an index")
	})
}

func TestManagerRoundTrips(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	c := s.Client(t)
	m, n := newManager(t, c, &indexed, nil), redistest.Count(c)
	cacheScripts(t, newStore[user](t, c, nil))
	lateSave := func(_ http.ResponseWriter, r *http.Request) error {
		sess, err := m.Get(r.Context())
		require.NoError(t, err)
		s.Advance(t, 5*time.Minute)
		n.Reset()
		return writes["save"](sess, rename)
	}
	for name, tt := range map[string]struct {
		data  user
		op    func(http.ResponseWriter, *http.Request) error
		trips int
	}{
		"guest: end":               {user{}, m.End, 2},
		"guest: save, renewal due": {user{}, lateSave, 3},
		"end":                      {tanaka, m.End, 3},
		"save, renewal due":        {tanaka, lateSave, 4},
		"end all":                  {tanaka, m.EndAll, 6},
	} {
		login(t, m, tt.data)
		serve(m, func(w http.ResponseWriter, r *http.Request) {
			n.Reset()
			require.NoError(t, tt.op(w, r), name)
			require.Equal(t, tt.trips, n.Trips(), name)
		}, login(t, m, tt.data))
	}
}

func changeAndSave(ctx context.Context, store *session.Store[user], token string) error {
	sess, err := store.Load(ctx, token)
	if err != nil {
		return err
	}
	if sess.Data.Role == "editor" {
		sess.Data.Role = "member"
	} else {
		sess.Data.Role = "editor"
	}
	return sess.Save(ctx)
}

func startAndEnd(ctx context.Context, store *session.Store[user]) error {
	sess, err := store.Start(ctx, tanaka)
	if err != nil {
		return err
	}
	return sess.End(ctx)
}

// The memory of Redis per session, with all of its keys and their entries in Redis' tables.
func TestBytesPerSession(t *testing.T) {
	t.Parallel()
	s, _ := redistest.Own(t)
	c := s.Client(t)
	store := newStore[user](t, c, nil)
	const sessions = 12_000 // Redis' tables, which double, are as full as they are on average
	used := func() int {
		n, err := strconv.Atoi(c.InfoMap(ctx, "memory").Item("Memory", "used_memory"))
		require.NoError(t, err)
		return n
	}
	start(t, store, tanaka)
	before := used()
	for range sessions {
		start(t, store, tanaka)
	}
	each := (used() - before) / sessions
	t.Logf("%d bytes per session", each)
	require.LessOrEqual(t, each, 340)
}

func BenchmarkLoad(b *testing.B) {
	benchmark(b, nil, func(ctx context.Context, store *session.Store[user], token string) error {
		_, err := store.Load(ctx, token)
		return err
	})
}

func BenchmarkChangeAndSave(b *testing.B) { benchmark(b, nil, changeAndSave) }

func BenchmarkStartAndEnd(b *testing.B) {
	benchmark(b, nil, func(ctx context.Context, store *session.Store[user], _ string) error { return startAndEnd(ctx, store) })
}

func benchmark(b *testing.B, opts *session.Options, op func(context.Context, *session.Store[user], string) error) {
	store := newStore[user](b, redistest.Real(b).Client(b, func(o *redis.Options) { o.ContextTimeoutEnabled = true }), opts)
	token := start(b, store, tanaka).Token()
	b.ReportAllocs()
	for b.Loop() {
		if err := redistest.Fresh(func(ctx context.Context) error { return op(ctx, store, token) }); err != nil {
			b.Fatal(err)
		}
	}
}

// BenchmarkByHand is the reference: what an application would write without this package.
func BenchmarkByHand(b *testing.B) {
	c := redistest.Real(b).Client(b, func(o *redis.Options) { o.ContextTimeoutEnabled = true })
	require.NoError(b, c.HSet(ctx, "session:1", "user_id", "42", "username", "tanaka", "role", "admin").Err())
	b.ReportAllocs()
	for b.Loop() {
		ctx, cancel := context.WithCancel(ctx)
		var all *redis.MapStringStringCmd
		_, err := c.Pipelined(ctx, func(p redis.Pipeliner) error {
			all = p.HGetAll(ctx, "session:1")
			p.Expire(ctx, "session:1", 30*time.Minute)
			return nil
		})
		cancel()
		if err != nil || len(all.Val()) == 0 {
			b.Fatal(err)
		}
	}
}

func BenchmarkUpdate(b *testing.B) {
	benchmark(b, nil, func(ctx context.Context, store *session.Store[user], token string) error {
		sess, err := store.Load(ctx, token)
		if err != nil {
			return err
		}
		return sess.Update(ctx, increment)
	})
}

func BenchmarkRotate(b *testing.B) {
	store := newStore[user](b, redistest.Real(b).Client(b), nil)
	sess := start(b, store, tanaka)
	b.ReportAllocs()
	for b.Loop() {
		if err := redistest.Fresh(sess.Rotate); err != nil {
			b.Fatal(err)
		}
	}
}

// serveQuietly serves a request with few allocations of its own.
func serveQuietly(ctx context.Context, h http.Handler, header http.Header) {
	h.ServeHTTP(httptest.NewRecorder(), (&http.Request{Method: http.MethodGet, Header: header}).WithContext(ctx))
}

// The cost of the index by the number of a user's sessions.
func BenchmarkSessionsPerUser(b *testing.B) {
	for _, sessions := range []int{1, 10, 100, 1000} {
		c := redistest.Real(b).Client(b, func(o *redis.Options) { o.ContextTimeoutEnabled = true })
		store := newStore[user](b, c, &session.Options{UserField: "user_id"})
		fill := func() {
			for range sessions - int(c.ZCard(ctx, "session:~user:42").Val()) {
				start(b, store, tanaka)
			}
		}
		fill()
		for name, op := range map[string]func(ctx context.Context) error{
			"List":        func(ctx context.Context) error { return second(store.List(ctx, "42")) },
			"StartAndEnd": func(ctx context.Context) error { return startAndEnd(ctx, store) },
			"EndAll":      func(ctx context.Context) error { return store.EndAll(ctx, "42") },
		} {
			b.Run(fmt.Sprintf("%s/%d", name, sessions), func(b *testing.B) {
				b.ReportAllocs()
				for b.Loop() {
					if err := redistest.Fresh(op); err != nil {
						b.Fatal(err)
					}
					if name == "EndAll" {
						b.StopTimer()
						fill()
						b.StartTimer()
					}
				}
			})
		}
	}
}
