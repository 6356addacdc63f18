package system_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/session"
)

type account struct {
	ID   int64  `redis:"user_id"`
	Name string `redis:"username"`
	Role string `redis:"role"`
}

var redisCLILine = regexp.MustCompile(`(?m)^redis-cli .*$`)

// TestOperatingCommands runs the calls of redis-cli in docs/operating.md. Each must find or change
// something. TestRunbook in cmd/redispatterns runs the other commands of the page.
func TestOperatingCommands(t *testing.T) {
	t.Parallel()
	s, _ := redistest.Own(t, "--slowlog-log-slower-than", "0") // skips where there is only REDIS_ADDR
	cli, err := exec.LookPath("redis-cli")
	if err != nil && os.Getenv("CI") != "true" {
		t.Skip("redis-cli is not on PATH")
	}
	require.NoError(t, err)
	c := s.Client(t)
	require.Error(t, c.Do(ctx, "auth", "nobody", "x").Err()) // for ACL LOG
	dir := t.TempDir()
	wrapper := fmt.Sprintf("#!/bin/sh\nexec %s -e -s %s \"$@\"\n", cli, s.Options().Addr)
	require.NoError(t, os.WriteFile(filepath.Join(dir, "redis-cli"), []byte(wrapper), 0o700))
	run := func(line, id string) string {
		command := exec.Command("sh", "-c", line)
		command.Env = []string{"PATH=" + dir + ":" + os.Getenv("PATH"), "ID=" + id}
		out, err := command.CombinedOutput()
		require.NoError(t, err, "%s\n%s", line, out)
		return strings.TrimSpace(string(out))
	}
	sessions, err := session.New[account](c, &session.Options{UserField: "user_id", Timeout: patient})
	require.NoError(t, err)
	lines := redisCLILine.FindAllString(readPage(t, "operating.md"), -1)
	require.Greater(t, len(lines), 5)
	for _, line := range lines {
		sess, err := sessions.Start(ctx, account{ID: 42, Role: "admin"})
		require.NoError(t, err)
		require.NotContains(t, []string{"", "0"}, run(line, sess.ID), line)
		after, err := sessions.ByID(ctx, sess.ID)
		switch {
		case strings.Contains(line, "HSET"):
			require.NoError(t, err)
			require.Equal(t, "member", after.Data.Role)
			require.Equal(t, "ended", run(line, "gone"))
			require.Zero(t, c.Exists(ctx, "session:gone").Val())
		case strings.Contains(line, " DEL "):
			require.ErrorIs(t, err, session.ErrNotFound)
		default:
			require.NoError(t, err)
		}
	}
}

// TestMemory compares the sizes in docs/performance.md with a measurement. They may differ by a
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
		"an ID that a `Once` remembers": func(i int) error {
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
		said := regexp.MustCompile(`(?m)^\| ` + regexp.QuoteMeta(row) + ` \| (\d+) \|`).FindStringSubmatch(readPage(t, "performance.md"))
		require.NotNil(t, said, row)
		want, err := strconv.Atoi(said[1])
		require.NoError(t, err)
		require.InEpsilon(t, want, each, 0.2, row)
	}
}
