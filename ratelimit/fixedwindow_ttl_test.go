package ratelimit_test

import (
	"errors"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// Near the end of a window, INCRBY counts only in a counter that outlives a late command.
func TestBusyFixedWindowUsesPlainCommandsUntilItsEnd(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		c := client(t, s)
		l := must(t)(ratelimit.NewFixedWindow(c, "x", ratelimit.PerMinute(1000), nil))
		take(t, l, "v", 1)
		time.Sleep(45 * time.Second)
		key := ratelimit.Counted(take(t, l, "u", 20))
		time.Sleep(10 * time.Second)
		sent := redistest.Count(c)
		require.Equal(t, 3, admit(t, l, 3))
		require.Equal(t, []string{"evalsha", "incrby", "incrby"}, sent.Commands())
		require.Equal(t, 16*time.Second, c.PTTL(ctx, key).Val())

		require.NoError(t, l.Reset(ctx, "u"))
		sent.Reset()
		require.Equal(t, 3, admit(t, l, 3))
		require.Equal(t, []string{"incrby", "pexpire", "evalsha", "evalsha"}, sent.Commands())
		require.Equal(t, 6*time.Second, c.PTTL(ctx, key).Val())
	})
}

// busyWindow returns a limiter per second whose next event for "u" is a plain INCRBY, and the Redis key of
// that event. It needs virtual time.
func busyWindow(t *testing.T, c *redis.Client, opts *ratelimit.Options) (*ratelimit.Limiter, string) {
	t.Helper()
	l := must(t)(ratelimit.NewFixedWindow(c, "x", ratelimit.PerSecond(1000), opts))
	require.Equal(t, 16, admit(t, l, 16))
	sent := redistest.Count(c)
	key := ratelimit.Counted(take(t, l, "u", 1))
	require.Equal(t, []string{"incrby"}, sent.Commands())
	return l, key
}

// requireAllKeysExpire waits for longer than any counter of a second should live.
func requireAllKeysExpire(t *testing.T, c *redis.Client) {
	t.Helper()
	redistest.Sleep(time.Minute)
	keys, err := c.Keys(ctx, "*").Result()
	require.NoError(t, err)
	require.Empty(t, keys)
}

// docs/performance.md and docs/keys.md state these numbers.
func TestOnlyBusyCountersLiveLonger(t *testing.T) {
	t.Parallel()
	for events, counters := range map[int]int{15: 2, 16: 12} {
		redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
			c := client(t, s)
			l := must(t)(ratelimit.NewFixedWindow(c, "x", ratelimit.PerSecond(1000), nil))
			time.Sleep(500 * time.Millisecond)
			for range 15 {
				time.Sleep(time.Second)
				require.Equal(t, 1000, peek(t, l, "u").Remaining, "an earlier counter does not count")
				admit(t, l, events)
			}
			require.Len(t, c.Keys(ctx, "*").Val(), counters)
			requireAllKeysExpire(t, c)
		})
	}
}

func TestLateIncrementLeavesNoCounterBehind(t *testing.T) {
	t.Parallel()
	for delay, want := range map[time.Duration]string{11 * time.Second: "18", 13 * time.Second: "1"} {
		redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
			c := client(t, s)
			l, key := busyWindow(t, c, &ratelimit.Options{Timeout: time.Minute})
			c.AddHook(redistest.OnCommand(t, "incrby", func(_ redis.Cmder, send func() error) error {
				time.Sleep(delay)
				return send()
			}))
			require.True(t, take(t, l, "u", 1).Allowed)
			require.Equal(t, want, c.Get(ctx, key).Val(), "after %v", delay)
			requireAllKeysExpire(t, c)
		})
	}
}

// After a stall Redis executes an INCRBY whose caller has long given up, and no request for that window follows.
func TestStallLeavesNoCounterBehind(t *testing.T) {
	t.Parallel()
	for name, set := range map[string]func(*redis.Options){"ContextTimeoutEnabled": obeys, "default": func(*redis.Options) {}} {
		for _, stall := range []time.Duration{5 * time.Second, 30 * time.Second} {
			for _, callers := range []int{1, 10} { // Ten open the circuit breaker.
				t.Run(fmt.Sprint(name, "/", stall, "/", callers), func(t *testing.T) {
					t.Parallel()
					redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
						network := s.Network(t)
						l, _ := busyWindow(t, network.Client(t, set), nil)
						ended := network.Interrupt(redistest.Stall, stall)
						var wg sync.WaitGroup
						for range callers {
							wg.Go(func() {
								if _, err := l.Allow(ctx, "u"); err == nil {
									t.Error("a stalled server has replied")
								}
							})
						}
						wg.Wait()
						<-ended
						requireAllKeysExpire(t, client(t, s))
					})
				})
			}
		}
	}
}

