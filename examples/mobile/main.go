// Mobile is the server of an app, which sends a bearer token instead of a cookie. It needs a Redis
// on localhost.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"log"
	"log/slog"
	"net/http"
	"time"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/session"
)

type User struct {
	ID int64 `redis:"user_id"`
}

func main() {
	rdb, err := redispatterns.Connect(context.Background(), "localhost:6379")
	if err != nil {
		log.Fatal(err)
	}
	handler, err := newAPI(rdb)
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(http.ListenAndServe("localhost:8080", handler))
}

func newAPI(rdb redispatterns.Client) (http.Handler, error) {
	store, err := session.New[User](rdb, &session.Options{UserField: "user_id"})
	if err != nil {
		return nil, err
	}
	sessions, err := session.NewManager(store, &session.ManagerOptions{Bearer: true})
	if err != nil {
		return nil, err
	}
	mux := http.NewServeMux()
	mux.Handle("POST /app/login", login(sessions))
	mux.Handle("POST /app/logout", logout(sessions))
	mux.Handle("GET /app/me", sessions.RequireUser(me(sessions)))
	return sessions.Middleware(mux), nil
}

func login(sessions *session.Manager[User]) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		// Check the password here.
		sess, err := sessions.Remember(w, r, User{ID: 42}, 90*24*time.Hour)
		if err != nil {
			fail(w, r, err)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(map[string]string{"token": sess.Token()})
	}
}

func logout(sessions *session.Manager[User]) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if err := sessions.End(w, r); err != nil {
			fail(w, r, err)
		}
	}
}

func me(sessions *session.Manager[User]) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		sess, err := sessions.Get(r.Context())
		if err != nil {
			fail(w, r, err)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(map[string]int64{"id": sess.Data.ID})
	}
}

// fail responds to an error of package session.
func fail(w http.ResponseWriter, r *http.Request, err error) {
	if errors.Is(err, session.ErrNotFound) {
		http.Error(w, "please log in", http.StatusUnauthorized)
		return
	}
	slog.ErrorContext(r.Context(), "session", "err", err)
	http.Error(w, "try again later", http.StatusServiceUnavailable)
}
