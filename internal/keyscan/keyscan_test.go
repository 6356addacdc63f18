package keyscan_test

import (
	"fmt"
	"slices"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/keyscan"
	"github.com/redispatterns/redispatterns/internal/redistest"
)

func TestMain(m *testing.M) { redistest.Main(m) }

// fill writes enough keys for several pages, and returns them sorted.
func fill(t *testing.T, c redis.UniversalClient, prefix string) (keys []string) {
	t.Helper()
	_, err := c.Pipelined(t.Context(), func(p redis.Pipeliner) error {
		for i := range 3 * keyscan.Count {
			keys = append(keys, fmt.Sprintf("%s%04d", prefix, i))
			p.Set(t.Context(), keys[i], "", 0)
		}
		return nil
	})
	require.NoError(t, err)
	return keys
}

// collect returns the matching keys, sorted and each once.
func collect(t *testing.T, c redis.UniversalClient, pattern string) (keys []string) {
	t.Helper()
	for page, err := range keyscan.Pages(t.Context(), c, redistest.Patience, pattern) {
		require.NoError(t, err)
		keys = append(keys, page...)
	}
	slices.Sort(keys)
	return slices.Compact(keys)
}

func TestPagesOfOneServer(t *testing.T) {
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c, prefix := s.Client(t), redistest.ID()
		want := fill(t, c, prefix)
		require.NoError(t, c.Set(t.Context(), redistest.ID(), "", 0).Err())
		require.Equal(t, want, collect(t, c, prefix+"*"))
	})
}

func TestPagesOfACluster(t *testing.T) {
	redistest.Slow(t)
	c := redistest.ThreeMasters(t).Client(t)
	prefix := redistest.ID()
	require.Equal(t, fill(t, c, prefix), collect(t, c, prefix+"*"))
}

func TestPagesWithoutInfo(t *testing.T) {
	s, _ := redistest.Own(t)
	c := s.Client(t)
	want := fill(t, c, "key:")
	require.NoError(t, c.ACLSetUser(t.Context(), "default", "-info").Err())
	require.Equal(t, want, collect(t, c, "*"))
}

func TestPagesNoticeAnotherProcess(t *testing.T) {
	s, process := redistest.Own(t)
	c := s.Client(t)
	fill(t, c, "key:")
	var errs []error
	for _, err := range keyscan.Pages(t.Context(), c, redistest.Patience, "*") {
		if errs = append(errs, err); len(errs) == 1 {
			process.Kill()
			require.NoError(t, process.Restart())
		}
	}
	require.Equal(t, []error{nil, keyscan.ErrFailover}, errs)
}

func TestEscape(t *testing.T) {
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c, prefix := s.Client(t), redistest.ID()
		names := []string{"a", "*", "?", "[a]", `\a`, `\`, "[^b]", "{a}", "\n"}
		for _, name := range names {
			require.NoError(t, c.Set(t.Context(), prefix+name, "", 0).Err())
		}
		for _, name := range names {
			require.Equal(t, []string{prefix + name}, collect(t, c, keyscan.Escape(prefix+name)))
		}
	})
}
