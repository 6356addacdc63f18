package ranking

import (
	"context"
	"fmt"
	"iter"
	"reflect"
	"slices"
	"sync"
	"time"
)

// Watch yields the n best entries, and again whenever they change, until ctx is done. It polls Redis
// at the given interval. Watchers of the same n entries in a process share one poll, so even the
// first entries can be as old as the interval.
//
// An error does not end the iteration: break out of the loop, or wait for the next poll. After an error, the entries
// are yielded again even if they are the same.
func (b *Leaderboard) Watch(ctx context.Context, n int, every time.Duration) iter.Seq2[[]Entry, error] {
	return func(yield func([]Entry, error) bool) {
		if n < 1 || every < time.Millisecond {
			yield(nil, b.wrap("watch", fmt.Errorf("n is %d and every is %v, must be at least 1 and 1ms", n, every)))
			return
		}
		w := b.joinWatchers(n)
		defer w.leave()
		var shown []Entry
		for {
			last := w.latest(ctx, b, n, every)
			if ctx.Err() != nil {
				return
			}
			if last.err != nil {
				shown = nil
				if !yield(nil, last.err) {
					return
				}
			} else if shown == nil || !slices.Equal(last.top, shown) {
				shown = last.top // not nil, even if the board is empty
				if !yield(slices.Clone(shown), nil) {
					return
				}
			}
			select {
			case <-time.After(time.Until(last.at.Add(every))):
			case <-ctx.Done():
				return
			}
		}
	}
}

// watchers are the calls of Watch for the same entries. One of them polls for all.
type watchers struct {
	key     watchKey
	count   int           // number of calls; guarded by watched
	polling chan struct{} // semaphore, held during a poll
	last    poll          // latest poll; guarded by polling
}

type poll struct {
	top []Entry
	err error
	at  time.Time // when the reply came
}

// watched has all watchers in this process.
var watched = struct {
	sync.Mutex
	all map[watchKey]*watchers
}{all: map[watchKey]*watchers{}}

// watchKey is equal for calls that want the same entries.
type watchKey struct {
	n       int
	client  any
	id      string
	order   Order
	ties    Ties
	timeout time.Duration
}

func (b *Leaderboard) watchKey(n int) watchKey {
	client := any(b.client.Redis)
	if !reflect.ValueOf(client).Comparable() { // it cannot be in the key of a map
		client = b
	}
	return watchKey{n, client, b.id, b.options.Order, b.options.Ties, b.options.Timeout}
}

func (b *Leaderboard) joinWatchers(n int) *watchers {
	watched.Lock()
	defer watched.Unlock()
	key := b.watchKey(n)
	w := watched.all[key]
	if w == nil {
		w = &watchers{key: key, polling: make(chan struct{}, 1)}
		watched.all[key] = w
	}
	w.count++
	return w
}

func (w *watchers) leave() {
	watched.Lock()
	defer watched.Unlock()
	w.count--
	if w.count == 0 {
		delete(watched.all, w.key)
	}
}

// latest returns the last poll if it is recent, and otherwise polls.
func (w *watchers) latest(ctx context.Context, b *Leaderboard, n int, every time.Duration) poll {
	select {
	case w.polling <- struct{}{}:
		defer func() { <-w.polling }()
	case <-ctx.Done():
		return poll{}
	}
	if time.Since(w.last.at) < every {
		return w.last
	}
	top, err := b.Top(ctx, n)
	if ctx.Err() != nil {
		return poll{} // one watcher's cancellation must not become the result for the others
	}
	w.last = poll{top, err, time.Now()}
	return w.last
}