// Redis begins to refuse writes between the INCRBY that creates a counter and the PEXPIRE that follows.
func TestFailedSnapshotLeavesNoCounterBehind(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		c := client(t, s)
		l, key := busyWindow(t, c, nil)
		require.NoError(t, c.Del(ctx, key).Err())
		c.AddHook(redistest.OnCommand(t, "incrby", func(_ redis.Cmder, send func() error) error {
			err := send()
			s.Mini.SetError("MISCONF Redis is configured to save RDB snapshots, but it is currently unable to persist to disk")
			time.AfterFunc(2*time.Second, func() { s.Mini.SetError("") })
			return err
		}))
		require.True(t, take(t, l, "u", 1).Allowed)
		requireAllKeysExpire(t, c)
	})
}

// Another process resets a busy key, so the next INCRBY creates its counter.
func TestResetLeavesNoCounterBehind(t *testing.T) {
	t.Parallel()
	faults := map[string]struct {
		command string
		fault   redistest.Fault
	}{
		"no fault": {"incrby", func(_ redis.Cmder, send func() error) error { return send() }},
		"the reply to INCRBY is lost": {"incrby", func(_ redis.Cmder, send func() error) error {
			_ = send()
			return noReply
		}},
		"PEXPIRE is lost": {"pexpire", func(redis.Cmder, func() error) error { return noReply }},
	}
	for name, tc := range faults {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
				c := client(t, s)
				l, key := busyWindow(t, c, nil)
				other := must(t)(ratelimit.NewFixedWindow(client(t, s), "x", ratelimit.PerSecond(1000), nil))
				require.NoError(t, other.Reset(ctx, "u"))
				c.AddHook(redistest.OnCommand(t, tc.command, tc.fault))
				if _, err := l.Allow(ctx, "u"); !errors.Is(err, ratelimit.ErrNoReply) {
					require.NoError(t, err)
				}
				redistest.Sleep(time.Second)
				require.Equal(t, "1", c.Get(ctx, key).Val())
				requireAllKeysExpire(t, c)
			})
		})
	}
}

// The caller gives up, and its INCRBY arrives only after the limiter has looked after the counter.
func TestIncrementThatArrivesAfterItsRepair(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		c, direct := client(t, s), client(t, s)
		l, key := busyWindow(t, c, nil)
		require.NoError(t, l.Reset(ctx, "u"))
		c.AddHook(redistest.OnCommand(t, "incrby", func(redis.Cmder, func() error) error { return noReply }))
		require.ErrorIs(t, second(l.Allow(ctx, "u")), ratelimit.ErrNoReply)
		time.Sleep(5 * time.Second)
		require.NoError(t, direct.IncrBy(ctx, key, 1).Err())
		requireAllKeysExpire(t, direct)
	})
}

func TestRepairEndsWhenTheClientIsClosed(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		network := s.Network(t)
		c := network.Client(t, obeys)
		l, _ := busyWindow(t, c, nil)
		network.Begin(redistest.Stall)
		require.ErrorIs(t, second(l.Allow(ctx, "u")), ratelimit.ErrNoReply)
		require.NoError(t, c.Close())
		time.Sleep(time.Second) // Virtual fails if a goroutine remains.
	})
}

func TestBusyCounterBesideRelease04(t *testing.T) {
	t.Parallel()
	source, err := os.ReadFile("testdata/fixedwindow-0.4.lua.txt")
	require.NoError(t, err)
	redistest.Virtual(t, func(t *testing.T, s *redistest.Server) {
		c, old := client(t, s), client(t, s)
		l, key := busyWindow(t, c, nil)
		allowIn04 := func(n int) any {
			reply, err := old.Eval(ctx, string(source), []string{key}, n, 1000, 2000).Result()
			require.NoError(t, err)
			return reply
		}
		require.EqualValues(t, 20, allowIn04(3))
		require.Equal(t, []any{int64(20), int64(0)}, allowIn04(981), "denied")
		require.Equal(t, 12*time.Second, c.PTTL(ctx, key).Val(), "0.4 does not shorten the TTL")
		require.Equal(t, 979, take(t, l, "u", 1).Remaining)

		// 0.4 resets the key and makes it busy again. The limiter cannot see that the extension is gone.
		require.NoError(t, old.Del(ctx, key).Err())
		allowIn04(20)
		require.Equal(t, 979, take(t, l, "u", 1).Remaining)
		require.Equal(t, 2*time.Second, c.PTTL(ctx, key).Val())
		c.AddHook(redistest.OnCommand(t, "incrby", func(redis.Cmder, func() error) error {
			time.Sleep(3 * time.Second)
			return errors.Join(noReply, old.IncrBy(ctx, key, 1).Err())
		}))
		require.ErrorIs(t, second(l.Allow(ctx, "u")), ratelimit.ErrNoReply)
		requireAllKeysExpire(t, old)
	})
}
