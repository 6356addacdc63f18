package contenders

import (
	"errors"

	"github.com/redispatterns/redispatterns/internal/test/peerbench/bench"
	"github.com/redispatterns/redispatterns/ratelimit"
)

func init() {
	fixed := newLimiter(ratelimit.NewFixedWindow)
	bench.Register(&bench.Services, []bench.Contender[bench.ServiceConfig, bench.Service]{
		{Name: "by hand", Ref: true, New: newService(newHandLimiter(plain), newHandSessions(plain))},
		{Name: "by hand, auto-pipelined", Ref: true, Merges: true, New: newService(newHandLimiter(merging), newHandSessions(deferring))},
		{Name: bench.Ours, New: newService(fixed.on("http", plain, nil), newSessions(plain))},
		{Name: bench.Ours + bench.WithBatch, Merges: true, New: newService(fixed.on("http", batching, nil), newSessions(batching))},
		{Name: bench.Ours + bench.WithNewClient, New: newService(fixed.on("http", newClient(), nil), newSessions(newClient()))},
		{Name: "ulule/limiter + scs", New: newService(newUlule, newSCS(false))},
	}...)
}

func newService(
	openLimiter func(bench.LimiterConfig) (bench.Limiter, error),
	openSessions func(bench.SessionConfig) (bench.SessionStore, error),
) func(bench.ServiceConfig) (bench.Service, error) {
	return func(c bench.ServiceConfig) (bench.Service, error) {
		limiter, err := openLimiter(c.Limiter)
		if err != nil {
			return bench.Service{}, err
		}
		sessions, err := openSessions(c.Sessions)
		if err != nil {
			return bench.Service{}, errors.Join(err, limiter.Close())
		}
		return bench.Service{Limiter: limiter, Sessions: sessions}, nil
	}
}
