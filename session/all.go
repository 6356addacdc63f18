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

// All yields each session of the Store once, in no particular order, for administration. It
// includes guests and needs no UserField. Like ByID it extends no idle timeout, and the
// sessions have no Token. The loop may save or end them. An error is the last thing it yields.
//
// Sessions that begin or end during the loop may be missing, and those whose data no longer
// fits T are left out.
//
// All scans every key of Redis and remembers each ID, so do not call it for each request: see
// [Store.List]. It needs the right to run SCAN, and uses INFO to notice a failover. With a
// Cluster or Ring, the client must have the method ForEachMaster or ForEachShard.
func (s *Store[T]) All(ctx context.Context) iter.Seq2[*Session[T], error] {
	return func(yield func(*Session[T], error) bool) {
		for ids, err := range s.db.allIDs(ctx) {
			sent := time.Now()
			var found []record
			if err == nil {
				found, err = s.db.readAll(ctx, ids, skipOtherTypes)
			}
			if err != nil {
				yield(nil, wrap("all", "", err))
				return
			}
			for _, r := range found {
				if sess, err := s.session(r, sent); err == nil && !yield(sess, nil) {
					return
				}
			}
		}
	}
}

const (
	idsPerRead   = 100 // so that one reply stays small, and the copies that the loop gets are recent
	maxFailovers = 3
)

// allIDs yields the IDs in the names of keys, each once, in groups that are not empty.
func (d *db) allIDs(ctx context.Context) iter.Seq2[[]string, error] {
	return func(yield func([]string, error) bool) {
		seen := map[[sessionfmt.IDLen]byte]struct{}{}
		passes, err := d.passes(ctx)
		for failovers := 0; err == nil && passes > 0; {
			var keys []string
			for keys, err = range keyscan.Pages(ctx, d.given, d.timeout, keyscan.Escape(d.prefix)+sessionfmt.IDPattern) {
				for ids := range slices.Chunk(d.unseenIDs(keys, seen), idsPerRead) {
					if !yield(ids, nil) {
						return
					}
				}
			}
			if errors.Is(err, keyscan.ErrFailover) && failovers < maxFailovers {
				failovers, err = failovers+1, nil
			} else {
				passes--
			}
		}
		if err != nil {
			yield(nil, err)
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

// passes returns how many scans it takes to see every key. In a Cluster, a key can move to a master
// that has been scanned already, and the second pass finds it there.
func (d *db) passes(ctx context.Context) (int, error) {
	switch {
	case topology.IsCluster(d.given):
		return 2, nil
	case topology.IsSingle(d.given), topology.IsRing(d.given):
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
