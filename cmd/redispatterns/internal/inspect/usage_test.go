package inspect_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/cmd/redispatterns/internal/inspect"
	"github.com/redispatterns/redispatterns/internal/keyscan"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/ranking"
	"github.com/redispatterns/redispatterns/ratelimit"
	"github.com/redispatterns/redispatterns/session"
)

// writeOneOfEach writes one key with each package, under its default prefix with some text before it. It
// returns the key of the session.
func writeOneOfEach(t *testing.T, c *redis.Client, before string) string {
	t.Helper()
	type data struct {
		Role string `redis:"role"`
	}
	ctx := t.Context()
	store, err := session.New[data](c, &session.Options{Prefix: before + "session:", Timeout: redistest.Patience})
	require.NoError(t, err)
	sess, err := store.Start(ctx, data{"admin"})
	require.NoError(t, err)
	limiter, err := ratelimit.NewTokenBucket(c, "api", ratelimit.PerHour(1), &ratelimit.Options{Namespace: before, Timeout: redistest.Patience})
	require.NoError(t, err)
	redistest.Must[ratelimit.Result](t)(limiter.Allow(ctx, "user42"))
	board, err := ranking.New(c, "game", &ranking.Options{Prefix: before + "ranking:", Timeout: redistest.Patience})
	require.NoError(t, err)
	redistest.Must[ranking.Update](t)(board.Set(ctx, "alice", 1))
	redistest.Must[*lock.Lease](t)(lockerWith(t, c, before+"lock:").Mutex("job").Lock(ctx))
	redistest.Eventually(t, func() bool { return len(c.Keys(ctx, keyscan.Escape(before)+"lock:*").Val()) == 2 }, "the label is stored too")
	return before + "session:" + sess.ID
}

// keysByPackage returns the numbers of keys of session, ratelimit, ranking, lock and the rest.
func keysByPackage(usage inspect.Usage) (keys []int64) {
	for _, p := range usage.Packages {
		keys = append(keys, p.Keys)
	}
	return keys
}

func TestUsage(t *testing.T) {
	t.Parallel()
	s, _ := redistest.Own(t)
	ctx, c := t.Context(), s.Client(t)
	in := &inspect.Inspector{Client: c}
	sessionKey := writeOneOfEach(t, c, "")
	require.Empty(t, redistest.Must[inspect.Usage](t)(in.Usage(ctx, "", "")).WithoutTTL, "a board needs no TTL")

	const cached = 2500 // They take several pages.
	_, err := c.Pipelined(ctx, func(p redis.Pipeliner) error {
		p.Persist(ctx, sessionKey)
		p.Persist(ctx, "ratelimit:api:user42")
		for i := range cached {
			p.Set(ctx, fmt.Sprint("cache:", i), "", time.Hour)
		}
		for i := range 10 {
			p.Set(ctx, fmt.Sprint("blob", i), strings.Repeat("x", 1000<<i), 0)
		}
		return nil
	})
	require.NoError(t, err)
	usage := redistest.Must[inspect.Usage](t)(in.Usage(ctx, "", ""))
	measured := func(key string) inspect.KeyUsage {
		return inspect.KeyUsage{Key: key, Bytes: c.MemoryUsage(ctx, key).Val()}
	}
	require.Equal(t, []int64{1, 1, 1, 2, cached + 10}, keysByPackage(usage))
	require.Equal(t, inspect.PackageUsage{Package: "session", Keys: 1, Bytes: measured(sessionKey).Bytes, WithoutTTL: 1}, usage.Packages[0])
	require.Equal(t, []inspect.KeyUsage{measured(sessionKey), measured("ratelimit:api:user42")}, usage.WithoutTTL)
	require.Len(t, usage.Largest, 10)
	for i, k := range usage.Largest {
		require.Equal(t, measured(fmt.Sprint("blob", 9-i)), k)
	}
	require.Len(t, usage.Prefixes, 5)
	require.Equal(t, inspect.PrefixUsage{Prefix: "cache:", Keys: cached, Bytes: usage.Prefixes[0].Bytes}, usage.Prefixes[0])
	require.Contains(t, usage.Prefixes, inspect.PrefixUsage{Prefix: "ratelimit:api:", Keys: 1, Bytes: usage.Packages[1].Bytes})

	require.NoError(t, c.ACLSetUser(ctx, "default", "-memory").Err())
	refused := redistest.Must[inspect.Usage](t)(in.Usage(ctx, "", ""))
	require.Equal(t, keysByPackage(usage), keysByPackage(refused))
	require.EqualValues(t, cached+15, refused.Unmeasured)
	require.Len(t, refused.WithoutTTL, 2)
}

func TestUsageWithOwnPrefixes(t *testing.T) {
	t.Parallel()
	s, _ := redistest.Own(t)
	c := s.Client(t)
	writeOneOfEach(t, c, "")
	writeOneOfEach(t, c, "[shop]:")
	for _, tt := range []struct {
		prefix, namespace string
		want              []int64
	}{
		{"", "", []int64{1, 1, 1, 2, 5}},
		{"", "[shop]:", []int64{1, 2, 1, 2, 4}},
		{"[shop]:", "", []int64{1, 1, 1, 2, 0}},
		{"[shop]:session:", "", []int64{1, 0, 0, 0, 0}},
		{"lock:", "", []int64{0, 0, 0, 2, 0}},
		{"*", "", []int64{0, 0, 0, 0, 0}},
	} {
		usage, err := (&inspect.Inspector{Client: c}).Usage(t.Context(), tt.prefix, tt.namespace)
		require.NoError(t, err)
		require.Equal(t, tt.want, keysByPackage(usage), "%+v", tt)
	}
}
