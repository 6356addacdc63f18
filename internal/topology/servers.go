package topology

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/rediskey"
)

// PerServer holds a value of type T for each server. The zero value is ready for use.
type PerServer[T any] struct{ values sync.Map }

// At returns the value for the server with the given name, as returned by Servers.Name. A new server has
// the zero value.
func (p *PerServer[T]) At(server string) *T {
	value, ok := p.values.Load(server)
	if !ok {
		value, _ = p.values.LoadOrStore(server, new(T))
	}
	return value.(*T)
}

// Servers maps keys to the names of their servers.
type Servers struct {
	single bool                                    // whether there is only one server
	find   func(key string) (*redis.Client, error) // lookup of a key's server; nil if the client has none
	ready  *atomic.Bool                            // whether Redis has replied before, so that find does not block
}

// NewServers returns the Servers of c.
func NewServers(c Client) Servers {
	s := Servers{ready: new(atomic.Bool)}
	switch c := c.(type) {
	case single:
		s.single = true
	case primaryFinder:
		s.find = func(key string) (*redis.Client, error) { return c.MasterForKey(context.Background(), key) }
	case shardFinder:
		s.find = c.GetShardClientForKey
	}
	return s
}

// Replied notes that Redis has replied, which means that a cluster client has its slot map.
func (s *Servers) Replied() {
	if s.find != nil && !s.ready.Load() {
		s.ready.Store(true)
	}
}

// Name returns the address of the server that has a key. If the client cannot tell, it returns the name of a range of
// slots, which are mostly on one server.
func (s *Servers) Name(key string) string {
	if s.single {
		return ""
	}
	if s.find != nil && s.ready.Load() {
		if server, err := s.find(key); err == nil {
			return server.Options().Addr
		}
	}
	return slotRanges[rediskey.Slot(key)*len(slotRanges)/rediskey.Slots]
}

var slotRanges = func() (names [16]string) {
	for i := range names {
		names[i] = fmt.Sprintf("slots %d of %d", i+1, len(names))
	}
	return names
}()
