package redistest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// Shard is the master and the replica of a slot.
type Shard struct {
	Slot    int
	Master  *Process
	Replica *Process // nil if there is none
}

// ShardOf returns the shard of a key. It waits until all nodes agree.
func (c *Cluster) ShardOf(ctx context.Context, key string) (Shard, error) {
	var found Shard
	return found, within(ctx, func() error {
		views := map[Shard]bool{}
		for _, node := range c.Nodes {
			if !node.running() {
				continue
			}
			if err := node.admin(func(client *redis.Client) (err error) {
				found, err = c.view(ctx, client, key)
				return err
			}); err != nil {
				return err
			}
			views[found] = true
		}
		if len(views) != 1 {
			return fmt.Errorf("%d views of the slot of %q", len(views), key)
		}
		return nil
	})
}

// A view is the state of the cluster according to one node.
func (c *Cluster) view(ctx context.Context, client *redis.Client, key string) (Shard, error) {
	slot, err := client.ClusterKeySlot(ctx, key).Result()
	if err != nil {
		return Shard{}, err
	}
	shards, err := client.ClusterShards(ctx).Result()
	if err != nil {
		return Shard{}, err
	}
	found := Shard{Slot: int(slot)}
	for _, s := range shards {
		if !slices.ContainsFunc(s.Slots, func(r redis.SlotRange) bool { return r.Start <= slot && slot <= r.End }) {
			continue
		}
		for _, n := range s.Nodes {
			if n.Health != "online" {
				continue
			}
			p := c.node(n.Port)
			if n.Role == "master" {
				found.Master = p
			} else {
				found.Replica = p
			}
		}
	}
	if found.Master == nil {
		return found, fmt.Errorf("slot %d has no master", slot)
	}
	return found, nil
}

func (c *Cluster) node(port int64) *Process {
	for _, p := range c.Nodes {
		if strings.HasSuffix(p.Addr, fmt.Sprint(":", port)) {
			return p
		}
	}
	return nil
}

// Failover promotes the replica of a key's slot while its master is alive (CLUSTER FAILOVER). It
// returns when all nodes know.
func (c *Cluster) Failover(ctx context.Context, key string) error {
	before, err := c.ShardOf(ctx, key)
	if err != nil {
		return err
	}
	if err := before.Replica.admin(func(r *redis.Client) error {
		return within(ctx, func() error { return r.ClusterFailover(ctx).Err() })
	}); err != nil {
		return err
	}
	return c.Promoted(ctx, key, before.Master)
}

// Promoted waits until a key's slot has a master other than old, which accepts writes and is known
// to all nodes.
func (c *Cluster) Promoted(ctx context.Context, key string, old *Process) error {
	return within(ctx, func() error {
		now, err := c.ShardOf(ctx, key)
		switch {
		case err != nil:
			return err
		case now.Master == old:
			return errors.New("the master is still " + old.Addr)
		}
		return now.Master.admin(func(m *redis.Client) error {
			info, err := m.ClusterInfo(ctx).Result()
			if err == nil && !strings.Contains(info, "cluster_state:ok") {
				err = errors.New("the cluster is not ok")
			}
			return err
		})
	})
}

// Migration is the move of a slot from one master to another.
type Migration struct {
	cluster  *Cluster
	slot     int
	from, to *Process
	toID     string
}

// Migrate begins to move the slot of a key to another master. Its keys stay until MoveKeys.
func (c *Cluster) Migrate(ctx context.Context, key string) (*Migration, error) {
	shard, err := c.ShardOf(ctx, key)
	if err != nil {
		return nil, err
	}
	m := &Migration{cluster: c, slot: shard.Slot, from: shard.Master}
	for _, p := range c.Nodes[:3] {
		if p != m.from {
			m.to = p
		}
	}
	fromID, err := m.from.id(ctx)
	if err != nil {
		return nil, err
	}
	if m.toID, err = m.to.id(ctx); err != nil {
		return nil, err
	}
	if err := m.to.setSlot(ctx, m.slot, "importing", fromID); err != nil {
		return nil, err
	}
	return m, m.from.setSlot(ctx, m.slot, "migrating", m.toID)
}

// MoveKeys moves the keys of the slot, one by one, and returns their number.
func (m *Migration) MoveKeys(ctx context.Context) (int, error) {
	moved := 0
	_, port, err := net.SplitHostPort(m.to.Addr)
	if err != nil {
		return 0, err
	}
	return moved, m.from.admin(func(c *redis.Client) error {
		for {
			keys, err := c.ClusterGetKeysInSlot(ctx, m.slot, 1).Result()
			if err != nil || len(keys) == 0 {
				return err
			}
			if err := c.Migrate(ctx, "127.0.0.1", port, keys[0], 0, 5*time.Second).Err(); err != nil {
				return err
			}
			moved++
		}
	})
}

