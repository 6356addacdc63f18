package upgrade

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/internal/topology"
)

func TestMain(m *testing.M) { redistest.Main(m) }

func testOptions() Options {
	return Options{
		Boards:             []string{"ranking:", "ranking:eu:", "{app}:r:", `r[a]*?\:`},
		Limits:             []string{"ratelimit:", "ratelimit:api:", "{app}:l:", "l[a]*:"},
		Locks:              []string{"lock:", "{app}:k:"},
		PersistentSessions: []string{"session:"},
		LowestFirst:        regexp.MustCompile("^laps$"),
		Apply:              true,
		workers:            1,
		chunk:              2,
	}
}

// data describes keys, one a line: the command that creates the key, and " @" if it expires.
type data string

// expiry is when the keys with a TTL expire: in the year 2100.
const expiry = 4102444800123

// A database is an empty Redis with a client for the test, and one for Run.
type database struct {
	admin, client redis.UniversalClient
	spy           *spy
}

func newDatabase(t *testing.T, s *redistest.Server) database {
	s.OnlyOurs(t)
	d := database{s.Client(t), s.Client(t), new(spy)}
	d.client.AddHook(d.spy)
	return d
}

func newCluster(t *testing.T) database {
	cluster := redistest.OwnCluster(t, 3, time.Minute)
	client, spy := cluster.Client(t), new(spy)
	client.OnNewNode(func(node *redis.Client) { node.AddHook(spy) })
	return database{cluster.Client(t), client, spy}
}

// load replaces the content of the database, and returns its dump.
func (d database) load(t *testing.T, content data) map[string]string {
	t.Helper()
	require.NoError(t, topology.ForEachMaster(t.Context(), d.admin, func(ctx context.Context, master topology.Client) error {
		return master.Process(ctx, redis.NewCmd(ctx, "flushdb"))
	}))
	d.write(t, content)
	return d.dump(t)
}

// write runs commands. Within an argument, + stands for a space, < for the byte 0 and > for 255.
func (d database) write(t *testing.T, content data) {
	t.Helper()
	pipe, unescape := d.admin.Pipeline(), strings.NewReplacer("+", " ", "<", "\x00", ">", "\xff")
	for line := range strings.Lines(strings.TrimSpace(string(content))) {
		line, expires := strings.CutSuffix(strings.TrimSpace(line), " @")
		var args []any
		for word := range strings.FieldsSeq(line) {
			args = append(args, unescape.Replace(word))
		}
		pipe.Do(t.Context(), args...)
		if expires {
			pipe.PExpireAt(t.Context(), args[1].(string), time.UnixMilli(expiry))
		}
	}
	_, err := pipe.Exec(t.Context())
	require.NoError(t, err)
}

// dump returns the content and expiry of all keys.
func (d database) dump(t *testing.T) map[string]string {
	t.Helper()
	var mu sync.Mutex
	dump := map[string]string{}
	require.NoError(t, topology.ForEachMaster(t.Context(), d.admin, func(ctx context.Context, master topology.Client) error {
		mu.Lock()
		defer mu.Unlock()
		c := master.(*redis.Client)
		keys, err := c.Keys(ctx, "*").Result()
		for _, key := range keys {
			var content any
			switch keyType(c.Type(ctx, key).Val()) {
			case typeHash:
				content = c.HGetAll(ctx, key).Val()
			case typeZSet:
				content = c.ZRangeWithScores(ctx, key, 0, -1).Val()
			default:
				content = c.Get(ctx, key).Val()
			}
			dump[key] = fmt.Sprint(content, " expires ", c.Do(ctx, "pexpiretime", key).Val())
		}
		return err
	}))
	return dump
}

// run returns the outcomes of a run that must not fail.
func (d database) run(t *testing.T, opts Options) (outcomes []Outcome) {
	t.Helper()
	opts.Report = func(o Outcome) { outcomes = append(outcomes, o) }
	summary, err := Run(t.Context(), d.client, opts)
	require.NoError(t, err)
	require.Len(t, outcomes, summary.Converted+summary.Ambiguous)
	return outcomes
}

// A spy is a hook that is asked before each command of Run, and can withhold it.
type spy struct {
	mu     sync.Mutex
	before func(redis.Cmder) error
}

var errKilled = errors.New("killed")

func (s *spy) set(before func(redis.Cmder) error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.before = before
}

func (s *spy) ask(cmd redis.Cmder) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	housekeeping := []string{"hello", "client", "select", "cluster", "command", "unwatch"}
	if s.before == nil || slices.Contains(housekeeping, cmd.Name()) {
		return nil
	}
	return s.before(cmd)
}

func (s *spy) DialHook(next redis.DialHook) redis.DialHook { return next }

func (s *spy) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	return func(ctx context.Context, cmd redis.Cmder) error {
		if err := s.ask(cmd); err != nil {
			return err
		}
		return next(ctx, cmd)
	}
}

// ProcessPipelineHook can end a pipeline halfway. Of half a transaction, Redis would execute nothing.
func (s *spy) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return func(ctx context.Context, cmds []redis.Cmder) error {
		for i, cmd := range cmds {
			if err := s.ask(cmd); err != nil {
				if i > 0 && cmds[0].Name() != "multi" {
					_ = next(ctx, cmds[:i])
				}
				return err
			}
		}
		return next(ctx, cmds)
	}
}
