// Package ratelimit provides distributed rate limiters on Redis, with net/http middleware.
//
//	logins, err := ratelimit.NewSlidingWindow(client, "login", ratelimit.PerMinute(5), nil)
//	...
//	result, err := logins.Allow(ctx, "203.0.113.7")
//	switch {
//	case err != nil: // no decision, for example because Redis is unavailable
//	case !result.Allowed: // try again after result.RetryAfter
//	}
//
// Each decision is atomic and usually takes one round trip. Denied events are not counted.
// Redis keeps the time, so clock skew between your servers does not matter.
// [Limiter.AllowN] allows all of n events or none, and [Limiter.AllowAtMost] as many as fit.
//
// # Choosing an algorithm
//
// [NewFixedWindow] counts events per minute, day or month. It is the cheapest, and the
// right choice for quotas, but can allow twice the limit around the end of a window.
//
// [NewAnchoredWindow] is a fixed window that begins at each key's first event instead of
// following the clock, as in ulule/limiter and express-rate-limit.
//
// [NewSlidingWindow] keeps a sliding window log. It is exact, but needs memory for each
// event. Use it for small limits that must hold, such as login attempts.
//
// [NewSlidingCounter] approximates a sliding window in constant memory. Use it for large
// limits. With the worst timing, it too allows nearly twice the limit in one period.
//
// [NewTokenBucket] allows bursts and then a steady rate. It uses GCRA, the generic cell rate
// algorithm, which stores the time at which the bucket will be full.
//
// [NewRules] applies several limits to one key. [AllowAll] combines the limits of different
// keys, such as a user and their organization.
//
// # Changing limits
//
// A limit may change at any time: by a deployment, [Options.LimitFor] or [Limiter.WithLimit].
// If Events or Burst changes, usage carries over. A new period or algorithm counts
// separately and leaves the old count alone. RetryAfter and Refund remain correct after a
// change. [ParseLimit] and [Spec] read limits from configuration, and [Limit.StartingAt]
// aligns a quota to a billing date.
//
// # Hot keys
//
// A Redis Cluster cannot spread one key, such as that of a global limit. [Options.Prefetch] reserves
// its events in batches and allows them from memory. [Options.DenyCache] caches denials locally.
//
// # HTTP
//
// [Limiter.Middleware] limits incoming requests by [ClientIP], [HeaderIP] or your own key, and
// [MiddlewareOptions.DryRun] tries a limit without enforcing it. [Limiter.Wait] throttles
// outgoing calls.
//
// # Failures
//
// An outage is an error, [ErrUnavailable] or [ErrNoReply], unless [Options.OnFailure] says to
// fail open, fail closed or count locally. A circuit breaker keeps callers from waiting for a
// dead server.
//
// The guide has a recipe for each common task:
// https://github.com/redispatterns/redispatterns/blob/main/docs/rate-limits.md
package ratelimit
