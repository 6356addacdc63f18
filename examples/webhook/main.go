// Webhook handles each event of a payment provider once, though it may be delivered several times.
// It needs a Redis on localhost.
package main

import (
	"context"
	"encoding/json"
	"log"
	"log/slog"
	"net/http"
	"time"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/lock"
)

type event struct {
	ID   string `json:"id"`
	Type string `json:"type"`
}

type receiver struct {
	events *lock.Once
	handle func(context.Context, event) error
}

func main() {
	rdb, err := redispatterns.Connect(context.Background(), "localhost:6379")
	if err != nil {
		log.Fatal(err)
	}
	locks, err := lock.New(rdb, nil)
	if err != nil {
		log.Fatal(err)
	}
	events := locks.Once("webhook", 7*24*time.Hour)
	http.Handle("POST /webhook", receiver{events, handle})
	log.Fatal(http.ListenAndServe("localhost:8080", nil))
}

func (re receiver) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	// Check the signature here.
	var e event
	if err := json.NewDecoder(r.Body).Decode(&e); err != nil || e.ID == "" || len(e.ID) > 64<<10 {
		http.Error(w, "bad request", http.StatusBadRequest)
		return
	}
	// If the sender's timeout canceled the work, no delivery of a slow event would ever finish.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(r.Context()), time.Minute)
	defer cancel()
	_, err := re.events.Do(ctx, e.ID, func(ctx context.Context) error { return re.handle(ctx, e) })
	if err != nil {
		slog.ErrorContext(ctx, "webhook", "event", e.ID, "err", err)
		http.Error(w, "deliver it again", http.StatusServiceUnavailable)
	}
}

func handle(ctx context.Context, e event) error {
	slog.InfoContext(ctx, "handling", "event", e.ID, "type", e.Type)
	return nil
}
