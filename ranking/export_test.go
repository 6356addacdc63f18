package ranking

import "github.com/redispatterns/redispatterns/internal/logging"

// ResetLog lets the next failure be logged, however recent the last one is. No other test may be running.
func ResetLog() { discardLog = new(logging.Throttle) }
