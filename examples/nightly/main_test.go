package main

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/memredis"
)

// In a synctest bubble time passes as soon as all goroutines wait, so a night takes a moment.
func TestOneReplicaWritesTheReport(t *testing.T) {
	for name, test := range map[string]struct {
		outage   time.Duration // It begins before 03:00.
		failures int32
	}{
		"all is well":         {},
		"Redis is down":       {outage: 2 * time.Hour},
		"every replica fails": {failures: 4},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				for time.Now().Hour() != 2 {
					time.Sleep(time.Hour)
				}
				rdb := memredis.New()
				defer rdb.Close()
				rdb.SetDown(true)
				ctx, cancel := context.WithCancel(t.Context())
				var replicas sync.WaitGroup
				var attempts, reports atomic.Int32
				for range 3 {
					locks, err := lock.New(rdb, nil)
					require.NoError(t, err)
					defer locks.Close()
					replicas.Go(func() {
						runNightly(ctx, locks.Once("report", 48*time.Hour), func(context.Context) error {
							time.Sleep(10 * time.Second)
							if attempts.Add(1) <= test.failures {
								return errors.New("the database is unavailable")
							}
							reports.Add(1)
							return nil
						})
					})
				}
				time.Sleep(test.outage)
				rdb.SetDown(false)
				time.Sleep(12 * time.Hour)
				require.EqualValues(t, 1, reports.Load())
				time.Sleep(24 * time.Hour)
				require.EqualValues(t, 2, reports.Load())
				cancel()
				replicas.Wait()
			})
		})
	}
}
