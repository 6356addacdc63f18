package memredis

import (
	"container/heap"
	"time"
)

// deadlines is a priority queue of keys, ordered by the time at which they expire. It has one entry
// per key, however often the key is renewed. The zero value is empty.
type deadlines struct {
	byKey  map[string]*deadline
	byTime deadlineHeap
}

type deadline struct {
	key   string
	at    time.Time
	index int // position in byTime
}

func (d *deadlines) set(key string, at time.Time) {
	if entry, ok := d.byKey[key]; ok {
		entry.at = at
		heap.Fix(&d.byTime, entry.index)
		return
	}
	if d.byKey == nil {
		d.byKey = make(map[string]*deadline)
	}
	entry := &deadline{key: key, at: at}
	d.byKey[key] = entry
	heap.Push(&d.byTime, entry)
}

func (d *deadlines) remove(key string) {
	if entry, ok := d.byKey[key]; ok {
		delete(d.byKey, key)
		heap.Remove(&d.byTime, entry.index)
	}
}

// earliest returns the first deadline, if there is one.
func (d *deadlines) earliest() (time.Time, bool) {
	if len(d.byTime) == 0 {
		return time.Time{}, false
	}
	return d.byTime[0].at, true
}

// popDue removes and returns a key whose deadline is not after now, if there is one.
func (d *deadlines) popDue(now time.Time) (string, bool) {
	if at, ok := d.earliest(); !ok || at.After(now) {
		return "", false
	}
	key := d.byTime[0].key
	d.remove(key)
	return key, true
}

// deadlineHeap implements [heap.Interface].
type deadlineHeap []*deadline

func (h deadlineHeap) Len() int           { return len(h) }
func (h deadlineHeap) Less(i, j int) bool { return h[i].at.Before(h[j].at) }

func (h deadlineHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

func (h *deadlineHeap) Push(x any) {
	entry := x.(*deadline)
	entry.index = len(*h)
	*h = append(*h, entry)
}

func (h *deadlineHeap) Pop() any {
	last := len(*h) - 1
	entry := (*h)[last]
	(*h)[last] = nil
	*h = (*h)[:last]
	return entry
}
