package main

import (
	"context"
	"encoding/json"
	"os"
	"strings"
	"testing"
	"time"
	"unicode"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/ranking"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// storeEverywhere stores a session, a limit, a lock and a board, in which every text is name. It returns a
// call of each command for them, without -apply.
func storeEverywhere(t *testing.T, c redis.UniversalClient, name string) [][]string {
	t.Helper()
	logIn(t, newStore(t, c, ""), name)
	limiter, err := ratelimit.NewTokenBucket(c, "api", ratelimit.PerHour(1), &ratelimit.Options{Timeout: patient})
	require.NoError(t, err)
	exhaust(t, limiter, name, 1)
	require.NoError(t, c.Set(t.Context(), "lock:~once:report:"+name, "done", time.Hour).Err())
	redistest.Must[*lock.Lease](t)(newLocker(t, c, lock.Options{Label: name}).Mutex(name).Lock(t.Context()))
	redistest.Eventually(t, func() bool { return len(c.Keys(t.Context(), "lock:~label:*").Val()) == 1 }, "the label is stored")
	board := redistest.Must[*ranking.Leaderboard](t)(ranking.New(c, name, &ranking.Options{Ties: ranking.Dense, Timeout: patient}))
	redistest.Must[ranking.Update](t)(board.Set(t.Context(), name, 1))
	calls := [][]string{
		{"usage"}, {"sessions", "list", name, "-data"}, {"sessions", "end", name}, {"limits", "show", "api", name},
		{"limits", "reset", "api", name}, {"locks", "list"}, {"locks", "show", name}, {"locks", "release", name},
		{"limits", "list"}, {"locks", "forget", "report", name}, {"boards", "show", name, name},
		{"boards", "list"}, {"boards", "top", name}, {"boards", "remove", name, name},
	}
	require.Len(t, calls, len(commands))
	return calls
}

// finish does the work with an ID, and reports whether it had yet to be done.
func finish(t *testing.T, once *lock.Once, id string) (called bool) {
	t.Helper()
	_, called, err := once.Result(t.Context(), id, func(context.Context) ([]byte, error) { return []byte("x"), nil })
	require.NoError(t, err)
	return called
}

func requireHarmless(t *testing.T, text string) {
	t.Helper()
	require.False(t, strings.ContainsFunc(text, func(r rune) bool { return r != '\n' && !unicode.IsGraphic(r) }), "%q", text)
	require.NotContains(t, text, "\nforged")
}

func TestWithoutApplyNothingChangesAndTextIsEscaped(t *testing.T) {
	t.Parallel()
	c, o := restricted(t)
	calls := storeEverywhere(t, c, "a\x1b[2J\u009b\u202e\r\nforged")
	require.NoError(t, c.ACLSetUser(t.Context(), "default", "-set").Err()) // Otherwise the Locker would refresh its label.
	changes := func() string {
		return c.InfoMap(t.Context(), "persistence").Item("Persistence", "rdb_changes_since_last_save")
	}
	before := changes()
	require.NotEmpty(t, before)
	for _, args := range calls {
		text, document := o.text("", args...), o.text("-json", args...)
		require.True(t, json.Valid([]byte(document)), document)
		if !strings.HasPrefix(text, "NAME  KEYS") { // The list of limiters has no key.
			require.Contains(t, document, "forged")
		}
		if !strings.HasPrefix(text, "NAME  KEYS") && !strings.HasPrefix(text, "ALGORITHM") { // Nor has that table.
			require.Contains(t, text, "forged")
		}
		requireHarmless(t, text+document)
		require.Equal(t, strings.Contains(document, `"applied": false`), strings.HasSuffix(text, "Nothing was changed: add -apply.\n"), args)
	}
	require.Equal(t, "Would end 1 session with the prefix \"session:\". Nothing was changed: add -apply.\n", o.text("sessions end -all"))
	require.Equal(t, before, changes())
}

func TestMissingThings(t *testing.T) {
	t.Parallel()
	c, o := restricted(t)
	require.Equal(t, "No lock with the prefix \"lock:\" is held. "+ownPrefixHint+"\n", o.text("locks list"))
	require.Equal(t, "No board has the prefix \"ranking:\". "+ownPrefixHint+"\n", o.text("boards list"))
	require.JSONEq(t, `{"locks": []}`, o.text("locks list -json"))
	require.JSONEq(t, `{"limiters": []}`, o.text("limits list -json"))
	require.JSONEq(t, `{"boards": []}`, o.text("boards list -json"))
	require.JSONEq(t, `{"sessions": 0, "applied": true}`, o.text("sessions end -all -apply -json"))

	storeEverywhere(t, c, "user420")
	for _, name := range []string{"user42", "user42*", "*", "x\x1b\nforged"} {
		for _, line := range []string{
			"sessions list", "sessions end", "sessions end -apply", "limits show api", "limits reset -apply api", "locks show",
			"limits reset -all -apply", "limits reset api -all -apply -rule", "locks forget -apply report", "boards show user420",
			"locks release -apply", "boards top", "boards remove -apply user420",
		} {
			got := o.expect(exitNotFound, line, name)
			require.Empty(t, got.stdout)
			require.Contains(t, got.stderr, "not found")
			requireHarmless(t, got.stderr)
		}
	}
	require.Regexp(t, `^\{\n  "error": ".*UserField.*"\n\}\n$`, o.expect(exitNotFound, "sessions list 7 -json").stdout)
	for _, line := range []string{"sessions list", "limits show api", "locks show", "boards top"} {
		o.text(line, "user420")
	}
}

// An outage is a failure, and never means that something does not exist.
func TestFailures(t *testing.T) {
	t.Parallel()
	_, c, o := ownServer(t)
	calls := storeEverywhere(t, c, "x")
	require.NoError(t, c.ACLSetUser(t.Context(), "nobody", "on", ">x", "+ping").Err())
	refused := operator{t, "redis://nobody:x@" + o.url}
	for _, args := range calls {
		got := refused.expect(exitFailure, "", args...)
		require.Contains(t, got.stderr, "NOPERM")
		require.Empty(t, got.stdout)
	}
	require.Contains(t, refused.expect(exitFailure, "sessions end -all -apply").stderr, "after ending 0 sessions")

	closed, err := os.Create(t.TempDir() + "/output")
	require.NoError(t, err)
	require.NoError(t, closed.Close())
	var stderr strings.Builder
	require.Equal(t, exitFailure, dispatch(context.Background(), []string{"usage", "-url", o.url}, closed, &stderr))
	require.Contains(t, stderr.String(), "print the result")
}
