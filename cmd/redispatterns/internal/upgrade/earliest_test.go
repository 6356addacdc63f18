package upgrade

import (
	"context"
	"regexp"
	"strconv"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
)

func TestPlanShowsTheFirstMembers(t *testing.T) {
	t.Parallel()
	d, opts := newDatabase(t, redistest.Mini(t)), testOptions()
	opts.Apply = false
	for content, want := range map[data]string{
		packedGame: `it begins with "a" 90, "z" 90, "m" 90`,
		conversions["earliest first, ascending, with a TTL"].before: `it begins with "\xffodd" 0, "z" 5, "a" 5`,
		ambiguities["all scores would be 0"].content:                `it begins with "a" 0, "b" 0`,
	} {
		d.load(t, content)
		require.Regexp(t, regexp.QuoteMeta(want)+"$", d.run(t, opts)[0].Detail)
	}
}

func TestUnmixedConvertsScoresToZero(t *testing.T) {
	t.Parallel()
	d, opts := newDatabase(t, redistest.Mini(t)), testOptions()
	d.load(t, ambiguities["all scores would be 0"].content)
	opts.Unmixed = regexp.MustCompile("^other$")
	require.True(t, d.run(t, opts)[0].Ambiguous)
	opts.Unmixed = regexp.MustCompile("^game$")
	require.False(t, d.run(t, opts)[0].Ambiguous)
	require.EqualValues(t, 2, d.admin.ZCount(t.Context(), "ranking:game", "0", "0").Val())
}

func TestNoCopyWhileRedisMayEvict(t *testing.T) {
	t.Parallel()
	s, _ := redistest.Own(t)
	d, ctx := newDatabase(t, s), t.Context()
	require.NoError(t, d.admin.SetRange(ctx, "ballast", 8<<20, "x").Err())
	used := redistest.Must[int](t)(strconv.Atoi(s.Client(t).InfoMap(ctx, "memory").Item("Memory", "used_memory")))
	for _, c := range []struct {
		policy    string
		maxmemory int
		leftAlone bool
	}{
		{"volatile-lru", 2 * used, true},
		{"allkeys-lfu", 3 * used, true},
		{"volatile-lru", 5 * used, false},
		{"volatile-lru", 0, false},
		{"noeviction", 2 * used, false},
	} {
		require.NoError(t, d.admin.Do(ctx, "config", "set", "maxmemory-policy", c.policy, "maxmemory", c.maxmemory).Err())
		d.write(t, "del ranking:game ranking:~numbers:{ranking:game}\n"+packedGame)
		outcome := d.run(t, testOptions())[0]
		require.Equal(t, c.leftAlone, outcome.Ambiguous, "%+v: %s", c, outcome.Detail)
		require.Equal(t, c.leftAlone, d.admin.ZScore(ctx, "ranking:game", "a").Val() != 90, "%+v", c)
		if c.leftAlone {
			require.Contains(t, outcome.Detail, "may evict")
		}
	}

	before := d.load(t, packedGame+"\n acl setuser default -info")
	require.Contains(t, d.run(t, testOptions())[0].Detail, "allow INFO")
	require.Equal(t, before, d.dump(t))
}

// interruptCopy runs an upgrade whose context ends after the first chunk of the copy, as on Ctrl-C.
// From then on, commands fail with the given error, if any.
func interruptCopy(t *testing.T, d database, afterwards error) {
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	d.spy.set(func(redis.Cmder) error {
		if ctx.Err() != nil {
			return afterwards
		}
		if d.admin.Exists(ctx, "ranking:~upgrade:{ranking:game}").Val() == 1 {
			interrupt()
			return ctx.Err()
		}
		return nil
	})
	_, err := Run(ctx, d.client, testOptions())
	require.ErrorIs(t, err, context.Canceled)
}

func TestInterruptedRunRemovesItsCopy(t *testing.T) {
	log := redistest.CaptureLog(t)
	d := newDatabase(t, redistest.Mini(t))
	before := d.load(t, packedGame)
	interruptCopy(t, d, nil)
	require.Equal(t, before, d.dump(t))
	require.Empty(t, log.Lines())

	interruptCopy(t, d, errKilled)
	require.Positive(t, d.admin.PTTL(t.Context(), "ranking:~upgrade:{ranking:game}").Val())
	require.Len(t, log.Lines(), 1)
	require.Contains(t, log.Lines()[0], "could not remove the copy")
}

// Without PERSIST, the converted board would keep the TTL of the copy.
func TestDeniedCommand(t *testing.T) {
	t.Parallel()
	s, _ := redistest.Own(t)
	d := newDatabase(t, s)
	before := d.load(t, packedGame+"\n acl setuser default -persist")
	_, err := Run(t.Context(), d.client, testOptions())
	require.ErrorContains(t, err, "persist")
	require.Equal(t, before, d.dump(t), "the copy is removed")
}