// Finish gives the slot to its new master, and returns when all nodes know. Call MoveKeys first.
func (m *Migration) Finish(ctx context.Context) error {
	for _, p := range []*Process{m.to, m.from} { // in this order, the slot always has a master
		if err := p.setSlot(ctx, m.slot, "node", m.toID); err != nil {
			return err
		}
	}
	return within(ctx, func() error {
		for _, p := range m.cluster.Nodes {
			if err := p.admin(func(c *redis.Client) error {
				shards, err := c.ClusterShards(ctx).Result()
				if err != nil {
					return err
				}
				for _, s := range shards {
					if slices.ContainsFunc(s.Nodes, func(n redis.Node) bool { return m.cluster.node(n.Port) == m.to }) &&
						slices.ContainsFunc(s.Slots, func(r redis.SlotRange) bool { return int(r.Start) <= m.slot && m.slot <= int(r.End) }) {
						return nil
					}
				}
				return errors.New(p.Addr + " does not know yet")
			}); err != nil {
				return err
			}
		}
		return nil
	})
}

// A Placement says where the keys of a migrating slot are.
type Placement string

// A migration begins with all keys on the old master, and ends with all on the new one.
const (
	KeysOnOldMaster Placement = "keys on the old master"
	KeysOnNewMaster Placement = "keys on the new master"
)

// Placements lists each Placement.
var Placements = []Placement{KeysOnOldMaster, KeysOnNewMaster}

// HoldMigration begins to move the slot of a key, and leaves the move unfinished until the test ends
// or calls finish. The cluster must be the test's own, with three masters.
//
// Redis replies TRYAGAIN to a command with several keys unless all of them exist on one master. Such
// a command can only succeed after finish, which may be called from any goroutine, and again.
func (c *Cluster) HoldMigration(t testing.TB, key string, keys Placement) (finish func()) {
	t.Helper()
	ctx := context.WithoutCancel(t.Context()) // t.Context ends before the clean-up
	m := Must[*Migration](t)(c.Migrate(ctx, key))
	finish = sync.OnceFunc(func() {
		_, err := m.MoveKeys(ctx)
		if err == nil {
			err = m.Finish(ctx)
		}
		if err != nil {
			t.Errorf("finish the migration of slot %d: %v", m.slot, err)
		}
	})
	t.Cleanup(finish)
	if keys == KeysOnNewMaster {
		Must[int](t)(m.MoveKeys(ctx))
	}
	return finish
}

func (p *Process) id(ctx context.Context) (id string, err error) {
	return id, p.admin(func(c *redis.Client) error {
		id, err = c.Do(ctx, "cluster", "myid").Text()
		return err
	})
}

func (p *Process) setSlot(ctx context.Context, slot int, state, node string) error {
	return p.admin(func(c *redis.Client) error { return c.Do(ctx, "cluster", "setslot", slot, state, node).Err() })
}

// CutOff stops replicas and closes their connections to the master. They do not receive later
// writes, even if they are promoted. Rejoin resumes them.
func CutOff(ctx context.Context, master *Process, replicas ...*Process) error {
	for _, r := range replicas {
		if err := r.Pause(); err != nil {
			return err
		}
	}
	return master.admin(func(c *redis.Client) error {
		// Earlier writes are in the replicas' buffers. Later ones are not, because the replicas
		// cannot reconnect.
		return within(ctx, func() error {
			if err := c.ClientKillByFilter(ctx, "TYPE", "replica").Err(); err != nil {
				return err
			}
			info, err := c.Info(ctx, "replication").Result()
			if err == nil && !strings.Contains(info, "connected_slaves:0") {
				err = errors.New("a replica is still connected")
			}
			return err
		})
	})
}

// Rejoin resumes replicas after CutOff.
func Rejoin(replicas ...*Process) error {
	var errs []error
	for _, r := range replicas {
		errs = append(errs, r.Resume())
	}
	return errors.Join(errs...)
}

// Replicated waits until this many replicas have received all writes to p so far.
func (p *Process) Replicated(ctx context.Context, replicas int) error {
	return p.admin(func(c *redis.Client) error {
		written, _, err := replication(ctx, c)
		if err != nil {
			return err
		}
		return within(ctx, func() error {
			_ = c.Do(ctx, "wait", replicas, 10).Err() // makes them report what they have
			_, confirmed, err := replication(ctx, c)
			n := 0
			for _, offset := range confirmed {
				if offset >= written {
					n++
				}
			}
			if err == nil && n < replicas {
				err = fmt.Errorf("%d of %d replicas have confirmed", n, replicas)
			}
			return err
		})
	})
}

var (
	masterOffset  = regexp.MustCompile(`master_repl_offset:(\d+)`)
	replicaOffset = regexp.MustCompile(`(?m)^slave\d+:.*state=online,offset=(\d+)`)
)

// replication returns up to where a master has written, and up to where each replica has confirmed it.
func replication(ctx context.Context, c *redis.Client) (written int, confirmed []int, err error) {
	info, err := c.Info(ctx, "replication").Result()
	if err != nil {
		return 0, nil, err
	}
	if m := masterOffset.FindStringSubmatch(info); m != nil {
		written, _ = strconv.Atoi(m[1])
	}
	for _, m := range replicaOffset.FindAllStringSubmatch(info, -1) {
		offset, _ := strconv.Atoi(m[1])
		confirmed = append(confirmed, offset)
	}
	return written, confirmed, nil
}

func (p *Process) running() bool {
	select {
	case <-p.done:
		return false
	default:
		return true
	}
}
