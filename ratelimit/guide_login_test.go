package ratelimit_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/memredis"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// A loginRecipe runs the section "Protect a login" for the account alice.
type loginRecipe struct {
	rdb                 *memredis.Client
	addresses, accounts *ratelimit.Limiter
	duringCheck         func() // runs while a password is checked
}

func withLoginRecipe(t *testing.T, fn func(t *testing.T, l *loginRecipe)) {
	synctest.Test(t, func(t *testing.T) {
		rdb := memredis.New()
		defer rdb.Close()
		addresses, err := ratelimit.NewSlidingWindow(rdb, "login-address", ratelimit.PerMinute(20), nil)
		if err != nil {
			log.Fatal(err)
		}
		accounts, err := ratelimit.NewSlidingWindow(rdb, "login-account", ratelimit.PerMinute(5), &ratelimit.Options{
			BlockFor: 15 * time.Minute,
		})
		require.NoError(t, err)
		fn(t, &loginRecipe{rdb, addresses, accounts, func() {}})
	})
}

func (l *loginRecipe) logIn(ctx context.Context, address, password string) error {
	addresses, accounts, account := l.addresses, l.accounts, "alice"
	checkPassword := func(_, password string) bool {
		time.Sleep(100 * time.Millisecond) // as a password hash does, so simultaneous attempts overlap
		l.duringCheck()
		return password == "secret"
	}

	attempt, err := ratelimit.AllowAll(ctx, addresses.For(address), accounts.For(account))
	if err != nil {
		return err
	}
	if !attempt.Allowed {
		return fmt.Errorf("try again in %v", attempt.RetryAfter)
	}
	if !checkPassword(account, password) { // your own check
		return errors.New("wrong password")
	}
	ctx = context.WithoutCancel(ctx) // the client may have hung up
	if err := errors.Join(attempt.Refund(ctx), accounts.Reset(ctx, account)); err != nil {
		log.Print(err) // the login is still valid
	}
	return nil
}

// atOnce makes n simultaneous attempts, and counts them by their error.
func (l *loginRecipe) atOnce(n int, address, password string) map[string]int {
	var mu sync.Mutex
	var attempts sync.WaitGroup
	outcomes := map[string]int{}
	for range n {
		attempts.Go(func() {
			err := l.logIn(context.Background(), address, password)
			mu.Lock()
			defer mu.Unlock()
			outcomes[fmt.Sprint(err)]++
		})
	}
	attempts.Wait()
	return outcomes
}

func TestGuideLoginLocksOutGuesses(t *testing.T) {
	withLoginRecipe(t, func(t *testing.T, l *loginRecipe) {
		require.Equal(t, map[string]int{"wrong password": 5, "try again in 15m0s": 7}, l.atOnce(12, "a", "guess"))
		time.Sleep(14 * time.Minute)
		require.ErrorContains(t, l.logIn(ctx, "b", "secret"), "try again")
		time.Sleep(time.Minute)
		require.NoError(t, l.logIn(ctx, "b", "secret"), "the attempt during the block has not prolonged it")
	})
}

func TestGuideLoginSimultaneousCorrectLogins(t *testing.T) {
	withLoginRecipe(t, func(t *testing.T, l *loginRecipe) {
		for range 2 {
			require.Equal(t, 5, l.atOnce(6, "a", "secret")["<nil>"])
			require.NoError(t, l.logIn(ctx, "a", "secret"))
		}
		require.Equal(t, 20, peek(t, l.addresses, "a").Remaining)
	})
}

func TestGuideLoginDeniedAddressSparesTheAccount(t *testing.T) {
	withLoginRecipe(t, func(t *testing.T, l *loginRecipe) {
		take(t, l.addresses, "a", 20)
		require.Equal(t, map[string]int{"try again in 1m0s": 12}, l.atOnce(12, "a", "guess"))
		require.Equal(t, 5, peek(t, l.accounts, "alice").Remaining)
		require.NoError(t, l.logIn(ctx, "b", "secret"))
	})
}

func TestGuideLoginKeepsTheFailuresOfAnAddress(t *testing.T) {
	withLoginRecipe(t, func(t *testing.T, l *loginRecipe) {
		l.atOnce(4, "a", "guess")
		require.NoError(t, l.logIn(ctx, "a", "secret"))
		require.Equal(t, 16, peek(t, l.addresses, "a").Remaining)
		require.Equal(t, 5, peek(t, l.accounts, "alice").Remaining)
	})
}

func TestGuideLoginClientHangsUp(t *testing.T) {
	for password, remaining := range map[string]int{"secret": 5, "guess": 2} {
		withLoginRecipe(t, func(t *testing.T, l *loginRecipe) {
			l.atOnce(2, "a", "guess")
			request, hangUp := context.WithCancel(t.Context())
			defer hangUp()
			l.duringCheck = hangUp
			require.Equal(t, password == "secret", l.logIn(request, "a", password) == nil)
			require.Equal(t, remaining, peek(t, l.accounts, "alice").Remaining, password)
		})
	}
}

func TestGuideLoginRedisFails(t *testing.T) {
	logged := redistest.CaptureLog(t)
	withLoginRecipe(t, func(t *testing.T, l *loginRecipe) {
		l.duringCheck = func() { l.rdb.SetDown(true) }
		require.NoError(t, l.logIn(ctx, "a", "secret"), "the attempt was counted, and its password is correct")
		require.Contains(t, fmt.Sprint(logged.Lines()), "refund")

		l.duringCheck = func() { t.Error("a password was checked without being counted") }
		require.ErrorIs(t, l.logIn(ctx, "a", "secret"), ratelimit.ErrUnavailable)
	})
}
