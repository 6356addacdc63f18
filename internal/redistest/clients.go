package redistest

import (
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns"
)

// ObeyContext is a setting for Client: calls end when their context does.
func ObeyContext(o *redis.Options) { o.ContextTimeoutEnabled = true }

// Ring returns a client of two miniredis servers.
func Ring(t testing.TB) *redis.Ring {
	t.Helper()
	ring := redis.NewRing(&redis.RingOptions{Addrs: map[string]string{
		"a": Mini(t).options.Addr, "b": Mini(t).options.Addr,
	}})
	t.Cleanup(func() { _ = ring.Close() })
	return ring
}

// Clients returns a client of every kind that an application can pass to a package.
func Clients(t testing.TB) map[string]redispatterns.Client {
	t.Helper()
	single, cluster := Real(t).Client(t), ThreeMasters(t).Client(t)
	ring := Ring(t)
	all := map[string]redispatterns.Client{
		"client":             single,
		"miniredis":          Mini(t).Client(t),
		"cluster":            cluster,
		"cluster of one":     OneNode(t).Client(t),
		"ring":               ring,
		"wrapped ring":       struct{ *redis.Ring }{ring},
		"only the interface": struct{ redispatterns.Client }{single},
	}
	for name, open := range map[string]func() (*redis.AutoPipeliner, error){
		"AutoPipeliner":              single.AutoPipeline,
		"asynchronous AutoPipeliner": single.AsyncAutoPipeline,
		"AutoPipeliner of a cluster": cluster.AutoPipeline,
	} {
		ap, err := open()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = ap.Close() })
		all[name] = ap
	}
	return all
}

// FillPool leaves n idle connections in the pool of c, as a burst of requests does.
func FillPool(t testing.TB, c *redis.Client, n int) {
	t.Helper()
	for range n {
		conn := c.Conn()
		defer conn.Close() // after the loop, so that the connections differ
		if err := conn.Ping(t.Context()).Err(); err != nil {
			t.Fatal(err)
		}
	}
}
