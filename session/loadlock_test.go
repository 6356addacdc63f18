package session_test

import (
	"context"
	"net/http"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/session"
)

// loadTogether loads the sessions of two Managers in one request. The renewals of both fail, and when both
// have reached their Observer, each calls its function with the other Manager.
func loadTogether(t *testing.T, observers [2]func(ctx context.Context, other *session.Manager[user])) {
	c := redistest.Mini(t).Client(t)
	var managers [2]*session.Manager[user]
	var cookies []*http.Cookie
	var arrived, loads sync.WaitGroup
	arrived.Add(2)
	for i, name := range []string{"first", "second"} {
		observer := session.ObserverFunc(func(ctx context.Context, e session.Event) {
			if e.Kind == session.Failed {
				arrived.Done()
				arrived.Wait()
				observers[i](ctx, managers[1-i])
			}
		})
		opts := &session.Options{UserField: "user_id", Timeout: redistest.Patience, Observer: observer}
		managers[i] = newManager(t, c, opts, &session.ManagerOptions{Cookie: name})
		cookies = append(cookies, login(t, managers[i], tanaka))
		makeDue(t, c, id(cookies[i]))
	}
	require.NoError(t, c.Set(ctx, "session:~user:42", "theirs", 0).Err())
	var loaded atomic.Int32
	serve(managers[0], managers[1].Middleware(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		for _, m := range managers {
			loads.Go(func() {
				if second(m.Get(r.Context())) == nil {
					loaded.Add(1)
				}
			})
		}
		redistest.Eventually(t, func() bool { return loaded.Load() == 2 }, "both sessions are loaded")
		loads.Wait()
	})).ServeHTTP, cookies...)
}

func TestObserversThatWaitForEachOther(t *testing.T) {
	t.Parallel()
	var refused atomic.Int32
	get := func(ctx context.Context, other *session.Manager[user]) {
		if err := second(other.Get(ctx)); err != nil && strings.Contains(err.Error(), "still being loaded") {
			refused.Add(1)
		}
	}
	loadTogether(t, [2]func(context.Context, *session.Manager[user]){get, get})
	require.EqualValues(t, 1, refused.Load(), "only the call that would close the cycle fails")
}

// Not parallel, because it looks for the waiting goroutine among all.
func TestObserverWaitsForAnotherManager(t *testing.T) {
	var nested error
	var returned atomic.Bool
	get := func(ctx context.Context, other *session.Manager[user]) {
		nested = second(other.Get(ctx))
		returned.Store(true)
	}
	linger := func(context.Context, *session.Manager[user]) {
		stacks := make([]byte, 8<<20)
		redistest.Eventually(t, func() bool {
			return returned.Load() || strings.Contains(string(stacks[:runtime.Stack(stacks, true)]), "lockUnlessDeadlock")
		}, "the other Observer calls Get")
	}
	loadTogether(t, [2]func(context.Context, *session.Manager[user]){get, linger})
	require.NoError(t, nested)
}
