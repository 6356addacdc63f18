// Roles lets an administrator change another user's role. The new role applies from that user's
// next request. It needs a Redis on localhost.
package main

import (
	"context"
	"errors"
	"log"
	"log/slog"
	"net/http"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/session"
)

type User struct {
	ID   string `redis:"user_id"`
	Role string `redis:"role"`
}

type admin struct {
	store    *session.Store[User]
	sessions *session.Manager[User]
	database interface { // stands for your own
		SetRole(ctx context.Context, user, role string) error
		Role(ctx context.Context, user string) (string, error)
	}
}

func main() {
	rdb, err := redispatterns.Connect(context.Background(), "localhost:6379")
	if err != nil {
		log.Fatal(err)
	}
	// Insecure allows http on localhost. In production, pass nil instead.
	handler, err := newAdmin(rdb, &session.ManagerOptions{Insecure: true})
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(http.ListenAndServe("localhost:8080", handler))
}

func newAdmin(rdb redispatterns.Client, opts *session.ManagerOptions) (http.Handler, error) {
	store, err := session.New[User](rdb, &session.Options{UserField: "user_id"})
	if err != nil {
		return nil, err
	}
	var options session.ManagerOptions
	if opts != nil {
		options = *opts
	}
	options.OnMissing, options.OnForbidden = forbid, forbid // strangers and members get the same answer
	sessions, err := session.NewManager(store, &options)
	if err != nil {
		return nil, err
	}
	a := admin{store, sessions, newDatabase()}
	mux := http.NewServeMux()
	mux.HandleFunc("POST /login", a.login)
	adminsOnly := sessions.RequireFunc(func(u User) bool { return u.Role == "admin" })
	mux.Handle("PUT /users/{id}/role", adminsOnly(http.HandlerFunc(a.setRole)))
	return sessions.Middleware(mux), nil
}

func (a admin) login(w http.ResponseWriter, r *http.Request) {
	// Check the password here.
	role, err := a.database.Role(r.Context(), r.FormValue("name"))
	if err == nil {
		_, err = a.sessions.Start(w, r, User{ID: r.FormValue("name"), Role: role})
	}
	if err != nil {
		fail(w, r, err)
	}
}

func (a admin) setRole(w http.ResponseWriter, r *http.Request) {
	if err := a.changeRole(r.Context(), r.PathValue("id"), r.FormValue("role")); err != nil {
		fail(w, r, err)
	}
}

func (a admin) changeRole(ctx context.Context, user, role string) error {
	// The database first, so that a login at this moment reads the new role.
	if err := a.database.SetRole(ctx, user, role); err != nil {
		return err
	}
	return a.store.UpdateAll(ctx, user, func(u *User) error {
		u.Role = role
		return nil
	})
}

func forbid(w http.ResponseWriter, _ *http.Request) {
	http.Error(w, "administrators only", http.StatusForbidden)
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
