package system_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/session"
)

// A sessionCaller logs in or out around the beginning of an outage, and tries again after it.
type sessionCaller struct {
	before, started *session.Session[user]
	call            func() error
	logsIn          bool
	err             error
	took            time.Duration
}

// The outage meets logins, which undo a failure, and logouts in each of their steps.
func TestSessionsInAShortOutage(t *testing.T) {
	t.Parallel()
	for _, outage := range redistest.Outages {
		t.Run(string(outage), func(t *testing.T) {
			if outage != redistest.Disconnection {
				redistest.Slow(t)
			}
			redistest.Virtual(t, func(t *testing.T, s *redistest.Server) { sessionsInAnOutage(t, s, outage) })
		})
	}
}

func sessionsInAnOutage(t *testing.T, s *redistest.Server, outage redistest.Outage) {
	const roundTrip, timeout = 10 * time.Millisecond, 2 * time.Second
	var mu sync.Mutex
	events := map[session.EventKind][]string{} // their users
	network, direct := s.Network(t), s.Client(t)
	store, err := session.New[user](network.Client(t, redistest.ObeyContext), &session.Options{
		UserField: "user_id", Timeout: timeout,
		Observer: session.ObserverFunc(func(_ context.Context, e session.Event) {
			mu.Lock()
			defer mu.Unlock()
			events[e.Kind] = append(events[e.Kind], e.User)
		}),
	})
	require.NoError(t, err)
	callers := make([]sessionCaller, 210)
	for i := range callers {
		c, data := &callers[i], user{Name: fmt.Sprint("user", i)}
		c.before = redistest.Must[*session.Session[user]](t)(store.Start(ctx, data))
		switch i % 3 {
		case 0:
			c.logsIn, c.call = true, func() (err error) { c.started, err = store.Start(ctx, data); return err }
		case 1:
			c.call = func() error { return c.before.End(ctx) }
		case 2:
			c.call = func() error { return store.EndAll(ctx, data.Name) }
		}
	}

	network.SetLatency(roundTrip)
	var all sync.WaitGroup
	for i := range callers {
		all.Go(func() {
			time.Sleep(time.Duration(i) * time.Millisecond / 2)
			c, began := &callers[i], time.Now()
			c.err = c.call()
			c.took = time.Since(began)
		})
	}
	time.Sleep(6 * roundTrip)
	<-network.Interrupt(outage, 2*time.Second)
	all.Wait()
	network.SetLatency(0)
	redistest.Sleep(time.Second) // go-redis dials once a second after many failures

	var failedLogins []string
	failures := 0
	for i := range callers {
		c := &callers[i]
		name := c.before.Data.Name
		require.Less(t, c.took, timeout+time.Second+10*roundTrip, "one timeout and a second to undo")
		require.NotErrorIs(t, c.err, session.ErrNotFound)
		if c.err != nil {
			failures++
			if c.logsIn {
				failedLogins = append(failedLogins, name)
			}
			require.NoError(t, c.call(), "the first call after the outage")
		}
		_, err := store.Load(ctx, c.before.Token())
		require.Equal(t, !c.logsIn, errors.Is(err, session.ErrNotFound), "%s: %v", name, err)
		if c.logsIn {
			redistest.Must[*session.Session[user]](t)(store.Load(ctx, c.started.Token()))
		}
		if c.logsIn && len(redistest.Must[[]*session.Session[user]](t)(store.List(ctx, name))) > 2 {
			require.Contains(t, events[session.Failed], name, "a login that could not be undone is reported")
		}
	}
	require.NotZero(t, failures)
	require.Less(t, failures, len(callers))
	require.ElementsMatch(t, failedLogins, events[session.Unavailable])
	for _, key := range direct.Keys(ctx, "*").Val() {
		require.Positive(t, direct.PTTL(ctx, key).Val(), key)
	}
}
