package redisstore

import (
	"hash/maphash"
	"sync/atomic"
	"time"
)

// recent remembers the counters of fixed windows for which a plain INCRBY will probably do. A stale
// entry costs round trips, but never a wrong decision.
//
// It is a set-associative cache, so that keys whose hashes collide do not displace each other.
type recent struct{ seed maphash.Seed }

// recentGroups has the entries of all limiters, which their seeds keep apart. It is shared so that a program
// with many limiters, or one for each request, pays for it once. It takes 2 MB at most, and less while few
// keys are in use, because the system provides a page only when it is first written.
//
// A lookup matches the entry of another counter about once in 2^28. That is as harmless as a stale entry:
// fixedcounter.go sets the TTL of a counter that INCRBY has created, and takes back an event above the limit.
var recentGroups [1 << 16]recentGroup

// A recentGroup has the hashes of keys, the newest first. An empty slot is 0.
type recentGroup [8]atomic.Uint32

func newRecent() *recent { return &recent{seed: maphash.MakeSeed()} }

// group returns the group and the hash of a counter. Near the end of its window a counter has another
// hash, because INCRBY then needs an extended TTL, and an earlier entry does not prove that.
func (r *recent) group(c fixedCounter) (group *recentGroup, hash uint32) {
	sum := maphash.String(r.seed, c.key)
	if c.isNearEnd() {
		sum = ^sum
	}
	return &recentGroups[sum%uint64(len(recentGroups))], uint32(sum>>32) | 1
}

func (g *recentGroup) has(hash uint32) bool {
	for i := range g {
		if g[i].Load() == hash {
			return true
		}
	}
	return false
}

func (r *recent) has(c fixedCounter) bool {
	group, hash := r.group(c)
	return group.has(hash)
}

// add puts a counter first in its group. If the group is full, the oldest entry drops out.
func (r *recent) add(c fixedCounter) {
	group, hash := r.group(c)
	if group.has(hash) {
		return
	}
	for i := 0; i < len(group) && hash != 0; i++ {
		hash = group[i].Swap(hash)
	}
}

func (r *recent) remove(c fixedCounter) {
	group, hash := r.group(c)
	if !group.has(hash) {
		return
	}
	for i := range group { // Concurrent calls may have added it twice.
		group[i].CompareAndSwap(hash, 0)
	}
}

// floods detects full counters that deny so many requests that a plain GET should replace the script.
// Detection starts over in each tick, so the script still restores a TTL and notices reservations.
type floods struct {
	seed  maphash.Seed
	slots [256]atomic.Uint64 // a hash of a key and a tick, and its denials in the lowest byte
}

const (
	floodTick    = 100 * time.Millisecond
	floodDenials = 100 // denials per tick that make a flood
)

func (f *floods) slot(key string) (slot *atomic.Uint64, hash uint64) {
	sum, tick := maphash.String(f.seed, key), uint64(time.Now().UnixNano()/int64(floodTick))
	return &f.slots[sum%uint64(len(f.slots))], (sum>>8 + tick) << 8
}

func (f *floods) has(key string) bool {
	slot, hash := f.slot(key)
	return slot.Load() == hash+floodDenials
}

// denied counts a denial. A lost update only delays the detection.
func (f *floods) denied(key string) {
	slot, hash := f.slot(key)
	if denials := slot.Load() - hash; denials <= floodDenials {
		slot.Store(hash + min(denials+1, floodDenials))
	} else {
		slot.Store(hash + 1)
	}
}
