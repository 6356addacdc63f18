package session_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/session"
)

// TestRandomFaults lets several processes work on the same sessions in virtual time, while requests
// and replies get lost or are late. Each seed is another run. REDISPATTERNS_SEED repeats one.
func TestRandomFaults(t *testing.T) { redistest.Seeds(t, runWorld) }

const (
	processes = 4
	visits    = processes // the index of visitor.Visits in a model
)

// A visitor is the data of a session. Each process saves a field of its own, with increasing values.
// All processes count visits.
type visitor struct {
	Name   string `redis:"name"`
	A      int64  `redis:"a"`
	B      int64  `redis:"b,omitempty"`
	C      int64  `redis:"c"`
	D      int64  `redis:"d"`
	Visits int64  `redis:"visits"`
}

func (v *visitor) numbers() [processes + 1]*int64 {
	return [...]*int64{&v.A, &v.B, &v.C, &v.D, &v.Visits}
}

// A model is what must be true of a session.
type model struct {
	id, name string
	token    string
	rotating []*session.Session[visitor] // copies whose Rotate may have replaced the token
	replaced map[string]time.Time        // earlier tokens, and when they became invalid
	ending   bool                        // it may have ended
	ended    bool                        // it has ended
	expires  time.Time                   // not before this time
	low      [processes + 1]int64        // acknowledged numbers
	high     [processes + 1]int64        // the greatest numbers that may be stored
}

// A world has what the processes of one run share.
type world struct {
	t       *testing.T
	options session.Options

	mu     sync.Mutex
	models []*model
	began  map[string]int // the number of UpdateAll and EndAll calls for a name
	done   map[string]int // those that have returned
}

func runWorld(t *testing.T, s *redistest.Server, seed uint64) {
	random := rand.New(rand.NewPCG(seed, 1))
	w := &world{t: t, began: map[string]int{}, done: map[string]int{}, options: session.Options{
		UserField: "name", IdleTimeout: time.Minute, Lifetime: 5 * time.Minute,
		Grace: time.Duration(random.IntN(2)) * time.Second, MaxPerUser: random.IntN(2) * 3,
	}}
	faults, patience := random.Float64()/2, time.Duration(random.IntN(2))*500*time.Millisecond
	var all []*process
	var running sync.WaitGroup
	for i := range processes {
		client := s.Client(t, func(o *redis.Options) {
			o.ContextTimeoutEnabled = true
			o.ReadTimeout = patience // 0 for the default
		})
		p := &process{world: w, index: i, random: rand.New(rand.NewPCG(seed, uint64(2+i)))}
		p.Chaos = redistest.NewChaos(client, seed+uint64(i), faults)
		p.store = newStore[visitor](t, p.Chaos, &w.options)
		p.copies = map[*model]*session.Session[visitor]{}
		all = append(all, p)
		running.Go(func() {
			for range 50 {
				p.step()
			}
		})
	}
	running.Wait()
	for _, p := range all {
		p.Settle()
		p.Faults = 0
	}
	for _, p := range all {
		p.checkAll()
	}
	time.Sleep(w.options.Lifetime + time.Minute)
	for _, key := range s.Mini.Keys() {
		require.Contains(t, key, "~revoked:", "only revocation records outlast the sessions")
	}
	s.Mini.FastForward(400 * 24 * time.Hour)
	require.Empty(t, s.Mini.Keys(), "every key expires")
}

// fail reports what contradicts the model. The caller holds w.mu.
func (w *world) fail(m *model, format string, args ...any) {
	w.t.Helper()
	w.t.Errorf("%v: session %s of %s: %s", time.Now().Format("04:05.000"), m.id[:4], m.name, fmt.Sprintf(format, args...))
}

// A process is a server of an application, which does one thing at a time.
type process struct {
	*redistest.Chaos
	*world
	index  int
	random *rand.Rand
	store  *session.Store[visitor]
	copies map[*model]*session.Session[visitor] // loaded at some time
}

