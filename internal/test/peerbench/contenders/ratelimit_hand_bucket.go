package contenders

import (
	"context"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/test/peerbench/bench"
)

func init() {
	bench.Register(&bench.Buckets, bench.Contender[bench.LimiterConfig, bench.Limiter]{
		Name: "by hand: GCRA", Ref: true, Note: "a script that returns only yes or no",
		New: newHandBucket(plain),
	}, bench.Contender[bench.LimiterConfig, bench.Limiter]{
		Name: "by hand: GCRA, auto-pipelined", Ref: true, Merges: true, Note: "the same on go-redis' AutoPipeliner",
		New: newHandBucket(merging),
	})
}

var takeToken = redis.NewScript(`
local interval, period = tonumber(ARGV[1]), tonumber(ARGV[2])
local time = redis.call('TIME')
local now = time[1] * 1000000 + time[2]
local full = math.max(tonumber(redis.call('GET', KEYS[1]) or 0), now) + interval
if full - now > period then
	return 0
end
redis.call('SET', KEYS[1], full, 'PX', math.ceil((full - now) / 1000))
return 1`)

func newHandBucket(open connect) func(bench.LimiterConfig) (bench.Limiter, error) {
	return func(c bench.LimiterConfig) (bench.Limiter, error) {
		db, close, err := open(c.Conn)
		period := c.Period.Microseconds()
		return &handBucket{db, close, period / int64(c.Limit), period}, err
	}
}

type handBucket struct {
	db               redis.UniversalClient
	close            func() error
	interval, period int64 // µs
}

func (b *handBucket) Close() error { return b.close() }

func (b *handBucket) Allow(ctx context.Context, key string) (bool, error) {
	return takeToken.Run(ctx, b.db, []string{"bucket:" + key}, b.interval, b.period).Bool()
}
