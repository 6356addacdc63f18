package memredis_test

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/memredis"
)

const day = 24 * time.Hour

func TestExpiryIsExactInVirtualTime(t *testing.T) {
	inBubble(t, func(t *testing.T, rdb *memredis.Client) {
		ctx := t.Context()
		for _, ttl := range []time.Duration{time.Millisecond, 1500 * time.Millisecond, 400 * day} {
			time.Sleep(123_456 * time.Nanosecond)
			require.NoError(t, rdb.Set(ctx, "k", "v", ttl).Err())
			require.Equal(t, ttl, rdb.PTTL(ctx, "k").Val())
			time.Sleep(ttl - 1)
			require.Equal(t, "v", rdb.Get(ctx, "k").Val())
			time.Sleep(time.Nanosecond)
			require.ErrorIs(t, rdb.Get(ctx, "k").Err(), redis.Nil)
			require.WithinDuration(t, time.Now(), rdb.Time(ctx).Val(), time.Microsecond)
		}
	})
}

func TestExpiryInRealTime(t *testing.T) {
	rdb, ctx := memredis.New(), t.Context()
	defer rdb.Close()
	const ttl = 20 * time.Millisecond
	for range 3 {
		before := time.Now().Round(0)
		require.NoError(t, rdb.Set(ctx, "k", "v", ttl).Err())
		after := time.Now().Round(0)
		for {
			asked := time.Now()
			if rdb.Get(ctx, "k").Err() == redis.Nil {
				break
			}
			require.Less(t, asked.Sub(after), ttl, "late")
		}
		require.GreaterOrEqual(t, time.Since(before), ttl, "early")
	}
}

func TestExpiredValuesAreFreedWithoutACommand(t *testing.T) {
	inBubble(t, func(t *testing.T, rdb *memredis.Client) {
		for _, ttl := range []time.Duration{0, 400 * day, time.Minute, time.Hour} {
			require.NoError(t, rdb.Set(t.Context(), ttl.String(), "v", ttl).Err())
		}
		for i, wait := range []time.Duration{time.Minute + time.Second, time.Hour, 400 * day} {
			redistest.Sleep(wait)
			require.Len(t, rdb.Stored(), 3-i)
		}
	})
}

// BenchmarkAllow measures what this saves.
func TestCommandsDoNotVisitAllKeys(t *testing.T) {
	inBubble(t, func(t *testing.T, rdb *memredis.Client) {
		ctx := t.Context()
		// These make commands slow only while they last.
		require.NoError(t, rdb.Watch(ctx, func(*redis.Tx) error { return nil }, "k"))
		require.ErrorIs(t, rdb.BLPop(ctx, time.Second, "empty").Err(), redis.Nil)
		gone := redis.NewClient(rdb.Options())
		require.NoError(t, gone.Do(ctx, "watch", "k").Err())
		require.NoError(t, gone.Close())
		synctest.Wait()

		aged, random := rdb.LastAgedAll(), rand.New(rand.NewPCG(1, 1))
		conn := rdb.Conn()
		for range 50 {
			time.Sleep(time.Second)
			for _, command := range randomCall(random) {
				conn.Do(ctx, command...)
			}
		}
		require.Equal(t, aged, rdb.LastAgedAll())
	})
}

// TestExpiryMatchesClockTTL compares every reply with that of a miniredis that ages all keys in every command.
func TestExpiryMatchesClockTTL(t *testing.T) {
	for seed := range uint64(3) {
		redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
			rdb, ctx, random := memredis.New(), t.Context(), rand.New(rand.NewPCG(seed, 0))
			defer rdb.Close()
			got, want := rdb.Conn(), s.Client(t).Conn()
			for step := range 400 {
				commands := randomCall(random)
				if random.IntN(30) == 0 {
					commands = [][]any{{"watch", randomKey(random)}}
				}
				for _, command := range commands {
					time.Sleep(time.Duration(random.Int64N(int64(20 * time.Millisecond))))
					require.Equal(t, want.Do(ctx, command...).String(), got.Do(ctx, command...).String(), "seed %d, step %d", seed, step)
				}
			}
		})
	}
}

// randomCall returns a command, a script or a transaction.
func randomCall(random *rand.Rand) [][]any {
	first, second := randomCommand(random), randomCommand(random)
	switch random.IntN(8) {
	case 0:
		const both = `local n = tonumber(ARGV[1])
			return {redis.pcall(unpack(ARGV, 2, n + 1)), redis.pcall(unpack(ARGV, n + 2))}`
		return [][]any{slices.Concat([]any{"eval", both, 0, len(first)}, first, second)}
	case 1:
		return [][]any{{"multi"}, first, second, {"exec"}}
	}
	return [][]any{first}
}

func randomKey(random *rand.Rand) string { return strconv.Itoa(random.IntN(3)) }

func randomCommand(random *rand.Rand) []any {
	key, ms := randomKey(random), 100+random.IntN(300)
	at, other := time.Now().UnixMilli()+int64(ms), key+"+"
	if random.IntN(2) == 0 {
		key, other = other, key
	}
	commands := [][]any{
		{"set", key, 1}, {"set", key, 2, "px", ms}, {"set", key, 3, "nx", "px", ms}, {"set", key, 4, "keepttl"},
		{"set", key, 5, "pxat", at}, {"setex", key, 1, 6}, {"psetex", key, ms, 7}, {"getex", key, "px", ms},
		{"pexpire", key, ms}, {"pexpire", key, ms, "gt"}, {"pexpire", key, ms, "lt"}, {"pexpire", key, -1},
		{"expire", key, 1}, {"pexpireat", key, at}, {"persist", key}, {"del", key}, {"incr", key},
		{"rename", key, other}, {"renamenx", key, other}, {"copy", key, other},
		{"pttl", key}, {"pttl", key}, {"ttl", key}, {"pexpiretime", key}, {"get", key}, {"keys", "*"},
	}
	return commands[random.IntN(len(commands))]
}

func TestExpiryInThePast(t *testing.T) {
	inBubble(t, func(t *testing.T, rdb *memredis.Client) {
		ctx, past := t.Context(), time.Now().UnixMilli()
		time.Sleep(time.Hour)
		for _, command := range [][]any{{"set", "k", 1, "pxat", past}, {"getex", "k", "pxat", past}} {
			require.NoError(t, rdb.Set(ctx, "k", 1, 0).Err())
			require.NoError(t, rdb.Do(ctx, command...).Err())
			require.EqualValues(t, 1, rdb.Incr(ctx, "k").Val(), "the key is gone")
			require.EqualValues(t, -1, rdb.PTTL(ctx, "k").Val(), "and so is its TTL")
		}
	})
}
