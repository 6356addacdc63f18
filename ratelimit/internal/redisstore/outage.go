package redisstore

import (
	"context"
	"errors"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/topology"
)

const (
	probePause = 100 * time.Millisecond

	// handshakeTrips is how many round trips a command may need on a new connection with TLS.
	handshakeTrips = 8
)

// An outage lasts from when a circuit breaker opens until a background probe finds that the server
// works again.
//
// Limiters with the same client and timeout share the outage of a server, and so its probe. Otherwise a
// program that makes a Limiter for each request would leave a probe for each. A limiter joins an outage
// only after failures of its own, so one limiter never opens the breaker of another.
type outage struct {
	id    outageID
	store *Store                    // the store that began the outage, whose clients the probe uses
	key   string                    // a key on the server
	down  atomic.Pointer[downError] // the error for refused calls; nil after the outage
}

type outageID struct {
	client  any
	server  string
	timeout time.Duration // part of the ID because a server can be too slow for one limiter only
}

// outages has the outages that have not ended.
var outages = struct {
	sync.Mutex
	byID map[outageID]*outage
}{byID: map[outageID]*outage{}}

// joinOutage returns the outage of the server of a key, with down as its error. It begins the outage
// if there is none.
func (s *Store) joinOutage(key string, down *downError) *outage {
	id := outageID{client: s.client.Redis, server: s.client.Server(key), timeout: s.timeout}
	if !reflect.ValueOf(id.client).Comparable() { // Such a wrapper would panic as a map key.
		id.client = s
	}
	outages.Lock()
	defer outages.Unlock()
	if o := outages.byID[id]; o != nil {
		o.down.Store(down)
		return o
	}
	o := &outage{id: id, store: s, key: key}
	o.down.Store(down)
	outages.byID[id] = o
	go o.probe()
	return o
}

// end closes the breakers that have joined the outage.
func (o *outage) end() {
	outages.Lock()
	defer outages.Unlock()
	delete(outages.byID, o.id)
	o.down.Store(nil)
}

// state returns the error for refused calls. It returns nil if o is nil or has ended.
func (o *outage) state() *downError {
	if o == nil {
		return nil
	}
	return o.down.Load()
}

// probe pings the server until it accepts a write or the client is closed, and then ends the outage.
//
// The timeout may suffice for a command but not for a handshake. So after a timeout, a second goroutine
// opens a connection with a longer one. Its result is ignored: the wait for it could hide a recovery,
// and its success would make a server that is too slow look healthy.
func (o *outage) probe() {
	var connecting atomic.Bool
	for {
		attempt := call{store: o.store, began: time.Now()}
		err := o.ping(o.store.client)
		timedOut := !rediscall.IsServerError(err) && time.Since(attempt.began) >= o.store.timeout
		switch {
		case err == nil || attempt.isHealthyReply(err) || errors.Is(err, redis.ErrClosed):
			o.end()
			return
		case refusesWrites(err): // A primary that was down may have come back as a replica.
			o.down.Store(&downError{cause: err, canRead: true})
		case timedOut && !connecting.Load():
			connecting.Store(true)
			go func() {
				defer connecting.Store(false)
				o.connect()
			}()
		}
		topology.Reload(o.store.client.Redis) // A replica may have taken over.
		time.Sleep(probePause)
	}
}

// connect leaves an idle connection in the pool. If there is one already, connect does nothing, because
// it would only take that connection away from the probe.
func (o *outage) connect() {
	if _, idle := topology.IdleConns(context.Background(), o.store.client.Redis, o.key); idle == 0 {
		_ = o.ping(o.store.connector)
	}
}

// ping sends a write that changes nothing. Unlike PING, it fails on a server that cannot write.
func (o *outage) ping(client *rediscall.Client) error {
	_, err := rediscall.Do(context.Background(), client, o.key, redis.NewBoolCmd, "pexpire", o.key, 1, "gt")
	return err
}
