// Devices shows users where they are logged in, and logs out one device, the others, or all. It
// needs a Redis on localhost.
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
	ID     int64  `redis:"user_id"`
	Device string `redis:"device"`
}

func main() {
	rdb, err := redispatterns.Connect(context.Background(), "localhost:6379")
	if err != nil {
		log.Fatal(err)
	}
	// Insecure allows http on localhost. In production, pass nil instead.
	handler, err := newAccount(rdb, &session.ManagerOptions{Insecure: true})
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(http.ListenAndServe("localhost:8080", handler))
}

func newAccount(rdb redispatterns.Client, opts *session.ManagerOptions) (http.Handler, error) {
	store, err := session.New[User](rdb, &session.Options{UserField: "user_id", MaxPerUser: 5})
	if err != nil {
		return nil, err
	}
	sessions, err := session.NewManager(store, opts)
	if err != nil {
		return nil, err
	}
	mux := http.NewServeMux()
	mux.Handle("POST /login", login(sessions))
	mux.Handle("POST /password", sessions.RequireUser(changePassword(sessions)))
	mux.Handle("GET /devices", sessions.RequireUser(list(sessions)))
	mux.Handle("DELETE /devices/{id}", sessions.RequireUser(logOutOne(sessions)))
	mux.Handle("DELETE /devices", sessions.RequireUser(logOutEverywhere(sessions)))
	return http.NewCrossOriginProtection().Handler(mux), nil
}

func login(sessions *session.Manager[User]) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		// Check the password here.
		user := User{ID: 42, Device: r.UserAgent()}
		if _, err := sessions.Start(w, r, user); err != nil {
			fail(w, r, err)
		}
	}
}

type device struct {
	ID       string    `json:"id"`
	Name     string    `json:"name"`
	LastSeen time.Time `json:"last_seen"`
	Current  bool      `json:"current"`
}

func list(sessions *session.Manager[User]) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		current, err := sessions.Get(r.Context())
		if err != nil {
			fail(w, r, err)
			return
		}
		all, err := sessions.List(r.Context())
		if err != nil {
			fail(w, r, err)
			return
		}
		devices := make([]device, len(all))
		for i, sess := range all {
			devices[i] = device{sess.ID, sess.Data.Device, sess.LastSeen, sess.ID == current.ID}
		}
		w.Header().Set("Content-Type", "application/json")
		_ = json.NewEncoder(w).Encode(devices)
	}
}

func logOutOne(sessions *session.Manager[User]) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		err := sessions.EndByID(r.Context(), r.PathValue("id"))
		if errors.Is(err, session.ErrNotFound) {
			http.Error(w, "no such device", http.StatusNotFound)
			return
		}
		if err != nil {
			fail(w, r, err)
		}
	}
}

func logOutEverywhere(sessions *session.Manager[User]) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if err := sessions.EndAll(w, r); err != nil {
			fail(w, r, err)
		}
	}
}

func changePassword(sessions *session.Manager[User]) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		// The steps belong together, so they continue if the client hangs up.
		r = r.WithContext(context.WithoutCancel(r.Context()))
		// Store the new password here.
		err := sessions.EndOthers(r.Context())
		if err == nil {
			_, err = sessions.Rotate(w, r)
		}
		if errors.Is(err, session.ErrConflict) { // someone else has this cookie, and got the new token
			err = sessions.End(w, r)
		}
		if err != nil {
			fail(w, r, err)
		}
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
