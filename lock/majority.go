package lock

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"time"

	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/topology"
)

// Majority returns an AcquireFunc that acquires more than half of the given mutexes, as in
// the Redlock algorithm. Pass mutexes of the same name on independent Redis servers. The
// lock then works as long as most of the servers do. The lease is lost when it no longer
// has a majority, and has no fencing token.
//
// Callers do not queue: they retry every 50 to 150 ms. Each server must answer within a
// second, including the handshake of a new connection, so one that is more than 280 ms away
// can miss its first votes. A server 150 ms away slows a contended lock about tenfold. A
// server that begins to hang can delay callers once, by a second.
//
// Errors name a failed server by its position among the arguments, starting at 1, and by its
// address if the client reveals it.
func Majority(mutexes ...*Mutex) AcquireFunc {
	given := mutexes
	return func(ctx context.Context) (*Lease, error) {
		mutexes, err := distinct(given)
		if err != nil {
			return nil, err
		}
		blocked := 0
		for _, m := range mutexes {
			if m.spec.isHeldBy(ctx) {
				blocked++
			}
		}
		if blocked >= len(mutexes)-len(mutexes)/2 {
			return nil, mutexes[0].spec.failed("acquire", ErrDeadlock)
		}
		for refused := false; ; refused = true {
			lease, err := tryMajority(ctx, mutexes, given)
			if err != nil && refused && ctx.Err() != nil {
				return nil, mutexes[0].spec.failed("acquire", gaveUp(ctx))
			}
			if !errors.Is(err, ErrNotAcquired) || ctx.Value(oneAttempt{}) != nil {
				return lease, err
			}
			// The delay is random, so that callers that split the vote do not collide again.
			rediscall.Sleep(ctx, retryDelay+rand.N(2*retryDelay))
		}
	}
}

const (
	retryDelay     = 50 * time.Millisecond // shortest delay between two attempts
	reacquireDelay = time.Second           // shortest delay before a group tries again for a missing part
	voteTimeout    = time.Second           // time for one server to reply
)

// tryMajority makes one attempt to acquire more than half of the mutexes.
func tryMajority(ctx context.Context, mutexes, given []*Mutex) (*Lease, error) {
	n := len(mutexes)
	g := newGroup(ctx, mutexes, n/2+1)
	g.given = given
	type result struct {
		voter *Mutex
		err   error
	}
	results, pending := make(chan result, n), slices.Clone(mutexes)
	for i := 0; i < n && ctx.Err() == nil; i++ {
		go func() { results <- result{mutexes[i], g.try(i)} }()
	}
	held, refused, tolerated := 0, 0, n-g.need
	var failures []error
	decided := func() bool {
		return held == g.need || refused > tolerated || len(failures) > tolerated || held+refused+len(failures) == n
	}
	for ctx.Err() == nil && !decided() {
		var again <-chan time.Time
		if held+refused >= g.need { // the vote is split, and what this attempt holds blocks all others
			if !slices.ContainsFunc(pending, (*Mutex).isAnswering) {
				break
			}
			again = time.After(retryDelay) // another vote may fail meanwhile
		}
		select {
		case r := <-results:
			pending = slices.DeleteFunc(pending, func(m *Mutex) bool { return m == r.voter })
			switch {
			case r.err == nil:
				held++
			case errors.Is(r.err, ErrNotAcquired):
				refused++
			default:
				failures = append(failures, r.err)
			}
		case <-again:
		case <-ctx.Done():
		}
	}
	if held == g.need && ctx.Err() == nil && g.held() { // none was lost in the meantime
		return &g.lease, nil
	}
	go g.abandon(g.ctx) // also releases votes that succeed later
	err := ErrNotAcquired
	switch {
	case ctx.Err() != nil:
		err = contextError(ctx)
	case len(failures) > tolerated:
		err = sentinelError{joined(failures), ErrNoQuorum}
	}
	return nil, &opError{"acquire", g.name(), err}
}

// isAnswering reports whether the server of m has answered the latest vote, or was never asked.
func (m *Mutex) isAnswering() bool { return !m.spec.locker.serverOf(&m.spec).voteFailed.Load() }

// vote tries to acquire mutex i, and records whether its server answers. A decided attempt cancels its
// remaining votes. One vote for each server ignores that, because only its outcome tells a slow server
// from one that hangs.
func (g *group) vote(i int) (*Lease, error) {
	m, ctx := g.mutexes[i], g.ctx
	server := m.spec.locker.serverOf(&m.spec)
	isProbe := server.probing.CompareAndSwap(false, true)
	if isProbe {
		defer server.probing.Store(false)
		ctx = context.WithoutCancel(ctx)
	}
	limited, cancel := context.WithTimeout(ctx, voteTimeout)
	defer cancel()
	lease, err := m.TryLock(limited)
	if err == nil || errors.Is(err, ErrNotAcquired) {
		server.voteFailed.Store(false)
		return lease, err
	}
	if named, ok := errors.AsType[*opError](err); ok {
		err = named.err // the error of the group names the lock
	}
	if limited.Err() != nil { // not the caller's context, so the error must not match DeadlineExceeded
		err = fmt.Errorf("no reply from Redis within %v", voteTimeout)
	}
	err = fmt.Errorf("%s: %w", g.serverName(m), err)
	if ctx.Err() == nil {
		server.voteFailed.Store(true)
		m.spec.locker.warn(ctx, "lock: a server of a majority failed", m.spec.failed("acquire", err))
	}
	return nil, err
}

// serverName returns a name such as "server 2 (10.0.0.2:6379)". The number is the position of m among the
// arguments of Majority. It is all that is known of a Sentinel client or a wrapped one.
func (g *group) serverName(m *Mutex) string {
	name, client := fmt.Sprint("server ", slices.Index(g.given, m)+1), m.spec.locker.client
	addr, _, isSingle := topology.Database(client.Redis)
	if !isSingle {
		addr = client.Server(m.spec.key())
	}
	if _, _, err := net.SplitHostPort(addr); err != nil {
		return name
	}
	return name + " (" + addr + ")"
}

// try tries to acquire mutex i. If that fails, it tries again later, for as long as the group lasts.
func (g *group) try(i int) error {
	lease, err := g.vote(i)
	if err != nil {
		g.tryLater(i)
		return err
	}
	g.add(i, lease)
	return nil
}

// tryLater schedules another attempt for mutex i.
func (g *group) tryLater(i int) {
	opts := &g.mutexes[i].spec.locker.opts
	maxHold := opts.MaxHold
	if opts.NoRenew {
		maxHold = g.mutexes[i].spec.ttl
	}
	time.AfterFunc(reacquireDelay+rand.N(reacquireDelay), func() {
		if g.ended() == nil && (maxHold == 0 || time.Since(g.began) < maxHold) { // otherwise the group could outlive MaxHold
			_ = g.try(i)
		}
	})
}
