// Bruteforce limits failed logins: 10 a minute from an address, and 20 an hour for an account. It
// needs a Redis on localhost.
package main

import (
	"context"
	"errors"
	"log"
	"log/slog"
	"math"
	"net/http"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/ratelimit"
)

type server struct {
	perAddress, perAccount *ratelimit.Limiter
	checkPassword          func(name, password string) bool
}

func main() {
	rdb, err := redispatterns.Connect(context.Background(), "localhost:6379")
	if err != nil {
		log.Fatal(err)
	}
	handler, err := newServer(rdb, checkPassword)
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(http.ListenAndServe("localhost:8080", handler))
}

func newServer(rdb redis.UniversalClient, checkPassword func(name, password string) bool) (http.Handler, error) {
	perAddress, err := ratelimit.NewSlidingWindow(rdb, "login-address", ratelimit.PerMinute(10), nil)
	if err != nil {
		return nil, err
	}
	perAccount, err := ratelimit.NewSlidingWindow(rdb, "login-account", ratelimit.PerHour(20), nil)
	if err != nil {
		return nil, err
	}
	s := server{perAddress, perAccount, checkPassword}
	// The address is limited first, so a denied one cannot use up the attempts of an account.
	// Behind a proxy: ClientIP(netip.MustParsePrefix("10.0.0.0/16"))
	limited := perAddress.Middleware(ratelimit.ClientIP(), &ratelimit.MiddlewareOptions{
		NoHeaders: true, // They would tell a guesser how many attempts remain.
	})
	mux := http.NewServeMux()
	mux.Handle("POST /login", limited(http.HandlerFunc(s.login)))
	return mux, nil
}

func (s server) login(w http.ResponseWriter, r *http.Request) {
	ctx := r.Context()
	name := strings.ToLower(r.FormValue("name"))
	if name == "" {
		http.Error(w, "the name is missing", http.StatusBadRequest)
		return
	}
	account, err := s.perAccount.Allow(ctx, name)
	if err != nil {
		slog.ErrorContext(ctx, "rate limit", "err", err)
		http.Error(w, "try again later", http.StatusServiceUnavailable)
		return
	}
	if !account.Allowed {
		w.Header().Set("Retry-After", strconv.Itoa(int(math.Ceil(account.RetryAfter.Seconds()))))
		http.Error(w, "too many attempts", http.StatusTooManyRequests)
		return
	}
	if !s.checkPassword(name, r.FormValue("password")) {
		http.Error(w, "wrong name or password", http.StatusUnauthorized)
		return
	}
	// Only failures count, so take this attempt back. That is enough because no limiter has
	// BlockFor. A Reset would also forget the guesses of others.
	address, _ := s.perAddress.ResultFrom(ctx)
	if err := errors.Join(address.Refund(ctx), account.Refund(ctx)); err != nil {
		slog.WarnContext(ctx, "refund", "err", err)
	}
	// Begin the session here.
}

// checkPassword stands for a query of your database.
func checkPassword(name, password string) bool { return name != "" && password == "secret" }
