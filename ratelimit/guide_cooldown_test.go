package ratelimit_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/memredis"
	"github.com/redispatterns/redispatterns/ratelimit"
)

func TestGuideSMSCooldown(t *testing.T) {
	for _, test := range []struct {
		name  string
		start time.Duration // after midnight
		sent  int
	}{
		{"as a minute begins", time.Hour, 5},
		{"as a minute ends", time.Hour + 59*time.Second, 5},
		{"as a day ends", 24*time.Hour - time.Second, 1 + 5},
	} {
		synctest.Test(t, func(t *testing.T) {
			rdb := memredis.New()
			defer rdb.Close()

			sms, err := ratelimit.NewRules(rdb, "sms", []ratelimit.Rule{
				{Name: "cooldown", Limit: ratelimit.PerMinute(1), Algorithm: ratelimit.TokenBucket},
				{Name: "day", Limit: ratelimit.Daily(5, time.UTC)},
			}, nil)
			require.NoError(t, err)

			time.Sleep(test.start) // virtual time begins at midnight
			var sent []time.Time
			for range 7 * 60 {
				if take(t, sms, "+15555550100", 1).Allowed {
					sent = append(sent, time.Now())
				}
				time.Sleep(time.Second)
			}
			require.Len(t, sent, test.sent, test.name)
			for i := 1; i < len(sent); i++ {
				require.Equal(t, time.Minute, sent[i].Sub(sent[i-1]), test.name)
			}

			time.Sleep(take(t, sms, "+15555550100", 1).RetryAfter)
			require.Zero(t, time.Since(time.Now().Truncate(24*time.Hour)), "the next message fits at midnight")
			require.True(t, take(t, sms, "+15555550100", 1).Allowed, test.name)
		})
	}
}
