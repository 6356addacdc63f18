package check_test

import (
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
)

func TestCheckClientSettings(t *testing.T) {
	t.Parallel()
	s, p := redistest.Own(t, wellConfigured...)
	defaults := []string{"=> set ContextTimeoutEnabled", "=> set DialerRetries", "=> set PipelinePoolSize", "=> set ConnMaxIdleTime"}
	requireFindings(t, s.Client(t), defaults...)
	requireFindings(t, struct{ *redis.Client }{s.Client(t)}, defaults...)
	requireFindings(t, struct{ redispatterns.Client }{s.Client(t)}, "settings of the client are unknown")
	requireFindings(t, mustConnect(t, p.Addr+"?conn_max_lifetime=1h"))
	requireFindings(t, tunedClient(t, p.Addr, -2), "ReadTimeout")

	ring := redis.NewRing(&redis.RingOptions{Addrs: map[string]string{"a": p.Addr}})
	defer ring.Close()
	requireFindings(t, ring, append([]string{"Ring.*two holders"}, defaults...)...)
}
