package redisstore

import (
	"hash/maphash"
	"sync/atomic"
	"time"
)

// recent remembers which counters of fixed windows were below their limit a moment ago. It may be
// wrong: that costs round trips, but no event.
//
// It is a set-associative cache, so that keys whose hashes collide do not displace each other.
type recent struct {
	seed   maphash.Seed
	groups [1 << 11]recentGroup
}

// A recentGroup has the hashes of keys, the newest first. An empty slot is 0.
type recentGroup [8]atomic.Uint32

func newRecent() *recent { return &recent{seed: maphash.MakeSeed()} }

// group tells the end of a window from the rest, because what was learned earlier does not hold there.
func (r *recent) group(key string, isLate bool) (group *recentGroup, hash uint32) {
	sum := maphash.String(r.seed, key)
	if isLate {
		sum = ^sum
	}
	return &r.groups[sum%uint64(len(r.groups))], uint32(sum>>32) | 1
}

func (g *recentGroup) has(hash uint32) bool {
	for i := range g {
		if g[i].Load() == hash {
			return true
		}
	}
	return false
}

func (r *recent) hasRoom(key string, isLate bool) bool {
	group, hash := r.group(key, isLate)
	return group.has(hash)
}

func (r *recent) set(key string, isLate, hasRoom bool) {
	group, hash := r.group(key, isLate)
	switch known := group.has(hash); {
	case hasRoom && !known:
		for i := 0; i < len(group) && hash != 0; i++ { // the oldest drops out
			hash = group[i].Swap(hash)
		}
	case !hasRoom && known:
		for i := range group { // concurrent calls may have added it twice
			group[i].CompareAndSwap(hash, 0)
		}
	}
}

// floods detects full counters that are asked so often that GET should deny instead of the script.
// Detection starts anew in each tick, so the script still restores a TTL and notices reservations.
type floods struct {
	seed  maphash.Seed
	slots [256]atomic.Uint64 // a hash of a key and a tick, and its denials in the lowest byte
}

const (
	floodTick    = 100 * time.Millisecond
	floodDenials = 100 // in one tick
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
