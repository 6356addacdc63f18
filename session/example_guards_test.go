package session_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net/http"
	"net/http/httptest"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/session"
)

// A test of a handler logs in with two lines.
func ExampleManager_Cookie() {
	client := redis.NewClient(&redis.Options{Addr: addr})
	defer client.Close()
	store, err := session.New[User](client, &session.Options{UserField: "user_id"})
	if err != nil {
		log.Fatal(err)
	}
	sessions, err := session.NewManager(store, nil)
	if err != nil {
		log.Fatal(err)
	}
	handler := sessions.RequireUser(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "welcome") }))

	w, r := httptest.NewRecorder(), httptest.NewRequest("GET", "/account", nil)
	sess, err := store.Start(r.Context(), User{ID: 42})
	if err != nil {
		log.Fatal(err)
	}
	r.AddCookie(sessions.Cookie(sess))
	handler.ServeHTTP(w, r)
	fmt.Println(w.Code, w.Body)
	// Output: 200 welcome
}

// Routes for every session, for users and for administrators.
func ExampleManager_RequireFunc() {
	client := redis.NewClient(&redis.Options{Addr: addr})
	defer client.Close()
	store, err := session.New[User](client, &session.Options{UserField: "user_id"})
	if err != nil {
		log.Fatal(err)
	}
	sessions, err := session.NewManager(store, &session.ManagerOptions{
		OnForbidden: func(w http.ResponseWriter, _ *http.Request) {
			http.Error(w, "administrators only", http.StatusForbidden)
		},
	})
	if err != nil {
		log.Fatal(err)
	}
	page := http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})

	mux := http.NewServeMux()
	mux.HandleFunc("POST /cart", func(w http.ResponseWriter, r *http.Request) {
		if _, err := sessions.GetOrStart(w, r); err != nil {
			http.Error(w, "try again later", http.StatusServiceUnavailable)
		}
	})
	mux.HandleFunc("POST /login", func(w http.ResponseWriter, r *http.Request) {
		if _, err := sessions.Start(w, r, User{ID: 42, Role: "member"}); err != nil {
			http.Error(w, "try again later", http.StatusServiceUnavailable)
		}
	})
	mux.Handle("GET /cart", sessions.Require(page)) // also admits guests
	adminsOnly := sessions.RequireFunc(func(user User) bool { return user.Role == "admin" })
	mux.Handle("GET /account", sessions.RequireUser(page))
	mux.Handle("GET /admin", adminsOnly(page))
	mux.Handle("GET /notifications", sessions.Passive(sessions.RequireUser(page)))

	browse(sessions.Middleware(mux), "POST /cart", "GET /cart", "GET /account", "POST /login", "GET /notifications", "GET /admin")
	// Output:
	// POST /cart: 200
	// GET /cart: 200
	// GET /account: 401 Unauthorized
	// POST /login: 200
	// GET /notifications: 200
	// GET /admin: 403 administrators only
}

// An event stream notices a logout, without keeping the session alive.
func ExampleSession_Reload() {
	ctx := context.Background()
	client := redis.NewClient(&redis.Options{Addr: addr})
	defer client.Close()
	store, err := session.New[User](client, nil)
	if err != nil {
		log.Fatal(err)
	}
	login, err := store.Start(ctx, User{ID: 42})
	if err != nil {
		log.Fatal(err)
	}

	stream, err := store.Peek(ctx, login.Token())
	if err != nil {
		log.Fatal(err)
	}
	if err := login.End(ctx); err != nil {
		log.Fatal(err)
	}
	fmt.Println(errors.Is(stream.Reload(ctx), session.ErrNotFound))
	// Output: true
}

// An audit log of a user who logs in on a second device.
func ExampleObserver() {
	client := redis.NewClient(&redis.Options{Addr: addr})
	defer client.Close()
	audit := session.ObserverFunc(func(ctx context.Context, event session.Event) {
		switch event.Kind {
		case session.Started, session.Rotated, session.Ended, session.Displaced:
			fmt.Println("session of user", event.User, event.Kind)
		case session.Failed:
			slog.WarnContext(ctx, "session", "id", event.ID, "err", event.Err)
		}
	})
	store, err := session.New[User](client, &session.Options{UserField: "user_id", MaxPerUser: 1, Observer: audit})
	if err != nil {
		log.Fatal(err)
	}
	for range 2 {
		if _, err := store.Start(context.Background(), User{ID: 7}); err != nil {
			log.Fatal(err)
		}
	}
	// Output:
	// session of user 7 started
	// session of user 7 displaced
	// session of user 7 started
}
