package redispatterns

import (
	"fmt"

	"github.com/redispatterns/redispatterns/internal/batch"
)

// Batch turns on automatic pipelining for this module's calls on client. Concurrent calls to one server
// then share a round trip, which saves CPU time in the process and in Redis. No call waits for a timer or
// for an earlier round trip. A call that has no concurrent ones is sent as before, and so are the
// application's own commands.
//
// Each call keeps its own deadline and its own error. Hooks see each command with its caller's context,
// whether they are added before or after Batch. If a connection breaks, all calls that shared it lose
// their replies, as a single call would without Batch. With the experimental client-side cache of
// go-redis, a call that was never sent may also fail with ErrNoReply.
//
// The client must come from [Connect], or be or embed a *redis.Client, *redis.ClusterClient or
// *redis.Ring. Batch returns an error for any other client. It sends nothing to Redis and may be called
// while the client is in use. A second call has no effect. A copy of the client made by WithTimeout
// needs its own call of Batch.
func Batch(client Client) error {
	if err := batch.Enable(client); err != nil {
		return fmt.Errorf("redispatterns: batch: %w", err)
	}
	return nil
}
