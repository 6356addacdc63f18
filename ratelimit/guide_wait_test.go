package ratelimit_test

import (
	"context"
	"errors"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"sync"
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

// A roundTripFunc stands for the partner's server.
type roundTripFunc func(*http.Request) (*http.Response, error)

func (f roundTripFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// The test is not parallel, because it replaces http.DefaultTransport.
func TestGuideThrottledClientWaits(t *testing.T) {
	defer func(original http.RoundTripper) { http.DefaultTransport = original }(http.DefaultTransport)
	synctest.Test(t, func(t *testing.T) {
		rdb := memredis.New()
		defer rdb.Close()
		began := time.Now()
		arrivals := make(chan time.Duration, 100)
		http.DefaultTransport = roundTripFunc(func(*http.Request) (*http.Response, error) {
			arrivals <- time.Since(began)
			return &http.Response{StatusCode: http.StatusOK, Body: http.NoBody}, nil
		})

		evenly := ratelimit.Limit{Events: 5, Per: time.Second, Burst: 1}
		limiter, err := ratelimit.NewTokenBucket(rdb, "partner", evenly, &ratelimit.Options{MaxWait: 10 * time.Second})
		if err != nil {
			log.Fatal(err)
		}
		client := &http.Client{Transport: throttled{limiter}}

		for i := range 12 {
			require.NoError(t, second(client.Get("http://partner.invalid/")))
			require.Equal(t, time.Duration(i)*200*time.Millisecond, <-arrivals)
		}

		var calls sync.WaitGroup
		for range 60 {
			calls.Go(func() {
				if _, err := client.Get("http://partner.invalid/"); err != nil && !errors.Is(err, ratelimit.ErrLimited) {
					t.Error(err)
				}
			})
			synctest.Wait()
		}
		calls.Wait()
		require.Len(t, arrivals, 50, "the other calls would wait for longer than MaxWait")
	})
}
