package ratelimit_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/memredis"
	"github.com/redispatterns/redispatterns/ratelimit"
)

func TestGuideThrottledRequestIsCanceled(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		rdb := memredis.New()
		defer rdb.Close()
		evenly := ratelimit.Limit{Events: 2, Per: time.Minute, Burst: 1}
		limiter := must(t)(ratelimit.NewTokenBucket(rdb, "partner", evenly, nil))
		take(t, limiter, "partner.invalid", 1)

		request, cancel := context.WithCancel(t.Context())
		defer cancel()
		time.AfterFunc(time.Second, cancel)
		body, upload := io.Pipe()
		r := httptest.NewRequestWithContext(request, http.MethodPost, "http://partner.invalid/", body)
		require.ErrorIs(t, second(throttled{limiter}.RoundTrip(r)), context.Canceled)
		require.ErrorIs(t, second(upload.Write([]byte("x"))), io.ErrClosedPipe, "a RoundTripper must close the body")

		time.Sleep(30 * time.Second)
		require.True(t, peek(t, limiter, "partner.invalid").Allowed, "the canceled request has not used the next slot")
	})
}
