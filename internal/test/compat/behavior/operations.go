//lint:file-ignore SA1019 Programs of earlier releases use deprecated names.

package main

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"time"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/ranking"
	"github.com/redispatterns/redispatterns/ranking/sharded"
	"github.com/redispatterns/redispatterns/ratelimit"
	"github.com/redispatterns/redispatterns/session"
)

func operations() []operation {
	checkRedis := operation{name: "Check", run: func(w *world) error {
		client := w.client(0)
		w.strike()
		_, err := redispatterns.Check(w.ctx, client)
		return err
	}}
	return slices.Concat(sessionOperations(), limiterOperations(), boardOperations(), lockOperations(), []operation{checkRedis})
}

type user struct {
	Name string `redis:"name"`
	Note string `redis:"note"`
}

// logIn starts a session of ann.
func logIn(w *world) (*session.Manager[user], *session.Session[user]) {
	store := must(session.New[user](w.client(0), &session.Options{
		Prefix: w.prefix, UserField: "name",
		Observer: session.ObserverFunc(func(_ context.Context, e session.Event) { w.observe(e.Kind.String()) }),
	}))
	started := must(store.Start(w.ctx, user{Name: "ann"}))
	as := func(name string) *session.Session[user] {
		other := must(store.Load(w.ctx, started.Token()))
		other.Data.Name = name
		return other
	}
	w.others = map[string]func(){
		"rotated":         func() { check(as("ann").Rotate(w.ctx)) },
		"login by Rotate": func() { check(as("bob").Rotate(w.ctx)) },
		"login by Save":   func() { check(as("bob").Save(w.ctx)) },
		"logout":          func() { check(store.EndAll(w.ctx, "ann")) },
	}
	return must(session.NewManager(store, nil)), started
}

func sessionOperations() []operation {
	others := []string{"rotated", "login by Rotate", "login by Save", "logout"}
	argumentsFor := func(s *session.Session[user], more ...any) arguments {
		s.Data.Note = "changed"
		return arguments{
			values: append(more, s, user{Name: "ann"}, []string{}),
			texts:  map[string]string{"Load": s.Token(), "Peek": s.Token(), "ByID": s.ID, "Destroy": s.ID, "Touch": s.ID, "EndByID": s.ID},
		}
	}
	return slices.Concat(
		methodsOf("Store", others, func(w *world) (*session.Store[user], arguments) {
			manager, s := logIn(w)
			return manager.Store(), argumentsFor(s)
		}),
		methodsOf("Session", others, func(w *world) (*session.Session[user], arguments) {
			_, s := logIn(w)
			return s, argumentsFor(s)
		}),
		methodsOf("Manager", others, func(w *world) (*session.Manager[user], arguments) {
			manager, s := logIn(w)
			request := httptest.NewRequestWithContext(w.ctx, http.MethodPost, "/", nil)
			request.AddCookie(manager.Cookie(s))
			manager.Middleware(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				must(manager.Get(r.Context()))
				request = r
			})).ServeHTTP(httptest.NewRecorder(), request)
			return manager, argumentsFor(s, request, request.Context())
		}),
	)
}

type newLimiter func(redispatterns.Client, string, ratelimit.Limit, *ratelimit.Options) (*ratelimit.Limiter, error)

var algorithms = map[string]newLimiter{
	"fixed": ratelimit.NewFixedWindow, "anchored": ratelimit.NewAnchoredWindow, "log": ratelimit.NewSlidingWindow,
	"counter": ratelimit.NewSlidingCounter, "bucket": ratelimit.NewTokenBucket,
	"rules": func(c redispatterns.Client, name string, limit ratelimit.Limit, opts *ratelimit.Options) (*ratelimit.Limiter, error) {
		return ratelimit.NewRules(c, name, []ratelimit.Rule{{Name: "a", Limit: limit}, {Name: "b", Limit: ratelimit.Monthly(9000, time.UTC)}}, opts)
	},
}

