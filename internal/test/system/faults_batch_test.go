package system_test

import (
	"os"
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/redispatterns/redispatterns/internal/batch"
)

// TestBatchKeepsGuarantees repeats TestGuarantees with every call sent as part of a batch. It
// includes the slow faults, whatever REDISPATTERNS_SLOW is.
func TestBatchKeepsGuarantees(t *testing.T) {
	if os.Getenv("REDISPATTERNS_BATCH") != "1" {
		t.Skip("set REDISPATTERNS_BATCH=1 to cause every fault a second time")
	}
	t.Parallel()
	for _, f := range faults {
		start := f.start
		f.start = func(t *testing.T) *world {
			w := start(t)
			connect := w.connect
			w.connect = func() client {
				c := connect()
				assert.NoError(t, batch.Force(c))
				return c
			}
			return w
		}
		t.Run(f.name, func(t *testing.T) {
			t.Parallel()
			f.run(t)
		})
	}
}
