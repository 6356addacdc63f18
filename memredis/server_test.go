package memredis_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/memredis"
)

func TestWatchNoticesOnlyChanges(t *testing.T) {
	inBubble(t, func(t *testing.T, rdb *memredis.Client) {
		ctx := t.Context()
		renewAfter := func(pause time.Duration) error {
			return rdb.Watch(ctx, func(tx *redis.Tx) error {
				time.Sleep(pause)
				rdb.PTTL(ctx, "k")
				_, err := tx.TxPipelined(ctx, func(p redis.Pipeliner) error { return p.Expire(ctx, "k", time.Minute).Err() })
				return err
			}, "k")
		}
		require.NoError(t, rdb.Set(ctx, "k", "v", time.Minute).Err())
		require.NoError(t, renewAfter(time.Second))
		require.ErrorIs(t, renewAfter(time.Minute), redis.TxFailedErr, "the key has expired")
	})
}

func TestBlockedClientSeesWholeScripts(t *testing.T) {
	inBubble(t, func(t *testing.T, rdb *memredis.Client) {
		ctx, popped := t.Context(), make(chan []string)
		go func() { popped <- rdb.BLPop(ctx, 0, "jobs").Val() }()
		time.Sleep(time.Second)
		require.EqualValues(t, 1, rdb.Eval(ctx, `redis.call('LPUSH', 'jobs', 'job')
			for i = 1, 100 do redis.call('EXPIRE', 'jobs', 60) end
			return redis.call('LLEN', 'jobs')`, nil).Val())
		require.Equal(t, []string{"jobs", "job"}, <-popped)
	})
}

func TestOtherDatabasesAndHashFieldsExpire(t *testing.T) {
	for name, commands := range map[string][][]any{
		"select": {{"select", 1}, {"hset", "h", "f", "v"}, {"expire", "h", 60}},
		"move":   {{"hset", "h", "f", "v"}, {"expire", "h", 60}, {"move", "h", 1}, {"select", 1}},
		"field":  {{"hset", "h", "f", "v"}, {"hexpire", "h", 60, "fields", 1, "f"}},
		"script": {{"hset", "h", "f", "v"}, {"eval", "return redis.call('HEXPIRE', 'h', 60, 'FIELDS', 1, 'f')", 0}},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T, rdb *memredis.Client) {
				ctx, conn := t.Context(), rdb.Conn()
				time.Sleep(time.Hour)
				for _, command := range commands {
					require.NoError(t, conn.Do(ctx, command...).Err())
				}
				time.Sleep(time.Minute - 1)
				require.Equal(t, "v", conn.HGet(ctx, "h", "f").Val())
				time.Sleep(time.Nanosecond)
				require.ErrorIs(t, conn.HGet(ctx, "h", "f").Err(), redis.Nil)
			})
		})
	}
}

func TestMalformedCommandsAreErrors(t *testing.T) {
	inBubble(t, func(t *testing.T, rdb *memredis.Client) {
		for _, name := range []string{"set", "rename", "copy", "select", "blpop", "watch", "exec", "nonsense"} {
			require.ErrorContains(t, rdb.Do(t.Context(), name).Err(), "ERR", name)
		}
		synctest.Wait()
		require.NoError(t, rdb.Ping(t.Context()).Err())
	})
}
