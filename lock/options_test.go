package lock_test

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

func TestNoPrefixExcludesOtherLibraries(t *testing.T) {
	t.Parallel()
	virtual(t, &lock.Options{NoPrefix: true}, func(t *testing.T, s *redistest.Server, locks *lock.Locker) {
		c, m := s.Client(t), locks.Mutex("job")
		require.True(t, c.SetNX(ctx, "job", "theirs", time.Hour).Val())
		requireNotAcquired(t, m.TryLock)
		time.AfterFunc(time.Second, func() { c.Del(ctx, "job") })
		lease := must(t)(m.Lock(short(t, 3*time.Second)))
		require.False(t, c.SetNX(ctx, "job", "theirs", time.Hour).Val())
		require.Equal(t, lease.Token(), c.Get(ctx, "job").Val())
	})
}

func TestNoPrefixOnCluster(t *testing.T) {
	t.Parallel()
	locks, id := newLocker(t, redistest.OneNode(t).Client(t), &lock.Options{NoPrefix: true}), redistest.ID()
	var permits []*lock.Lease
	for _, name := range []string{id, "{" + id + "}", "{" + id, "}" + id, "{}" + id} {
		everything(t, locks, name)
		permits = append(permits, must(t)(locks.Semaphore(name, 1).TryAcquire(ctx)))
	}
	for _, permit := range permits {
		require.NoError(t, permit.Release(ctx), "no two names share a key")
	}
}

func TestBadOptions(t *testing.T) {
	t.Parallel()
	c := redistest.Mini(t).Client(t)
	for want, opts := range map[string]*lock.Options{
		"lock: new: Options.TTL is -1ns, must be at least 1ms": {TTL: -1},
		"Options.TTL is 999.999µs":                             {TTL: time.Millisecond - 1},
		"Options.TTL is 2562047h":                              {TTL: math.MaxInt64},
		"Options.MaxHold is -1ns, must not be negative":        {MaxHold: -1},
		"Options.Replicas is -1, must not be negative":         {Replicas: -1},
		"must be empty with Options.NoPrefix":                  {Prefix: "a:", NoPrefix: true},
		"Options.Label has 1025 bytes":                         {Label: strings.Repeat("x", 1025)},
		`the prefix "a{b:" has a { but no {tag}`:               {Prefix: "a{b:"},
	} {
		_, err := lock.New(c, opts)
		require.ErrorContains(t, err, want)
	}
	_, err := lock.New(nil, nil)
	require.EqualError(t, err, "lock: new: the client is nil")
	newLocker(t, c, &lock.Options{Prefix: "{app}:"})
}
