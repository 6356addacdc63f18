package ranking_test

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/alicebob/miniredis/v2/server"
	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ranking"
)

// lost are the ways in which a reply is lost after the command was executed.
var lost = map[string]func(p *redistest.Proxy, n int, names ...string){
	"dropped": (*redistest.Proxy).DropReplies,
	"closed":  (*redistest.Proxy).CloseAfter,
}

var sentOnce = []string{"Increment", "IncrementMany", "Merge"}

// What is sent once returns ErrNoReply. Everything else is repeated.
func TestLostReplies(t *testing.T) {
	t.Parallel()
	eachKind(t, func(t *testing.T, s *redistest.Server, opts ranking.Options) {
		p, name := s.Proxy(t), redistest.ID()
		b, direct := newBoardNamed(t, p.Client(t), name, &opts), newBoardNamed(t, s.Client(t), name, &opts)
		for _, op := range operationsOf(opts) {
			fill(t, direct, scored{"alice", 10}, scored{"bob", 20})
			require.NoError(t, op.do(background, direct)) // loads the script
			for how, lose := range lost {
				fill(t, direct, scored{"alice", 10}, scored{"bob", 20})
				lose(p, 1)
				err := op.do(background, b)
				require.Equal(t, 1, p.Hits(), "%s, %s", op.name, how)
				if slices.Contains(sentOnce, op.name) {
					require.ErrorIs(t, err, ranking.ErrNoReply)
				} else {
					require.NoError(t, err, "%s, %s", op.name, how)
				}
				if strings.HasPrefix(op.name, "Increment") {
					redistest.Eventually(t, func() bool {
						got, _ := direct.Get(background, "alice")
						return got.Score == 11
					}, "counted once")
				}
			}
		}
	})
}

// requireBroken requires the error of a server that does not work.
func requireBroken(t *testing.T, err error, name string) {
	t.Helper()
	require.Error(t, err, name)
	require.NotErrorIs(t, err, ranking.ErrNotFound, name)
	require.NotErrorIs(t, err, ranking.ErrInvalidScore, name)
	require.NotErrorIs(t, err, redis.Nil, name)
	require.NotContains(t, err.Error(), "\n", name)
}

// A hangingConn sends nothing while its server hangs, so no reply comes.
type hangingConn struct {
	net.Conn
	hangs *atomic.Bool
}

func (c hangingConn) Write(p []byte) (int, error) {
	if c.hangs.Load() {
		return len(p), nil
	}
	return c.Conn.Write(p)
}

// hangingBoard returns a board where "alice" has a score. Its server hangs after that.
func hangingBoard(t *testing.T, s *redistest.Server, endsCalls bool, opts *ranking.Options) *ranking.Leaderboard {
	t.Helper()
	var hangs atomic.Bool
	dial := s.Options().Dialer
	b := newBoard(t, s.Client(t, func(o *redis.Options) {
		o.ContextTimeoutEnabled, o.ReadTimeout = endsCalls, time.Minute
		o.Dialer = func(ctx context.Context, network, addr string) (net.Conn, error) {
			conn, err := dial(ctx, network, addr)
			return hangingConn{conn, &hangs}, err
		}
	}), opts)
	fill(t, b, scored{"alice", 1})
	hangs.Store(true)
	return b
}

// Every operation ends, on clients with and without ContextTimeoutEnabled.
func TestRedisHangs(t *testing.T) {
	t.Parallel()
	for _, endsCalls := range []bool{true, false} {
		for _, op := range operations {
			redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
				about := fmt.Sprintf("%s, ContextTimeoutEnabled %v", op.name, endsCalls)
				b := hangingBoard(t, s, endsCalls, nil)
				ctx, cancel := context.WithTimeout(background, 100*time.Millisecond)
				defer cancel()
				err := op.do(ctx, b)
				requireBroken(t, err, about)
				require.ErrorIs(t, err, context.DeadlineExceeded, about)
				mayBeWritten := slices.Contains(sentOnce, op.name) || op.name == "Replace"
				require.Equal(t, mayBeWritten, errors.Is(err, ranking.ErrNoReply), about)

				for timeout, seconds := range map[time.Duration]float64{0: 5, 2 * time.Second: 2} {
					began := time.Now()
					err = op.do(background, hangingBoard(t, s, endsCalls, &ranking.Options{Timeout: timeout})) // without a deadline
					requireBroken(t, err, about)
					require.NotErrorIs(t, err, context.DeadlineExceeded, "the caller's context is not done: %s", about)
					require.InDelta(t, seconds, time.Since(began).Seconds(), 0.1, about)
				}
			})
		}
	}
}

// A Sentinel that does not know the master replies nil. That does not mean that a member is not found.
func TestSentinelWithoutMaster(t *testing.T) {
	t.Parallel()
	sentinel := redistest.Mini(t)
	require.NoError(t, sentinel.Mini.Server().Register("SENTINEL", func(c *server.Peer, _ string, _ []string) { c.WriteRaw("*-1\r\n") }))
	opts := &redis.FailoverOptions{
		MasterName: "mymaster", SentinelAddrs: []string{sentinel.Mini.Addr()}, ContextTimeoutEnabled: true, DialerRetries: 1,
	}
	single, cluster := redis.NewFailoverClient(opts), redis.NewFailoverClusterClient(opts)
	defer single.Close()
	defer cluster.Close()
	for name, c := range map[string]redispatterns.Client{"single": single, "cluster": cluster} {
		for kind, ties := range map[string]ranking.Ties{"ByName": ranking.ByName, "Competition": ranking.Competition} {
			_, err := newBoard(t, c, &ranking.Options{Ties: ties}).Get(background, "alice")
			require.Error(t, err)
			require.NotErrorIs(t, err, ranking.ErrNotFound, "%s, %s", name, kind)
		}
	}
}