func (p *process) step() {
	pause := time.Duration(p.random.ExpFloat64() * float64(time.Second))
	if p.random.IntN(20) == 0 {
		pause *= 30
	}
	time.Sleep(pause)
	ctx, cancel := context.WithTimeout(ctx, time.Duration(p.random.ExpFloat64()*float64(5*time.Second)))
	defer cancel()
	name := []string{"alice", "bob"}[p.random.IntN(2)]
	switch n := p.random.IntN(100); {
	case n < 10:
		p.start(ctx, name)
		return
	case n < 11:
		p.endAll(ctx, name)
		return
	case n < 14:
		p.updateAll(ctx, name)
		return
	}
	m := p.choose()
	if m == nil {
		return
	}
	sess := p.copies[m]
	if sess == nil || p.random.IntN(3) == 0 {
		p.load(ctx, m)
		return
	}
	switch n := p.random.IntN(20); {
	case n == 0:
		p.end(ctx, m, sess)
	case n < 3:
		p.loadReplaced(ctx, m)
	case n < 6:
		p.rotate(ctx, m, sess)
	case n < 12:
		p.update(ctx, m, sess)
	default:
		p.save(ctx, m, sess)
	}
}

// choose returns a session, mostly one that has not ended, or nil if there is none.
func (p *process) choose() *model {
	p.mu.Lock()
	defer p.mu.Unlock()
	all := slices.Clone(p.models)
	if p.random.IntN(10) > 0 {
		all = slices.DeleteFunc(all, func(m *model) bool { return m.ended || time.Now().After(m.expires) })
	}
	if len(all) == 0 {
		return nil
	}
	return all[p.random.IntN(len(all))]
}

func (p *process) start(ctx context.Context, name string) {
	p.mu.Lock()
	done := p.done[name]
	if p.options.MaxPerUser > 0 {
		p.endingAll(name)
	}
	p.mu.Unlock()
	sess, err := p.store.Start(ctx, visitor{Name: name})
	if err != nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	m := &model{id: sess.ID, name: name, token: sess.Token(), expires: sess.ExpiresAt, replaced: map[string]time.Time{}}
	others := p.began[name] - done // may have changed or ended the session
	m.ending, m.high[visits] = others > 0 || p.options.MaxPerUser > 0, int64(others)
	p.models, p.copies[m] = append(p.models, m), sess
}

// endingAll notes that all sessions of a name may end. The caller holds p.mu.
func (p *process) endingAll(name string) (all []*model) {
	for _, m := range p.models {
		if m.name == name {
			m.ending = true
			all = append(all, m)
		}
	}
	return all
}

func (p *process) endAll(ctx context.Context, name string) {
	p.mu.Lock()
	p.began[name]++
	all := p.endingAll(name)
	p.mu.Unlock()
	err := p.store.EndAll(ctx, name)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.done[name]++
	for _, m := range all {
		m.ended = m.ended || err == nil
	}
}

func (p *process) updateAll(ctx context.Context, name string) {
	var all []*model
	p.mu.Lock()
	p.began[name]++
	for _, m := range p.models {
		if m.name == name {
			m.high[visits]++
			all = append(all, m)
		}
	}
	p.mu.Unlock()
	err := p.store.UpdateAll(ctx, name, visit)
	p.mu.Lock()
	defer p.mu.Unlock()
	p.done[name]++
	for _, m := range all {
		if err == nil {
			m.low[visits]++
		}
	}
}

func visit(v *visitor) error {
	v.Visits++
	return nil
}

// found checks an error of an operation on a session that was as in before. It reports whether the
// operation succeeded. The caller holds p.mu.
func (p *process) found(m *model, before model, operation string, err error) bool {
	switch {
	case err == nil && before.ended:
		p.fail(m, "%s succeeded after the end", operation)
	case errors.Is(err, session.ErrNotFound) && !m.ending && time.Now().Before(before.expires.Add(-time.Millisecond)):
		p.fail(m, "%s did not find it: %v", operation, err)
	}
	return err == nil
}

// snapshot returns a copy of m.
func (p *process) snapshot(m *model) model {
	p.mu.Lock()
	defer p.mu.Unlock()
	return *m
}

