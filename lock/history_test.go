//go:build unix

package lock_test

import (
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
)

// addrEnv is set in the processes that TestHistory starts.
const addrEnv = "REDISPATTERNS_LOCK_ADDR"

func init() {
	if addr := os.Getenv(addrEnv); addr != "" {
		runChild = func() { useLocks(addr) }
	}
}

// A span is a time during which a process surely held a lock.
type span struct {
	Lock, ID    string
	Most        int // how many may hold the lock together
	Fence       int64
	First, Last time.Time
}

// useLocks acquires random locks until the process is killed. While it holds one, it prints spans.
func useLocks(addr string) {
	c := redis.NewClient(&redis.Options{Addr: addr, ReadTimeout: 200 * time.Millisecond})
	var lockers []*lock.Locker
	for _, prefix := range []string{"", "server2:", "server3:"} { // stand for independent servers
		l, err := lock.New(c, &lock.Options{TTL: 300 * time.Millisecond, Prefix: prefix})
		if err != nil {
			panic(err)
		}
		lockers = append(lockers, l)
	}
	l, out := lockers[0], json.NewEncoder(os.Stdout)
	for {
		names, most, acquire := []string{"a"}, 1, l.Mutex("a").Lock
		switch rand.N(6) {
		case 0:
			names, acquire = []string{"rw"}, l.RWMutex("rw").Lock
		case 1, 2:
			names, most, acquire = []string{"rw"}, 1000, l.RWMutex("rw").RLock
		case 3:
			names, most, acquire = []string{"semaphore"}, 2, l.Semaphore("semaphore", 2).Acquire
		case 4:
			names, acquire = []string{"a", "rw"}, lock.All(l.Mutex("rw"), l.Mutex("a"))
		case 5:
			names, acquire = []string{"majority"}, lock.Majority(lockers[0].Mutex("m"), lockers[1].Mutex("m"), lockers[2].Mutex("m"))
		}
		lease, err := acquire(ctx)
		if err != nil {
			continue
		}
		held := lease.Context(ctx)
		fence, _ := lease.Fence(ctx)
		for end := time.Now().Add(rand.N(20 * time.Millisecond)); time.Now().Before(end); time.Sleep(time.Millisecond) {
			now := time.Now()
			if held.Err() != nil { // asked after the time was read
				break
			}
			for _, name := range names {
				_ = out.Encode(span{name, lease.ID(), most, fence, now, now})
			}
		}
		_ = lease.Release(ctx)
	}
}

// A child is a process that runs useLocks.
type child struct {
	*exec.Cmd
	read  sync.WaitGroup
	mu    sync.Mutex
	spans map[string]span // by lock and ID
}

func startChild(t *testing.T, addr string) *child {
	t.Helper()
	p := &child{Cmd: exec.Command(os.Args[0], "-test.run=^$"), spans: map[string]span{}}
	p.Env = append(os.Environ(), addrEnv+"="+addr)
	out, err := p.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, p.Start())
	p.read.Go(func() {
		var s span
		for in := json.NewDecoder(out); in.Decode(&s) == nil; { // the last one can be incomplete
			p.mu.Lock()
			if earlier, ok := p.spans[s.Lock+s.ID]; ok {
				s.First = earlier.First
			}
			p.spans[s.Lock+s.ID] = s
			p.mu.Unlock()
		}
		_, _ = io.Copy(io.Discard, out)
	})
	t.Cleanup(p.end)
	return p
}

func (p *child) end() {
	_ = p.Process.Kill()
	p.read.Wait()
	_ = p.Wait()
}

func (p *child) acquired() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.spans)
}

// TestHistory lets several processes use locks of all kinds while they are killed, paused and cut off,
// and replies, scripts and subscriptions get lost. There must never be too many holders, and fences
// must grow.
func TestHistory(t *testing.T) {
	redistest.Slow(t)
	t.Parallel()
	s, _ := redistest.Own(t)
	p, c := s.Proxy(t), s.Client(t)
	p.MayMiss() // the next random fault may replace one that has not fired
	var all []*child
	running, d := make([]*child, 4), 2*time.Second
	if redistest.Long() > 3*time.Second {
		running, d = make([]*child, 8), time.Minute
	}
	start := func(i int) {
		running[i] = startChild(t, p.Addr())
		all = append(all, running[i])
	}
	for i := range running {
		start(i)
	}
	redistest.Eventually(t, func() bool {
		return slices.ContainsFunc(running, func(c *child) bool { return c.acquired() > 0 })
	}, "the first is at work")
	for began := time.Now(); time.Since(began) < d; s.Advance(t, rand.N(60*time.Millisecond)) {
		i := rand.N(len(running))
		switch rand.N(7) {
		case 0:
			require.NoError(t, running[i].Process.Kill())
			start(i)
		case 1:
			process := running[i].Process
			require.NoError(t, process.Signal(syscall.SIGSTOP))
			time.AfterFunc(rand.N(600*time.Millisecond), func() { _ = process.Signal(syscall.SIGCONT) })
		case 2:
			p.DropReplies(1+rand.N(3), "evalsha", "set")
		case 3:
			p.CloseAfter(1+rand.N(3), "evalsha", "set")
		case 4:
			p.Kill()
		case 5:
			c.ScriptFlush(ctx)
		case 6:
			c.ClientKillByFilter(ctx, "TYPE", "pubsub")
		}
	}
	byLock := map[string][]span{}
	for _, child := range all {
		child.end()
		for _, s := range child.spans {
			byLock[s.Lock] = append(byLock[s.Lock], s)
		}
	}
	var counts []string
	for name, spans := range byLock {
		counts = append(counts, fmt.Sprintf("%s %d times", name, len(spans)))
		checkSpans(t, spans)
	}
	t.Logf("%d processes acquired %s", len(all), strings.Join(counts, ", "))
	require.NotEmpty(t, byLock)
}

// checkSpans checks the holders of one lock.
func checkSpans(t *testing.T, spans []span) {
	t.Helper()
	slices.SortFunc(spans, func(a, b span) int { return a.First.Compare(b.First) })
	var holders []span
	fence := int64(0)
	for _, s := range spans {
		holders = slices.DeleteFunc(holders, func(h span) bool { return h.Last.Before(s.First) })
		holders = append(holders, s)
		for _, h := range holders {
			require.LessOrEqual(t, len(holders), h.Most, "holders of %s: %v", s.Lock, holders)
		}
		if s.Fence > 0 {
			require.Greater(t, s.Fence, fence, s.Lock)
			fence = s.Fence
		}
	}
}
