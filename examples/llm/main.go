// Llm passes prompts to a language model. Each customer may use 60 requests and 90 000 tokens a
// minute. The cost of a call is known only after it. It needs a Redis on localhost.
package main

import (
	"context"
	"encoding/json"
	"log"
	"log/slog"
	"math"
	"net/http"
	"strconv"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/ratelimit"
)

type gateway struct {
	requests, tokens *ratelimit.Limiter
	model            func(context.Context, prompt) (text string, tokens int, err error)
}

type prompt struct {
	Text      string `json:"text"`
	MaxTokens int    `json:"max_tokens"`
}

func main() {
	rdb, err := redispatterns.Connect(context.Background(), "localhost:6379")
	if err != nil {
		log.Fatal(err)
	}
	handler, err := newGateway(rdb)
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(http.ListenAndServe("localhost:8080", handler))
}

func newGateway(rdb redis.UniversalClient) (http.Handler, error) {
	requests, err := ratelimit.NewTokenBucket(rdb, "requests", ratelimit.PerMinute(60), nil)
	if err != nil {
		return nil, err
	}
	tokens, err := ratelimit.NewTokenBucket(rdb, "tokens", ratelimit.PerMinute(90_000), nil)
	if err != nil {
		return nil, err
	}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /complete", gateway{requests, tokens, callModel}.complete)
	return mux, nil
}

func (g gateway) complete(w http.ResponseWriter, r *http.Request) {
	ctx := r.Context()
	customer := r.Header.Get("X-Customer") // set by your authentication, never by the client
	if customer == "" {
		http.Error(w, "please log in", http.StatusUnauthorized)
		return
	}
	var p prompt
	err := json.NewDecoder(http.MaxBytesReader(w, r.Body, 1<<20)).Decode(&p)
	if err != nil || p.MaxTokens < 1 || p.MaxTokens > 1_000_000 {
		http.Error(w, "bad request", http.StatusBadRequest)
		return
	}
	estimate := len(p.Text)/4 + p.MaxTokens
	result, err := ratelimit.AllowAll(ctx, g.requests.For(customer), g.tokens.ForN(customer, estimate))
	switch {
	case err != nil:
		slog.ErrorContext(ctx, "rate limit", "err", err)
		http.Error(w, "try again later", http.StatusServiceUnavailable)
		return
	case result.RetryAfter == ratelimit.Never:
		http.Error(w, "the prompt is too long", http.StatusRequestEntityTooLarge)
		return
	case !result.Allowed:
		w.Header().Set("Retry-After", strconv.Itoa(int(math.Ceil(result.RetryAfter.Seconds()))))
		http.Error(w, "too many requests or tokens", http.StatusTooManyRequests)
		return
	}
	text, used, err := g.model(ctx, p)
	if err != nil { // The estimate stays counted, or a client could get free tokens by hanging up.
		http.Error(w, "the model is unavailable", http.StatusBadGateway)
		return
	}
	if err := result.SetCost(ctx, used); err != nil {
		slog.ErrorContext(ctx, "set cost", "err", err, "tokens", used)
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	_, _ = w.Write([]byte(text))
}

// callModel stands for your model. It returns how many tokens the call has used.
func callModel(_ context.Context, p prompt) (text string, tokens int, err error) {
	return p.Text, len(p.Text) / 4, nil
}
