package bench

import (
	"context"
	"sync/atomic"
	"time"
)

// stallTime is far longer than a chunk of operations takes, unless a contender stalls.
const stallTime = 10 * time.Second

// A watchdog gives each operation a fresh cancellable context, as net/http does for each request. It
// ends stalled operations by canceling them: a deadline would spare some contenders their own timer.
type watchdog struct {
	cancels []atomic.Value // the context.CancelFunc of each worker's last operation
	stopped chan struct{}
}

func watch(workers int) *watchdog {
	d := &watchdog{cancels: make([]atomic.Value, workers), stopped: make(chan struct{})}
	go func() {
		for {
			select {
			case <-d.stopped:
				return
			case <-time.After(stallTime):
			}
			for i := range d.cancels {
				if cancel, ok := d.cancels[i].Load().(context.CancelFunc); ok {
					cancel()
				}
			}
		}
	}()
	return d
}

func (d *watchdog) stop() { close(d.stopped) }

// do runs operation i of a worker.
func (d *watchdog) do(w work, worker, i int) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	d.cancels[worker].Store(cancel)
	return w.op(ctx, worker, i)
}