func (p *process) load(ctx context.Context, m *model) {
	before := p.snapshot(m)
	sess, err := p.store.Load(ctx, before.token)
	p.mu.Lock()
	defer p.mu.Unlock()
	if errors.Is(err, session.ErrNotFound) && (m.token != before.token || len(m.rotating) > 0) {
		return
	}
	if !p.found(m, before, "Load", err) {
		return
	}
	if sess.ExpiresAt.After(m.expires) {
		m.expires = sess.ExpiresAt
	}
	for i, n := range sess.Data.numbers() {
		if *n < before.low[i] || *n > m.high[i] {
			p.fail(m, "number %d is %d, not from %d to %d", i, *n, before.low[i], m.high[i])
		}
	}
	p.copies[m] = sess
}

// loadReplaced tries a token that was replaced.
func (p *process) loadReplaced(ctx context.Context, m *model) {
	p.mu.Lock()
	var invalid []string
	for token, since := range m.replaced {
		if time.Now().After(since) {
			invalid = append(invalid, token)
		}
	}
	p.mu.Unlock()
	slices.Sort(invalid)
	for _, token := range invalid {
		if _, err := p.store.Load(ctx, token); err == nil {
			p.mu.Lock()
			p.fail(m, "a replaced token opens it")
			p.mu.Unlock()
		}
	}
}

func (p *process) end(ctx context.Context, m *model, sess *session.Session[visitor]) {
	p.mu.Lock()
	m.ending = true
	p.mu.Unlock()
	err := sess.End(ctx)
	p.mu.Lock()
	defer p.mu.Unlock()
	m.ended = m.ended || err == nil
}

// change gives the number of this process a new value, for write to save.
func (p *process) change(m *model, sess *session.Session[visitor], operation string, write func() error) error {
	p.mu.Lock()
	m.high[p.index]++
	value, before := m.high[p.index], *m
	p.mu.Unlock()
	*sess.Data.numbers()[p.index] = value
	err := write()
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.found(m, before, operation, err) {
		m.low[p.index] = value
	}
	return err
}

func (p *process) save(ctx context.Context, m *model, sess *session.Session[visitor]) {
	_ = p.change(m, sess, "Save", func() error { return sess.Save(ctx) })
}

func (p *process) update(ctx context.Context, m *model, sess *session.Session[visitor]) {
	p.mu.Lock()
	m.high[visits]++
	before := *m
	p.mu.Unlock()
	err := sess.Update(ctx, visit)
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.found(m, before, "Update", err) {
		m.low[visits]++
	}
	if errors.Is(err, session.ErrConflict) {
		m.high[visits]--
	}
}

func (p *process) rotate(ctx context.Context, m *model, sess *session.Session[visitor]) {
	p.mu.Lock()
	token := sess.Token()
	isCurrent := token == m.token
	if isCurrent && !slices.Contains(m.rotating, sess) {
		m.rotating = append(m.rotating, sess)
	}
	p.mu.Unlock()
	err := p.change(m, sess, "Rotate", func() error { return sess.Rotate(ctx) })
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case err == nil && !isCurrent:
		p.fail(m, "Rotate succeeded with a replaced token")
	case err == nil:
		m.replaced[token] = time.Now().Add(p.options.Grace)
		m.token, m.rotating = sess.Token(), nil
	case errors.Is(err, session.ErrConflict) && m.token == token && len(m.rotating) == 1:
		p.fail(m, "Rotate had a conflict with itself")
	}
}

// checkAll compares all sessions with their models when the faults are over.
func (p *process) checkAll() {
	for _, m := range p.models {
		if sess := p.copies[m]; len(m.rotating) == 1 && m.rotating[0] == sess {
			p.rotate(ctx, m, sess) // a repeated Rotate finds out which token is valid
		}
		p.load(ctx, m)
		p.loadReplaced(ctx, m)
	}
	for _, name := range []string{"alice", "bob"} {
		p.start(ctx, name)
		list, err := p.store.List(ctx, name)
		require.NoError(p.t, err)
		if most := p.options.MaxPerUser; most > 0 && len(list) > most {
			p.t.Errorf("%s has %d sessions, more than %d", name, len(list), most)
		}
		for _, m := range p.models {
			isListed := slices.ContainsFunc(list, func(s *session.Session[visitor]) bool { return s.ID == m.id })
			if m.name == name && isListed && m.ended || !isListed && m.name == name && !m.ending && time.Now().Before(m.expires) {
				p.fail(m, "List has it: %v", isListed)
			}
		}
	}
}
