package ranking

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/logging"
	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/script"
)

const (
	// discardTime is how long a call may continue after its context is done, to delete temporary keys.
	discardTime = time.Second

	discardPause = 100 * time.Millisecond // between two attempts
)

// discardLog is shared by all boards, because programs often open one for each request.
var discardLog = new(logging.Throttle)

// leftovers are what a call has to delete before it returns.
type leftovers struct {
	beside    string // a key that selects the server
	keys      script.Keys
	nameInLog string // of a large merge, which also leaves the log of removals
}

// discard deletes leftovers. It outlasts an outage for as long as patience, but no longer than discardTime
// after ctx is done. If it fails, the keys expire.
func (s *store) discard(ctx context.Context, patience time.Duration, l leftovers) {
	limited, cancel := context.WithTimeout(context.WithoutCancel(ctx), patience)
	defer cancel()
	defer context.AfterFunc(ctx, func() {
		rediscall.Sleep(limited, discardTime)
		cancel()
	})()
	err := s.deleteLeftovers(limited, l)
	for err != nil && !rediscall.IsFinal(err) && !errors.Is(err, redis.ErrClosed) && rediscall.Sleep(limited, discardPause) {
		err = s.deleteLeftovers(limited, l)
	}
	if err != nil {
		discardLog.Log(ctx, slog.LevelWarn, "ranking: temporary keys may stay for an hour", "board", s.name, "err", err)
	}
}
