// Llm passes prompts to a language model. Each customer may use 90 000 tokens a minute. The cost of
// a call is known only after it. It needs a Redis on localhost.
package main

import (
	"context"
	"encoding/json"
	"log"
	"log/slog"
	"net/http"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/ratelimit"
)

type gateway struct {
	tokens *ratelimit.Limiter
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
	tokens, err := ratelimit.NewTokenBucket(rdb, "tokens", ratelimit.PerMinute(90_000), nil)
	if err != nil {
		return nil, err
	}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /complete", gateway{tokens}.complete)
	return mux, nil
}

func (g gateway) complete(w http.ResponseWriter, r *http.Request) {
	ctx := r.Context()
	var p prompt
	if err := json.NewDecoder(r.Body).Decode(&p); err != nil || p.MaxTokens < 1 {
		http.Error(w, "bad request", http.StatusBadRequest)
		return
	}
	customer := r.Header.Get("X-Customer") // set by your authentication, never by the client
	estimate := len(p.Text)/4 + p.MaxTokens
	result, err := g.tokens.AllowN(ctx, customer, estimate)
	switch {
	case err != nil:
		slog.ErrorContext(ctx, "rate limit", "err", err)
		http.Error(w, "try again later", http.StatusServiceUnavailable)
		return
	case result.RetryAfter == ratelimit.Never:
		http.Error(w, "the prompt is too long", http.StatusRequestEntityTooLarge)
		return
	case !result.Allowed:
		http.Error(w, "too many tokens", http.StatusTooManyRequests)
		return
	}
	text, used, err := callModel(ctx, p)
	if err := result.SetCost(ctx, used); err != nil {
		slog.ErrorContext(ctx, "set cost", "err", err, "tokens", used)
	}
	if err != nil {
		http.Error(w, "the model is unavailable", http.StatusBadGateway)
		return
	}
	_, _ = w.Write([]byte(text))
}

// callModel stands for your model. It returns how many tokens the call has used, even if it failed.
func callModel(_ context.Context, p prompt) (text string, tokens int, err error) {
	return p.Text, len(p.Text) / 4, nil
}
