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
	return http.NewCrossOriginProtection().Handler(sessions.Middleware(mux)), nil
}

func (a admin) login(w http.ResponseWriter, r *http.Request) {
	name := r.FormValue("name")
	// Check the password here.
	role, err := a.database.Role(r.Context(), name)
	if err == nil {
		_, err = a.sessions.Start(w, r, User{ID: name})
	}
	if err == nil { // the role may have changed since it was read, before there was a session to update
		err = a.copyRole(context.WithoutCancel(r.Context()), name, role)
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
	ctx = context.WithoutCancel(ctx) // the sessions must follow the database, even if the client hangs up
	if err := a.database.SetRole(ctx, user, role); err != nil {
		return err
	}
	return a.copyRole(ctx, user, role)
}

// copyRole writes a role to the user's sessions, and retries if the role changed meanwhile.
func (a admin) copyRole(ctx context.Context, user, role string) error {
	err := a.store.UpdateAll(ctx, user, func(u *User) error {
		u.Role = role
		return nil
	})
	if err != nil {
		return err
	}
	latest, err := a.database.Role(ctx, user)
	if err != nil || latest == role {
		return err
	}
	return a.copyRole(ctx, user, latest)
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
