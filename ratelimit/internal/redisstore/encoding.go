package redisstore

import (
	"sync/atomic"

	"github.com/redispatterns/redispatterns/internal/format/limitfmt"
	"github.com/redispatterns/redispatterns/ratelimit/internal/meter"
	"github.com/redispatterns/redispatterns/ratelimit/internal/quota"
)

// bucketTag returns the tag that records a bucket's limit in its state.
func bucketTag(limit quota.Limit, r meter.Rate) string {
	return limitfmt.BucketTag(limit.Per, limit.Events, limit.Burst, r.PerMicro)
}

// An encoding holds the script arguments for a limit.
type encoding struct {
	limit   quota.Limit
	args    []any
	sibling string     // kind of the limit's sibling key
	rate    meter.Rate // refill rate; zero except for a token bucket
}

// A lastEncoding caches the latest encoding, because most requests have the same limit.
type lastEncoding struct{ atomic.Pointer[encoding] }

// of returns the encoding of a limit, and calls encode unless it is cached.
func (l *lastEncoding) of(limit quota.Limit, encode func(quota.Limit) *encoding) *encoding {
	e := l.Load()
	if e == nil || e.limit != limit {
		e = encode(limit)
		e.limit = limit
		l.Store(e)
	}
	return e
}
