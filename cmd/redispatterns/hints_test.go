package main

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/session"
)

func TestEmptyResultsSayWhereElseToLook(t *testing.T) {
	t.Parallel()
	_, c, o := ownServer(t)
	storeEverywhere(t, c, "x")
	for line, prefix := range map[string]string{
		"sessions end -all": "session", "sessions list x": "session", "limits show x": "ratelimit:api",
		"locks list": "lock", "locks show x": "lock", "boards list": "ranking", "boards top x": "ranking", "boards remove x x": "ranking",
	} {
		got := call(t.Context(), words(line+" -url "+o.url+" -prefix "+prefix)...)
		require.Contains(t, got.stdout+got.stderr, fmt.Sprintf("try -prefix %q", prefix+":"), line)
	}
	for _, line := range []string{
		"usage", "sessions end -all", "sessions end x", "limits list", "limits reset api -all", "locks list", "locks release x", "boards list", "boards top x",
	} {
		got := call(t.Context(), words(line+" -url redis://"+o.url+"/1")...)
		require.Contains(t, got.stdout+got.stderr, "atabase 0 has keys too", line)
	}
	require.Contains(t, o.text("usage -prefix typo:"), `No key begins with "typo:"`)
}

func TestEndAllNamesOtherStoresButNoSecret(t *testing.T) {
	t.Parallel()
	_, c, o := ownServer(t)
	stores, sessions := map[string]*session.Store[account]{}, map[string]*session.Session[account]{}
	for _, prefix := range []string{"session:", "session:visitor:", "session:cart_", "{admin}:"} {
		stores[prefix] = newStore(t, c, prefix)
		require.NoError(t, stores[prefix].EndAll(t.Context(), "42")) // The revocation record is no Store.
		sessions[prefix] = logIn(t, stores[prefix], "42")
	}
	foreign := "session:hunter2:" + strings.Repeat("A", 20)
	require.NoError(t, c.HSet(t.Context(), foreign, "user", "42").Err())

	require.JSONEq(t, `{"sessions": 1, "applied": false, "spared": ["session:cart_", "session:visitor:"], "elsewhere": ["{admin}:"]}`,
		o.text("sessions end -all -json"))
	require.Equal(t, []any{"session:cart_", "session:visitor:", "{admin}:"}, decoded[map[string]any](o, "sessions end 42")["other_stores"])
	require.Contains(t, o.expect(exitNotFound, "sessions list 42 -prefix typo:").stderr, `under -prefix "session:visitor:"`)

	require.NoError(t, c.ACLSetUser(t.Context(), "narrow", "on", ">x", "+@all", "~session:*").Err())
	narrow := operator{t, "redis://narrow:x@" + o.url}
	require.Contains(t, narrow.text("sessions end -all"), "The ACL hides other keys")
	narrow.expect(exitFailure, "sessions end -all -prefix {admin}:")

	for prefix := range stores {
		require.Contains(t, o.text("sessions end -all -apply -prefix", prefix), "Ended ")
	}
	require.JSONEq(t, `{"sessions": 0, "applied": false}`, o.text("sessions end -all -json"))
	for prefix, store := range stores {
		requireLoggedIn(t, false, store, sessions[prefix])
	}
	require.EqualValues(t, 1, c.Exists(t.Context(), foreign).Val())
}

func TestEndSessionsWorksWithoutScan(t *testing.T) {
	t.Parallel()
	_, c, o := ownServer(t)
	logIn(t, newStore(t, c, ""), "42")
	require.NoError(t, c.ACLSetUser(t.Context(), "default", "-scan").Err())
	require.Regexp(t, `(?s)Ended 1 session.*The search for them failed: .*NOPERM`, o.text("sessions end 42 -apply"))
}

func TestLockWithoutTTL(t *testing.T) {
	t.Parallel()
	c, o := restricted(t)
	locks := newLocker(t, c, lock.Options{})
	for i, value := range []string{"worker-3", "", `{"host": "worker-3"}`, strings.Repeat("x", 5000)} {
		name := fmt.Sprint("migration", i)
		require.NoError(t, c.Set(t.Context(), "lock:"+name, value, 0).Err())
		require.Regexp(t, name+` .* never\n`, o.text("locks list"))
		require.Contains(t, o.expect(exitFailure, "locks release -apply -prefix '' lock:"+name).stderr, "no TTL")
		o.text("locks release -apply " + name)
		redistest.Must[*lock.Lease](t)(locks.Mutex(name).TryLock(t.Context()))
	}
	require.NoError(t, c.HSet(t.Context(), "lock:hash", "a", "b").Err())
	require.Contains(t, o.text("locks list"), "Skipped 1 key")
}

