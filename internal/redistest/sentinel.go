package redistest

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// sentinelMaster is the name of the master.
const sentinelMaster = "mymaster"

// Sentinel is a master with replicas and three sentinels, which this process has started.
type Sentinel struct {
	Master    *Process // at the start; a failover does not change it
	Replicas  []*Process
	Sentinels []*Process
	Addrs     []string // of the sentinels
}

// Sentinels starts a master, its replicas and three sentinels, which this test may disturb. They
// replace a dead master within about five seconds, but tolerate a pause of three.
func Sentinels(t testing.TB, replicas int) *Sentinel {
	t.Helper()
	needBinary(t)
	var err error
	for range 3 { // another process may take a free port first
		s := &Sentinel{}
		if err = s.start(replicas); err == nil {
			t.Cleanup(s.Stop)
			return s
		}
		s.Stop()
	}
	t.Fatalf("start sentinels: %v", err)
	return nil
}

// OneSentinel starts a sentinel that knows master as "mymaster". Alone it has no quorum, so it fails
// over only if it is told to.
func OneSentinel(t testing.TB, master *Process) *Process {
	t.Helper()
	host, port, err := net.SplitHostPort(master.Addr)
	if err != nil {
		t.Fatal(err)
	}
	for range 3 { // another process may take a free port first
		var p *Process
		if p, err = startSentinel(host, port); err == nil {
			t.Cleanup(p.Stop)
			return p
		}
	}
	t.Fatalf("start a sentinel: %v", err)
	return nil
}

// Client returns a client of the current master, which is closed when the test ends.
func (s *Sentinel) Client(t testing.TB, set ...func(*redis.FailoverOptions)) *redis.Client {
	t.Helper()
	o := &redis.FailoverOptions{MasterName: sentinelMaster, SentinelAddrs: s.Addrs, ContextTimeoutEnabled: true, DialerRetries: 1}
	for _, f := range set {
		f(o)
	}
	c := redis.NewFailoverClient(o)
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// MasterAddr returns the address of the current master.
func (s *Sentinel) MasterAddr(ctx context.Context) (string, error) {
	var errs []error
	for _, p := range s.Sentinels {
		c := redis.NewSentinelClient(&redis.Options{Addr: p.Addr})
		addr, err := c.GetMasterAddrByName(ctx, sentinelMaster).Result()
		_ = c.Close()
		if err == nil && len(addr) == 2 {
			return net.JoinHostPort(addr[0], addr[1]), nil
		}
		errs = append(errs, err)
	}
	return "", errors.Join(errs...)
}

// Failover makes the sentinels promote a replica while the master is alive, and waits until they
// have.
func (s *Sentinel) Failover(ctx context.Context) error {
	old, err := s.MasterAddr(ctx)
	if err != nil {
		return err
	}
	c := redis.NewSentinelClient(&redis.Options{Addr: s.Addrs[0]})
	defer c.Close()
	if err := within(ctx, func() error { return c.Failover(ctx, sentinelMaster).Err() }); err != nil {
		return err
	}
	return within(ctx, func() error {
		now, err := s.MasterAddr(ctx)
		if err == nil && now == old {
			err = errors.New("the master is still " + old)
		}
		return err
	})
}

func (s *Sentinel) start(replicas int) error {
	ctx := context.Background()
	var err error
	if s.Master, err = StartRedis("--repl-diskless-sync-delay", "0", "--repl-ping-replica-period", "1"); err != nil {
		return err
	}
	host, port, err := net.SplitHostPort(s.Master.Addr)
	if err != nil {
		return err
	}
	for range replicas {
		p, err := StartRedis("--replicaof", host+" "+port, "--repl-diskless-sync-delay", "0", "--repl-ping-replica-period", "1")
		if err != nil {
			return err
		}
		s.Replicas = append(s.Replicas, p)
	}
	master := redis.NewClient(&redis.Options{Addr: s.Master.Addr})
	defer master.Close()
	err = within(ctx, func() error {
		info, err := master.Info(ctx, "replication").Result()
		if err == nil && strings.Count(info, "state=online") != replicas {
			err = errors.New("not all replicas are online")
		}
		return err
	})
	if err != nil {
		return err
	}
	for range 3 {
		p, err := startSentinel(host, port)
		if err != nil {
			return err
		}
		s.Sentinels, s.Addrs = append(s.Sentinels, p), append(s.Addrs, p.Addr)
	}
	for _, p := range s.Sentinels {
		c := redis.NewSentinelClient(&redis.Options{Addr: p.Addr})
		err := within(ctx, func() error {
			m, err := c.Master(ctx, sentinelMaster).Result()
			if err == nil && (m["num-slaves"] != fmt.Sprint(replicas) || m["num-other-sentinels"] != "2" || m["flags"] != "master") {
				err = fmt.Errorf("not all known yet: %s replicas, %s sentinels, %s", m["num-slaves"], m["num-other-sentinels"], m["flags"])
			}
			return err
		})
		_ = c.Close()
		if err != nil {
			return err
		}
	}
	return nil
}

// startSentinel starts a sentinel with short periods. By default it checks its master every ten
// seconds.
func startSentinel(host, port string) (*Process, error) {
	ports, err := freePorts(1)
	if err != nil {
		return nil, err
	}
	dir, err := os.MkdirTemp("", "redistest")
	if err != nil {
		return nil, err
	}
	config := filepath.Join(dir, "sentinel.conf")
	text := fmt.Sprintf("port %d\nbind 127.0.0.1\ndir %s\nlogfile %s\n", ports[0], dir, filepath.Join(dir, "log")) +
		fmt.Sprintf("sentinel monitor %s %s %s 2\n", sentinelMaster, host, port) +
		fmt.Sprintf("sentinel down-after-milliseconds %s 3000\n", sentinelMaster) +
		fmt.Sprintf("sentinel failover-timeout %s 2000\nsentinel parallel-syncs %s 2\n", sentinelMaster, sentinelMaster)
	if err := os.WriteFile(config, []byte(text), 0o600); err != nil {
		return nil, err
	}
	p, err := launch(dir, fmt.Sprintf("127.0.0.1:%d", ports[0]), redis.Options{Addr: fmt.Sprintf("127.0.0.1:%d", ports[0])},
		config, "--sentinel")
	if err != nil {
		return nil, err
	}
	c := redis.NewClient(&redis.Options{Addr: p.Addr})
	defer c.Close()
	// A sentinel demotes a replica that calls itself a master four publish periods after the
	// promotion, unless it has learned of the failover. The leader may need a second to notice, so
	// this period is longer than the others.
	err = c.Do(context.Background(), "sentinel", "debug", "info-period", 200, "ping-period", 100, "ask-period", 100,
		"publish-period", 500, "min-link-reconnect-period", 100, "election-timeout", 1000, "slave-reconf-timeout", 1000).Err()
	if err != nil {
		p.Stop()
		return nil, err
	}
	return p, nil
}

// Stop ends all servers.
func (s *Sentinel) Stop() {
	for _, p := range append(append(s.Sentinels, s.Replicas...), s.Master) {
		if p != nil {
			p.Stop()
		}
	}
}

// within repeats fn until it returns nil, or until Patience is over.
func within(ctx context.Context, fn func() error) error {
	ctx, cancel := context.WithTimeout(ctx, Patience)
	defer cancel()
	for {
		err := fn()
		if err == nil {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("not within %v: %w", Patience, err)
		case <-time.After(20 * time.Millisecond):
		}
	}
}
