package lock

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/topology"
)

// replicaTimeout is how long the replicas may take to confirm an acquisition.
const replicaTimeout = 500 * time.Millisecond

// replicate waits until enough replicas have the lease. WAIT covers only the writes of its own
// connection, so the lease is first extended on that connection. A replica that has the extension also has
// the earlier acquisition.
func (a *acquisition) replicate() error {
	s := a.spec
	l, want := s.locker, s.locker.opts.Replicas
	if err := a.extend(a.ctx, s.ttl); err != nil { // so that the server has the script
		return err
	}
	confirmed, err := rediscall.Retry(a.ctx, l.client, s.key(), func(ctx context.Context) (int64, error) {
		server, err := topology.ServerOf(l.client.Redis)(ctx, s.key())
		if err != nil {
			return 0, err
		}
		extend := redis.NewIntCmd(ctx, extendScript.Args(s.extendKeys(), l.channels, &a.secret, s.millis)...)
		wait := redis.NewIntCmd(ctx, "wait", want, l.opts.ReplicaTimeout.Milliseconds())
		_, err = server.Pipelined(ctx, func(p redis.Pipeliner) error {
			_ = p.Process(ctx, extend)
			return p.Process(ctx, wait)
		})
		if extend.Val() == 0 { // this is a new primary, which does not have the lock
			return 0, err
		}
		return wait.Val(), err
	})
	if err != nil {
		return err
	}
	if confirmed < int64(want) {
		err = fmt.Errorf("%d of %d replicas have confirmed it within %v", confirmed, want, l.opts.ReplicaTimeout)
		return sentinelError{err, ErrNotReplicated}
	}
	if !a.held() {
		return errors.New("it expired before the replicas had confirmed it")
	}
	return nil
}
