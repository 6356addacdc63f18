package ratelimit_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/ratelimit"
)

// sendMails is the section "Send as many as the limit allows". It returns the mails that are left.
func sendMails(ctx context.Context, limiter *ratelimit.Limiter, mails []string, send func([]string)) ([]string, error) {
	n, result, err := limiter.AllowAtMost(ctx, "acme", len(mails)) // mails must not be empty
	if err != nil {
		return mails, err
	}
	if n == 0 {
		return mails, fmt.Errorf("try again in %v", result.RetryAfter)
	}
	send(mails[:n])
	return mails[n:], nil // these are left for later
}

func TestGuideSendAsManyAsTheLimitAllows(t *testing.T) {
	withGuideLimiter(t, 100, func(t *testing.T, limiter *ratelimit.Limiter) {
		var batches []int
		send := func(mails []string) { batches = append(batches, len(mails)) }
		left, err := sendMails(ctx, limiter, make([]string, 60), send)
		require.NoError(t, err)
		require.Empty(t, left)

		left, err = sendMails(ctx, limiter, make([]string, 60), send)
		require.NoError(t, err)
		left, err = sendMails(ctx, limiter, left, send)
		require.EqualError(t, err, "try again in 1m0s")

		time.Sleep(time.Minute)
		left, err = sendMails(ctx, limiter, left, send)
		require.NoError(t, err)
		require.Empty(t, left)
		require.Equal(t, []int{60, 40, 20}, batches)
	})
}
