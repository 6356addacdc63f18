package system_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/ranking"
	"github.com/redispatterns/redispatterns/ratelimit"
	"github.com/redispatterns/redispatterns/session"
)

type account struct {
	ID   int64  `redis:"user_id"`
	Name string `redis:"username"`
	Role string `redis:"role"`
}

// blockCustomer uses up the limits of user42. The second rule of plan is the monthly quota.
func blockCustomer(t *testing.T, c *redis.Client) (fixed, sliding, plan *ratelimit.Limiter) {
	t.Helper()
	must := redistest.Must[*ratelimit.Limiter](t)
	fixed = must(ratelimit.NewFixedWindow(c, "api", perDecade(1), &ratelimit.Options{Timeout: patient}))
	sliding = must(ratelimit.NewSlidingWindow(c, "login", perDecade(1), &ratelimit.Options{Timeout: patient}))
	rules := []ratelimit.Rule{{Name: "minute", Limit: perDecade(1)}, {Name: "month", Limit: perDecade(100)}}
	plan = must(ratelimit.NewRules(c, "plan", rules, &ratelimit.Options{Timeout: patient, BlockFor: time.Hour}))
	for _, l := range []*ratelimit.Limiter{fixed, sliding, plan} {
		for _, allowed := range []bool{true, false} {
			require.Equal(t, allowed, redistest.Must[ratelimit.Result](t)(l.Allow(ctx, "user42")).Allowed)
		}
	}
	return fixed, sliding, plan
}

// fill writes the other keys that the commands of the page need. It returns variables for them.
func fill(t *testing.T, c *redis.Client) (env []string) {
	t.Helper()
	windows := c.Keys(ctx, "ratelimit:api:user42:*").Val()
	require.Len(t, windows, 1)

	board, err := ranking.New(c, "game", nil)
	require.NoError(t, err)
	scores := map[string]float64{"player:alice": 1, "player:bob": 2, "player:mallory": 3}
	require.NoError(t, board.SetMany(ctx, scores))

	locks, err := lock.New(c, nil)
	require.NoError(t, err)
	t.Cleanup(func() { _ = locks.Close() })
	_, err = locks.Mutex("order:12345").Lock(ctx)
	require.NoError(t, err)
	go func() { _, _ = locks.Mutex("order:12345").Lock(ctx) }() // until Close
	redistest.Eventually(t, func() bool { return c.ZCard(ctx, "lock:~queue:{lock:order:12345}").Val() == 1 }, "a caller waits")
	redistest.Eventually(t, func() bool { return len(c.Keys(ctx, "lock:~label:*").Val()) == 1 }, "the label is stored")
	_, err = locks.RWMutex("catalog").RLock(ctx)
	require.NoError(t, err)
	return []string{"SESSION=" + logIn(t, c), "WINDOW=" + strings.TrimPrefix(windows[0], "ratelimit:api:user42:")}
}

// logIn returns the ID of a new session.
func logIn(t *testing.T, c *redis.Client) string {
	t.Helper()
	sessions, err := session.New[account](c, &session.Options{UserField: "user_id", Timeout: patient})
	require.NoError(t, err)
	sess, err := sessions.Start(ctx, account{ID: 42, Role: "admin"})
	require.NoError(t, err)
	return sess.ID
}

var shell = regexp.MustCompile("(?ms)^```sh\n(.*?)^```$")

