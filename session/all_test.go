package session_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/session"
)

func allIDs[T any](store *session.Store[T]) (ids []string, last error) {
	for sess, err := range store.All(ctx) {
		if last = err; err == nil {
			ids = append(ids, sess.ID)
		}
	}
	return ids, last
}

func startMany(t *testing.T, store *session.Store[user], n int) (ids []string) {
	t.Helper()
	for i := range n {
		ids = append(ids, start(t, store, user{UserID: int64(i)}).ID)
	}
	return ids
}

func TestAll(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		s.OnlyOurs(t)
		c, counted := s.Client(t), s.Client(t)
		n := redistest.Count(counted)
		store := newStore[user](t, counted, &indexed)
		member, guest := start(t, store, tanaka), start(t, store, user{})
		old, _ := format1(t, c, s.Now(t))
		require.NoError(t, store.EndAll(ctx, "7"))
		start(t, newStore[user](t, c, &session.Options{Prefix: "session:staff:"}), tanaka)
		start(t, newStore[user](t, c, &session.Options{Prefix: "session:A"}), tanaka)
		misfit := start(t, store, tanaka)
		require.NoError(t, c.HSet(ctx, "session:"+misfit.ID, "user_id", "tanaka").Err())
		require.NoError(t, c.Set(ctx, "session:"+strings.Repeat("B", 20), "theirs", 0).Err())
		require.NoError(t, c.HSet(ctx, "session:"+strings.Repeat("C", 20), "user_id", 42).Err())
		makeDue(t, c, member.ID)

		n.Reset()
		got := map[string]user{}
		for sess, err := range store.All(ctx) {
			require.NoError(t, err)
			require.Empty(t, sess.Token())
			got[sess.ID] = sess.Data
		}
		require.Equal(t, map[string]user{member.ID: tanaka, guest.ID: {}, old: {UserID: 42}}, got)
		require.Subset(t, []string{"scan", "info", "pttl", "hgetall"}, n.Commands())

		for sess, err := range store.All(ctx) {
			require.NoError(t, err)
			require.NoError(t, writes["save"](sess, rename))
		}
		requireTTL(t, c, member.ID, 10*time.Minute)
		for sess, err := range store.All(ctx) {
			require.NoError(t, err)
			require.NoError(t, sess.End(ctx))
			break
		}
		require.Len(t, redistest.Must[[]string](t)(allIDs(store)), 2)
	})
}

func TestAllTakesThePrefixLiterally(t *testing.T) {
	t.Parallel()
	c := redistest.Real(t).Client(t)
	want := map[*session.Store[user]]string{}
	base := redistest.ID()
	for _, prefix := range []string{"a*:", "a?:", "ab:", "a[b]:", `a\b:`} {
		store := newStore[user](t, c, &session.Options{Prefix: base + prefix})
		want[store] = start(t, store, tanaka).ID
	}
	for store, id := range want {
		require.Equal(t, []string{id}, redistest.Must[[]string](t)(allIDs(store)))
	}
}

func TestAllWithEveryClient(t *testing.T) {
	t.Parallel()
	for name, c := range redistest.Clients(t) {
		store := newStore[user](t, c, &session.Options{Prefix: redistest.ID() + ":", Timeout: time.Minute})
		want := startMany(t, store, 12)
		got, err := allIDs(store)
		if name == "AutoPipeliner of a cluster" {
			require.ErrorContains(t, err, "session: all: the client hides the masters")
			continue
		}
		require.NoError(t, err, name)
		require.ElementsMatch(t, want, got, name)
	}
}

// helloRecorder hides a client, and notes whether a HELLO passes through it.
type helloRecorder struct {
	redispatterns.Client
	sent atomic.Bool
}

func (h *helloRecorder) Process(ctx context.Context, cmd redis.Cmder) error {
	if cmd.Name() == "hello" {
		h.sent.Store(true)
	}
	return h.Client.Process(ctx, cmd)
}

// A HELLO without a version would switch a connection to Dragonfly to RESP2.
func TestAllSendsNoHello(t *testing.T) {
	t.Parallel()
	restricted, _ := redistest.Own(t)
	require.NoError(t, restricted.Client(t).Do(ctx, "acl", "setuser", "default", "-info", "-cluster").Err())
	for name, c := range map[string]redispatterns.Client{
		"redis": redistest.Real(t).Client(t), "miniredis": redistest.Mini(t).Client(t), "restricted": restricted.Client(t),
		"cluster of one": redistest.OwnCluster(t, 1, time.Minute).Client(t), "cluster": redistest.ThreeMasters(t).Client(t),
	} {
		hidden := &helloRecorder{Client: c}
		store := newStore[user](t, hidden, &session.Options{Prefix: redistest.ID() + ":", Timeout: time.Minute})
		want := startMany(t, store, 3)
		got, err := allIDs(store)
		require.False(t, hidden.sent.Load(), name)
		if name == "cluster" {
			require.ErrorContains(t, err, "the client hides the masters")
			continue
		}
		require.NoError(t, err, name)
		require.ElementsMatch(t, want, got, name)
	}
}

// Another process answers from the second page on, so the scan begins again.
func TestAllAcrossAFailover(t *testing.T) {
	t.Parallel()
	c := redistest.Real(t).Client(t)
	store := newStore[user](t, c, &session.Options{Prefix: redistest.ID() + ":", Timeout: time.Minute})
	want := startMany(t, store, 150)
	require.NoError(t, c.Eval(ctx, "for i = 1, 3000 do redis.call('SET', KEYS[1] .. i, '', 'EX', 600) end return 1", []string{redistest.ID()}).Err())
	pages, restarts, processOf := 0, 0, func(page int) int { return min(page, 2) }
	c.AddHook(redistest.Around(func(cmds []redis.Cmder, send func() error) error {
		err := send()
		if info, ok := cmds[len(cmds)-1].(*redis.StringCmd); ok {
			if pages++; fmt.Sprint(cmds[0].Args()[1]) == "0" {
				restarts++
			}
			info.SetVal(fmt.Sprintf("run_id:%d\r\n", processOf(pages)))
		}
		return err
	}))
	require.ElementsMatch(t, want, redistest.Must[[]string](t)(allIDs(store)))
	require.Equal(t, 2, restarts)

	processOf = func(page int) int { return page }
	require.ErrorContains(t, second(allIDs(store)), "restarted or replaced")
}

func TestAllEndsWithAnError(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	store := newStore[user](t, s.Client(t), nil)
	startMany(t, store, 101)
	var errs []error
	for _, err := range store.All(ctx) {
		s.Mini.SetError("ERR broken")
		errs = append(errs, err)
	}
	require.Len(t, errs, 101)
	require.EqualError(t, errs[100], "session: all: ERR broken")

	ended, cancel := context.WithCancel(ctx)
	cancel()
	errs = nil
	for _, err := range store.All(ended) {
		errs = append(errs, err)
	}
	require.Len(t, errs, 1)
	require.ErrorIs(t, errs[0], context.Canceled)
}