func TestLocksUnderALongerPrefix(t *testing.T) {
	t.Parallel()
	c, o := restricted(t)
	require.NoError(t, c.ACLSetUser(t.Context(), "operator", "&lock:app:~wakeups:*").Err())
	rw := newLocker(t, c, lock.Options{Prefix: "lock:app:"}).RWMutex("catalog")
	reader := redistest.Must[*lock.Lease](t)(rw.RLock(t.Context()))
	require.Contains(t, o.text("locks list"), `add -prefix "lock:app:"`)
	require.EqualValues(t, 1, decoded[map[string]any](o, "locks release app:catalog -apply")["holders"])
	require.ErrorIs(t, reader.Release(t.Context()), lock.ErrLost)
}

func TestRunningOnceIsNotNobody(t *testing.T) {
	t.Parallel()
	c, o := restricted(t)
	reports := newLocker(t, c, lock.Options{Label: "worker-7"}).Once("report", time.Hour)
	go func() {
		_, _ = reports.Do(t.Context(), "monday", func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() })
	}()
	redistest.Eventually(t, func() bool { return strings.Contains(o.text("locks list"), "worker-7") }, "the label is stored")
	token := c.Get(t.Context(), "lock:~once:report:monday").Val()
	for _, line := range []string{"locks show report", "locks release report -apply", "locks show report:monday"} {
		got := o.expect(exitNotFound, line).stderr
		require.Regexp(t, `the Once "report" is running "monday" on "worker-7" until \S+Z;`, got)
		require.NotContains(t, got, "nobody")
		require.NotContains(t, got, token[:18])
	}
	require.Contains(t, o.expect(exitNotFound, "locks forget report monday -apply").stderr, `still running on "worker-7"`)
	require.Equal(t, token, c.Get(t.Context(), "lock:~once:report:monday").Val())
	require.Contains(t, o.expect(exitNotFound, "locks show rep").stderr, "nobody holds it")
}

func TestUsageShowsWhichStoreOrOnce(t *testing.T) {
	t.Parallel()
	c, o := restricted(t)
	logIn(t, newStore(t, c, ""), "")
	visitors, webhooks := newStore(t, c, "session:visitor:"), newLocker(t, c, lock.Options{}).Once("webhook", time.Hour)
	for i := range 3 {
		logIn(t, visitors, "")
		_, _, err := webhooks.Result(t.Context(), fmt.Sprint(i), func(context.Context) ([]byte, error) { return []byte("x"), nil })
		require.NoError(t, err)
	}
	require.Regexp(t, `\nsession:visitor: +3 `, o.text("usage -prefix session:"))
	require.Regexp(t, `\nlock:~once:webhook: +6 `, o.text("usage -prefix lock:"))
	require.Regexp(t, `\nlock:~once:webhook: +3 `, o.text("usage -prefix lock:~once:"))
}

func TestBoardsListIsStreamed(t *testing.T) {
	t.Parallel()
	c, o := restricted(t)
	for _, key := range []string{"ranking:a", "ranking:b", "ranking:~daily:{ranking:b}:2026-08-09", "ranking:eu:~daily:{ranking:eu:c}:2026-08-09"} {
		require.NoError(t, c.ZAdd(t.Context(), key, redis.Z{Member: "ann"}).Err())
	}
	require.JSONEq(t, `{"other_prefixes": ["ranking:eu:"], "boards": [{"name": "a", "members": 1},
		{"name": "b", "members": 1, "windows": [{"period": "daily", "label": "2026-08-09", "members": 1}]}]}`, o.text("boards list -json"))
	require.Contains(t, o.text("boards list"), `add -prefix "ranking:eu:"`)
}

func TestVersion(t *testing.T) {
	t.Parallel()
	for _, line := range []string{"version", "-version", "--version", "-url host version", "-url host -version"} {
		require.Equal(t, outcome{stdout: "redispatterns " + moduleVersion() + " " + runtime.Version() + "\n"}, call(t.Context(), words(line)...), line)
	}
	require.Regexp(t, `^(v\d|\(devel\)$)`, moduleVersion())
	require.Equal(t, runtime.Version(), decoded[map[string]string](operator{t, "host"}, "version")["go"])
}

func TestCheckAsJSON(t *testing.T) {
	t.Parallel()
	_, c, o := ownServer(t)
	require.JSONEq(t, `{"findings": []}`, o.text("check -json"))
	require.NoError(t, c.ConfigSet(t.Context(), "maxmemory-policy", "allkeys-lru").Err())
	got := call(t.Context(), "check", "-json", "-url", o.url)
	require.Equal(t, exitFindings, got.code)
	require.Regexp(t, `^\{\s+"findings": \[\s+\{\s+"problem": ".*allkeys-lru.*",\s+"fix": ".+",\s+"unknown": false\s+\}\s+\]\s+\}\n$`, got.stdout)
	require.Regexp(t, `"error": ".*WRONGPASS`, operator{t, "redis://nobody:x@" + o.url}.expect(exitFailure, "check -json").stdout)
}