var limiterOptions = map[string]ratelimit.Options{
	"FailOpen": {OnFailure: ratelimit.FailOpen}, "FailClosed": {OnFailure: ratelimit.FailClosed}, "FailLocal": {OnFailure: ratelimit.FailLocal},
	"BlockFor": {BlockFor: time.Hour, DenyCache: 10}, "Prefetch": {Prefetch: time.Second},
}

func openLimiter(w *world, algorithm, name string, limit ratelimit.Limit, opts ratelimit.Options) *ratelimit.Limiter {
	opts.Prefix = w.prefix
	opts.Observe = func(_ context.Context, e ratelimit.Event) {
		w.observe(fmt.Sprintf("%s,allowed=%v,%v,error=%v", e.Name, e.Result.Allowed, e.Result.Source, e.Err != nil))
	}
	if w.server == nil {
		opts.Timeout = patience
	}
	return must(algorithms[algorithm](w.client(0), name, limit, &opts))
}

func limiterOperations() (ops []operation) {
	add := func(name, algorithm string, opts ratelimit.Options) {
		open := func(w *world) (*ratelimit.Limiter, ratelimit.Result) {
			limiter := openLimiter(w, algorithm, "api", ratelimit.PerHour(3), opts)
			return limiter, must(limiter.Allow(w.ctx, "ann"))
		}
		ops = slices.Concat(ops,
			methodsOf("Limiter("+name+")", nil, func(w *world) (*ratelimit.Limiter, arguments) {
				limiter, _ := open(w)
				return limiter, arguments{}
			}),
			methodsOf("Result("+name+")", nil, func(w *world) (ratelimit.Result, arguments) {
				_, result := open(w)
				return result, arguments{values: []any{2}}
			}))
		// Repeated calls use up the limit, or open the circuit breaker.
		for _, calls := range []int{1, 6} {
			ops = append(ops, operation{name: fmt.Sprintf("AllowAll(%s), call %d", name, calls), run: func(w *world) (err error) {
				limiter, _ := open(w)
				w.strike()
				var result ratelimit.Result
				for range calls {
					result, err = ratelimit.AllowAll(w.ctx, limiter.For("bob"), limiter.For("ann"))
				}
				w.note("allowed=%v, %v", result.Allowed, result.Source)
				return err
			}})
		}
	}
	for algorithm := range algorithms {
		add(algorithm, algorithm, ratelimit.Options{})
	}
	for name, opts := range limiterOptions {
		add(name, "bucket", opts)
	}
	return ops
}

func boardOperations() []operation {
	board := func(ties ranking.Ties) func(*world) (*ranking.Leaderboard, arguments) {
		return func(w *world) (*ranking.Leaderboard, arguments) {
			client, opts := w.client(0), &ranking.Options{Prefix: w.prefix, Ties: ties}
			b, source := must(ranking.New(client, "{game}", opts)), must(ranking.New(client, "{game}source", opts))
			must(b.Set(w.ctx, "ann", 5))
			must(source.Set(w.ctx, "bob", 7))
			return b, arguments{values: []any{source, ranking.MemberScore{Member: "ann", Score: 9}, source.All(w.ctx)}}
		}
	}
	return slices.Concat(
		methodsOf("Leaderboard", nil, board(ranking.ByName)),
		methodsOf("Leaderboard(EarliestFirst)", nil, board(ranking.EarliestFirst)),
		methodsOf("Windows", nil, func(w *world) (*ranking.Windows, arguments) {
			windows := []ranking.Window{{Period: ranking.Weekly}, {Period: ranking.AllTime}}
			b := must(ranking.NewWindows(w.client(0), "game", windows, &ranking.Options{Prefix: w.prefix}))
			must(b.Set(w.ctx, time.Time{}, "ann", 5))
			return b, arguments{values: []any{ranking.Weekly}}
		}),
		methodsOf("sharded", nil, func(w *world) (*sharded.Leaderboard, arguments) {
			b := must(sharded.New(w.client(0), "game", 2, &sharded.Options{Prefix: w.prefix}))
			must(b.Set(w.ctx, "ann", 5))
			return b, arguments{}
		}),
	)
}
