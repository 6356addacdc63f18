package session

import (
	"context"
	"errors"
	"iter"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/format/sessionfmt"
	"github.com/redispatterns/redispatterns/internal/keyscan"
	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/topology"
)

// All yields each session of the Store once, in no particular order. It is meant for
// administration, includes guests, and needs no UserField. As with ByID, no idle timeout is
// extended and the sessions have no Token. The loop may save or end them. After yielding an
// error, All stops.
//
// Sessions that begin or end during the loop may be missing. Sessions whose data no longer
// fits T are skipped.
//
// All scans every key in Redis and keeps each ID in memory, so do not call it for each request;
// see [Store.List]. It needs permission to run SCAN, and uses INFO to detect a failover. With a
// Cluster or Ring, the client must have the method ForEachMaster or ForEachShard.
func (s *Store[T]) All(ctx context.Context) iter.Seq2[*Session[T], error] {
	return func(yield func(*Session[T], error) bool) {
		for ids, err := range s.db.allIDs(ctx) {
			if err != nil {
				yield(nil, wrap("all", "", err))
				return
			}
			sent := time.Now()
			found, err := s.db.readAll(ctx, ids, skipOtherTypes)
			if err != nil {
				yield(nil, wrap("all", "", err))
				return
			}
			for _, r := range found {
				sess, err := s.decode(r, sent)
				if err != nil {
					continue // its data no longer fits T
				}
				if !yield(sess, nil) {
					return
				}
			}
		}
	}
}

const (
	idsPerRead   = 100 // so that one reply stays small, and the copies that the loop gets are recent
	maxFailovers = 3   // how often a scan starts over
)

// allIDs scans for the keys of sessions. It yields each ID once, in non-empty batches.
func (d *db) allIDs(ctx context.Context) iter.Seq2[[]string, error] {
	return func(yield func([]string, error) bool) {
		seen := map[[sessionfmt.IDLen]byte]struct{}{}
		passes, err := d.passes(ctx)
		if err != nil {
			yield(nil, err)
			return
		}
		pattern := keyscan.Escape(d.prefix) + sessionfmt.IDPattern
		for failovers := 0; passes > 0; passes-- {
			for keys, err := range keyscan.Pages(ctx, d.appClient, d.timeout, pattern) {
				if errors.Is(err, keyscan.ErrFailover) && failovers < maxFailovers {
					failovers++
					passes++ // the interrupted pass does not count
					break
				}
				if err != nil {
					yield(nil, err)
					return
				}
				for ids := range slices.Chunk(d.unseenIDs(keys, seen), idsPerRead) {
					if !yield(ids, nil) {
						return
					}
				}
			}
		}
	}
}

// unseenIDs returns the IDs in keys that are not in seen, and adds them to it.
func (d *db) unseenIDs(keys []string, seen map[[sessionfmt.IDLen]byte]struct{}) (ids []string) {
	for _, key := range keys {
		id, ok := sessionfmt.IDOf(key, d.prefix)
		if !ok {
			continue
		}
		compact := [sessionfmt.IDLen]byte([]byte(id))
		if _, known := seen[compact]; !known {
			seen[compact] = struct{}{}
			ids = append(ids, id)
		}
	}
	return ids
}

// passes returns how many scans it takes to see every key. In a Cluster, a key can move to a primary
// that has been scanned already, and the second pass finds it there.
func (d *db) passes(ctx context.Context) (int, error) {
	switch {
	case topology.IsCluster(d.appClient):
		return 2, nil
	case topology.IsSingle(d.appClient), topology.IsRing(d.appClient):
		return 1, nil
	}
	// A wrapper or an AutoPipeliner may hide a Cluster, of which a scan would see only one primary. Every
	// cluster client has permission for CLUSTER SLOTS, so a server that refuses it is not part of a Cluster.
	// HELLO would tell too, but it must name the protocol version, which such a client hides as well.
	slots, err := rediscall.Do(ctx, d.Client, "", redis.NewClusterSlotsCmd, "cluster", "slots")
	switch {
	case err != nil && !rediscall.IsServerError(err):
		return 0, err
	case countPrimaries(slots) > 1:
		return 0, errors.New("the client hides the masters of its Cluster: create the Store with the *redis.ClusterClient")
	}
	return 1, nil
}

func countPrimaries(slots []redis.ClusterSlot) int {
	primaries := map[string]bool{}
	for _, s := range slots {
		if len(s.Nodes) > 0 {
			primaries[s.Nodes[0].ID+" "+s.Nodes[0].Addr] = true
		}
	}
	return len(primaries)
}