// TestOperatingCommands runs the commands in docs/operating.md in order. Each must find or change
// something.
func TestOperatingCommands(t *testing.T) {
	t.Parallel()
	redistest.Slow(t)
	s, _ := redistest.Own(t, "--slowlog-log-slower-than", "0") // skips where there is only REDIS_ADDR
	cli, err := exec.LookPath("redis-cli")
	if err != nil && os.Getenv("CI") != "true" {
		t.Skip("redis-cli is not on PATH")
	}
	require.NoError(t, err)
	c := s.Client(t)
	fixed, sliding, plan := blockCustomer(t, c)
	env := fill(t, c)
	require.Error(t, c.Do(ctx, "auth", "nobody", "x").Err()) // for ACL LOG
	dir := t.TempDir()
	wrapper := fmt.Sprintf("#!/bin/sh\nexec %s -e -s %s \"$@\"\n", cli, s.Options().Addr)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "redis-cli"), []byte(wrapper), 0o700))
	env = append(env, "PATH="+dir+":"+os.Getenv("PATH"))
	run := func(line string, vars ...string) string {
		command := exec.Command("sh", "-c", line)
		command.Env = slices.Concat(env, vars)
		out, err := command.CombinedOutput()
		require.NoError(t, err, "%s\n%s", line, out)
		return strings.TrimSpace(string(out))
	}
	lines := 0
	for _, block := range shell.FindAllStringSubmatch(readPage(t, "operating.md"), -1) {
		for line := range strings.Lines(block[1]) {
			line = strings.TrimSpace(line)
			require.True(t, strings.HasPrefix(line, "redis-cli "), line)
			lines++
			reply := run(line)
			require.NotContains(t, []string{"", "0", "-2", "-1", "none"}, reply, line)
			switch {
			case strings.Contains(line, "HSET"):
				require.Equal(t, "changed", reply)
				require.Equal(t, "ended", run(line, "SESSION=gone"))
				require.Zero(t, c.Exists(ctx, "session:gone").Val())
			case strings.Contains(line, "~label:"):
				require.Contains(t, reply, strconv.Itoa(os.Getpid()))
			case strings.HasPrefix(line, "redis-cli DEL session:"):
				env = append(env, "SESSION="+logIn(t, c))
			}
		}
	}
	require.Greater(t, lines, 25)

	must := redistest.Must[ratelimit.Result](t)
	for _, l := range []*ratelimit.Limiter{fixed, sliding, plan} {
		require.True(t, must(l.Allow(ctx, "user42")).Allowed, "the customer is unblocked")
	}
	require.Equal(t, 98, must(plan.Peek(ctx, "user42")).Rules[1].Remaining, "the monthly usage is kept")
}

// TestMemory compares the sizes in docs/operating.md with a measurement. They may differ by a
// fifth.
func TestMemory(t *testing.T) {
	t.Parallel()
	redistest.Slow(t)
	s, _ := redistest.Own(t)
	c := s.Client(t)
	if !strings.Contains(c.InfoMap(ctx, "server").Item("Server", "redis_version"), "7.0.") {
		t.Skip("the page has the numbers of Redis 7.0")
	}
	sessions, err := session.New[account](c, &session.Options{Timeout: patient})
	require.NoError(t, err)
	locks, err := lock.New(c, &lock.Options{TTL: time.Hour, NoRenew: true})
	require.NoError(t, err)
	defer locks.Close()
	events := locks.Once("webhook", time.Hour)
	used := func() int {
		n, err := strconv.Atoi(c.InfoMap(ctx, "memory").Item("Memory", "used_memory"))
		require.NoError(t, err)
		return n
	}
	for row, write := range map[string]func(i int) error{
		"a session with three short fields": func(i int) error {
			_, err := sessions.Start(ctx, account{ID: int64(i), Name: "alice", Role: "admin"})
			return err
		},
		"a lock": func(i int) error {
			_, err := locks.Mutex(fmt.Sprintf("order:%014d", i)).Lock(ctx)
			return err
		},
		"an event that a `Once` remembers": func(i int) error {
			_, err := events.Do(ctx, fmt.Sprintf("evt_%016d", i), func(context.Context) error { return nil })
			return err
		},
	} {
		require.NoError(t, c.FlushDB(ctx).Err())
		require.NoError(t, write(1e9)) // loads the script
		const n = 12_000               // between two powers of two, at which the tables of Redis grow
		before := used()
		for i := range n {
			require.NoError(t, write(i))
		}
		each := (used() - before) / n
		said := regexp.MustCompile(`(?m)^\| ` + regexp.QuoteMeta(row) + ` \| (\d+) \|`).FindStringSubmatch(readPage(t, "operating.md"))
		require.NotNil(t, said, row)
		want, err := strconv.Atoi(said[1])
		require.NoError(t, err)
		require.InEpsilon(t, want, each, 0.2, row)
	}
}
