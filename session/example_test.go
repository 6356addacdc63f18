package session_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/session"
)

// addr is the address of Redis in the examples.
var addr string

func exampleServer() string {
	m := miniredis.NewMiniRedis()
	if err := m.Start(); err != nil {
		log.Fatal(err)
	}
	return m.Addr()
}

type User struct {
	ID    int64    `redis:"user_id"`
	Role  string   `redis:"role"`
	Items []string `redis:"items,json"`
}

// A web application: login, logout and a page for users.
func Example() {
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

	mux := http.NewServeMux()
	mux.HandleFunc("POST /login", func(w http.ResponseWriter, r *http.Request) {
		// After the password has been checked:
		var err error
		if r.FormValue("remember") != "" {
			_, err = sessions.Remember(w, r, User{ID: 42, Role: "member"}, 30*24*time.Hour)
		} else {
			_, err = sessions.Start(w, r, User{ID: 42, Role: "member"})
		}
		if err != nil {
			http.Error(w, "try again later", http.StatusServiceUnavailable)
		}
	})
	mux.HandleFunc("POST /logout", func(w http.ResponseWriter, r *http.Request) {
		if err := sessions.End(w, r); err != nil {
			http.Error(w, "try again later", http.StatusServiceUnavailable)
		}
	})
	mux.Handle("GET /me", sessions.RequireUser(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		sess, err := sessions.Get(r.Context())
		if err != nil {
			http.Error(w, "try again later", http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintf(w, "hello, user %d", sess.Data.ID)
	})))
	handler := sessions.Middleware(mux)

	browse(handler, "GET /me", "POST /login", "GET /me", "POST /logout", "GET /me")
	// Output:
	// GET /me: 401 Unauthorized
	// POST /login: 200
	// GET /me: 200 hello, user 42
	// POST /logout: 200
	// GET /me: 401 Unauthorized
}

// browse sends requests like a browser, and prints the responses.
func browse(handler http.Handler, requests ...string) {
	var cookies []*http.Cookie
	for _, request := range requests {
		var method, path string
		fmt.Sscan(request, &method, &path)
		r := httptest.NewRequest(method, path, nil)
		for _, cookie := range cookies {
			r.AddCookie(cookie)
		}
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, r)
		if set := w.Result().Cookies(); len(set) > 0 {
			cookies = set
		}
		fmt.Println(strings.TrimSpace(fmt.Sprintf("%s: %d %s", request, w.Code, w.Body)))
	}
}

// Without HTTP, the application passes the token to the user itself.
func ExampleStore() {
	ctx := context.Background()
	client := redis.NewClient(&redis.Options{Addr: addr})
	defer client.Close()
	store, err := session.New[User](client, &session.Options{IdleTimeout: 15 * time.Minute})
	if err != nil {
		log.Fatal(err)
	}

	sess, err := store.Start(ctx, User{ID: 42, Role: "member"})
	if err != nil {
		log.Fatal(err)
	}
	token := sess.Token()

	// A later request, at any server:
	sess, err = store.Load(ctx, token)
	switch {
	case errors.Is(err, session.ErrNotFound):
		fmt.Println("please log in")
	case err != nil:
		fmt.Println("try again later")
	default:
		fmt.Println("hello, user", sess.Data.ID)
	}

	if err := sess.End(ctx); err != nil {
		log.Fatal(err)
	}
	_, err = store.Load(ctx, token)
	fmt.Println(errors.Is(err, session.ErrNotFound))
	// Output:
	// hello, user 42
	// true
}

// Before a payment, a shop asks for the password unless the login was recent.
func ExampleOptions() {
	ctx := context.Background()
	client := redis.NewClient(&redis.Options{Addr: addr})
	defer client.Close()
	store, err := session.New[User](client, &session.Options{
		IdleTimeout: 15 * time.Minute,
		Lifetime:    4 * time.Hour,
		Grace:       30 * time.Second, // for requests that the browser sent before Rotate
	})
	if err != nil {
		log.Fatal(err)
	}
	sess, err := store.Start(ctx, User{ID: 42})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("ask for the password:", time.Since(sess.CreatedAt) > 10*time.Minute)

	before := sess.Token()
	if err := sess.Rotate(ctx); err != nil {
		log.Fatal(err)
	}
	_, err = store.Load(ctx, before)
	fmt.Println(err)
	// Output:
	// ask for the password: false
	// <nil>
}

// For support, an administrator looks up a session that a log entry names.
func ExampleStore_ByID() {
	ctx := context.Background()
	client := redis.NewClient(&redis.Options{Addr: addr})
	defer client.Close()
	store, err := session.New[User](client, nil)
	if err != nil {
		log.Fatal(err)
	}
	sess, err := store.Start(ctx, User{ID: 42, Role: "member"})
	if err != nil {
		log.Fatal(err)
	}

	found, err := store.ByID(ctx, sess.ID)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("user %d, token %q\n", found.Data.ID, found.Token())
	// Output: user 42, token ""
}

// After a change of role, all sessions of the user get the new one. Then the user is blocked.
func ExampleStore_UpdateAll() {
	ctx := context.Background()
	client := redis.NewClient(&redis.Options{Addr: addr})
	defer client.Close()
	store, err := session.New[User](client, &session.Options{Prefix: "staff:", UserField: "user_id"})
	if err != nil {
		log.Fatal(err)
	}
	for range 2 { // a phone and a laptop
		if _, err := store.Start(ctx, User{ID: 42, Role: "admin"}); err != nil {
			log.Fatal(err)
		}
	}

	err = store.UpdateAll(ctx, "42", func(u *User) error {
		u.Role = "member"
		return nil
	})
	if err != nil {
		log.Fatal(err)
	}
	list, err := store.List(ctx, "42")
	if err != nil {
		log.Fatal(err)
	}
	for _, sess := range list {
		fmt.Println(sess.Data.Role)
	}

	if err := store.EndAll(ctx, "42"); err != nil {
		log.Fatal(err)
	}
	list, err = store.List(ctx, "42")
	fmt.Println(len(list), err)
	// Output:
	// member
	// member
	// 0 <nil>
}

// Two requests at the same time change different fields. Both changes are saved.
func ExampleSession_Save() {
	ctx := context.Background()
	client := redis.NewClient(&redis.Options{Addr: addr})
	defer client.Close()
	store, err := session.New[User](client, nil)
	if err != nil {
		log.Fatal(err)
	}
	sess, err := store.Start(ctx, User{ID: 42, Role: "member"})
	if err != nil {
		log.Fatal(err)
	}

	other, err := store.Load(ctx, sess.Token())
	if err != nil {
		log.Fatal(err)
	}
	sess.Data.Role = "admin"
	other.Data.Items = []string{"apple"}
	if err := errors.Join(sess.Save(ctx), other.Save(ctx)); err != nil {
		log.Fatal(err)
	}

	sess, err = store.Load(ctx, sess.Token())
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(sess.Data.Role, sess.Data.Items)
	// Output: admin [apple]
}

// The errors of Save tell whether the change was stored.
func ExampleSession_Save_errors() {
	ctx := context.Background()
	client := redis.NewClient(&redis.Options{Addr: addr})
	defer client.Close()
	store, err := session.New[User](client, &session.Options{MaxBytes: 1024})
	if err != nil {
		log.Fatal(err)
	}
	sess, err := store.Start(ctx, User{ID: 42})
	if err != nil {
		log.Fatal(err)
	}

	sess.Data.Items = slices.Repeat([]string{"apple"}, 1000)
	err = sess.Save(ctx)
	switch {
	case err == nil:
		fmt.Println("saved")
	case errors.Is(err, session.ErrNotFound):
		fmt.Println("please log in")
	case errors.Is(err, session.ErrTooLarge):
		fmt.Println("the cart is full")
	case errors.Is(err, session.ErrConflict):
		fmt.Println("not saved, please try again")
	case errors.Is(err, session.ErrNoReply):
		fmt.Println("please check whether your cart has changed")
	default:
		fmt.Println("try again later")
	}
	// Output: the cart is full
}

// A list grows correctly even if the user clicks twice.
func ExampleSession_Update() {
	ctx := context.Background()
	client := redis.NewClient(&redis.Options{Addr: addr})
	defer client.Close()
	store, err := session.New[User](client, nil)
	if err != nil {
		log.Fatal(err)
	}
	sess, err := store.Start(ctx, User{Items: []string{"apple"}})
	if err != nil {
		log.Fatal(err)
	}

	err = sess.Update(ctx, func(u *User) error {
		u.Items = append(u.Items, "pear")
		return nil
	})
	fmt.Println(sess.Data.Items, err)
	// Output: [apple pear] <nil>
}

func ExampleSession_Rotate() {
	ctx := context.Background()
	client := redis.NewClient(&redis.Options{Addr: addr})
	defer client.Close()
	store, err := session.New[User](client, nil)
	if err != nil {
		log.Fatal(err)
	}
	sess, err := store.Start(ctx, User{ID: 42, Role: "member"})
	if err != nil {
		log.Fatal(err)
	}
	before := sess.Token()

	sess.Data.Role = "admin"
	if err := sess.Rotate(ctx); err != nil {
		log.Fatal(err)
	}
	_, err = store.Load(ctx, before)
	fmt.Println(errors.Is(err, session.ErrNotFound))
	sess, err = store.Load(ctx, sess.Token())
	fmt.Println(sess.Data.Role, err)
	// Output:
	// true
	// admin <nil>
}

// The first login is valid for all subdomains of a shop. The second also works on pages that other
// sites show in a frame.
func ExampleManagerOptions() {
	client := redis.NewClient(&redis.Options{Addr: addr})
	defer client.Close()
	store, err := session.New[User](client, nil)
	if err != nil {
		log.Fatal(err)
	}
	for _, opts := range []session.ManagerOptions{{Domain: "shop.example"}, {Partitioned: true}} {
		sessions, err := session.NewManager(store, &opts)
		if err != nil {
			log.Fatal(err)
		}
		w := httptest.NewRecorder()
		if _, err := sessions.Start(w, httptest.NewRequest(http.MethodPost, "/login", nil), User{ID: 42}); err != nil {
			log.Fatal(err)
		}
		_, attributes, _ := strings.Cut(w.Header().Get("Set-Cookie"), "; ")
		fmt.Println(attributes)
	}
	// Output:
	// Path=/; Domain=shop.example; HttpOnly; Secure; SameSite=Lax
	// Path=/; HttpOnly; Secure; SameSite=None; Partitioned
}

// A page with the devices on which the user is logged in.
func ExampleManager_List() {
	client := redis.NewClient(&redis.Options{Addr: addr})
	defer client.Close()
	store, err := session.New[User](client, &session.Options{Prefix: "shop:", UserField: "user_id", MaxPerUser: 5})
	if err != nil {
		log.Fatal(err)
	}
	sessions, err := session.NewManager(store, nil)
	if err != nil {
		log.Fatal(err)
	}
	check := func(w http.ResponseWriter, err error) {
		if err != nil {
			http.Error(w, "try again later", http.StatusServiceUnavailable)
		}
	}

	mux := http.NewServeMux()
	mux.HandleFunc("GET /devices", func(w http.ResponseWriter, r *http.Request) {
		list, err := sessions.List(r.Context())
		for range list { // each has an ID, CreatedAt and LastSeen
			fmt.Fprint(w, "device ")
		}
		check(w, err)
	})
	mux.HandleFunc("DELETE /devices/{id}", func(w http.ResponseWriter, r *http.Request) {
		err := sessions.EndByID(r.Context(), r.PathValue("id"))
		if errors.Is(err, session.ErrNotFound) {
			http.NotFound(w, r)
			return
		}
		check(w, err)
	})
	mux.HandleFunc("POST /password", func(w http.ResponseWriter, r *http.Request) {
		// After the new password has been stored, other devices have to log in again.
		if err := sessions.EndOthers(r.Context()); err != nil {
			check(w, err)
			return
		}
		_, err := sessions.Rotate(w, r)
		check(w, err)
	})
	mux.HandleFunc("DELETE /devices", func(w http.ResponseWriter, r *http.Request) { check(w, sessions.EndAll(w, r)) })
	mux.HandleFunc("POST /login", func(w http.ResponseWriter, r *http.Request) {
		_, err := sessions.Start(w, r, User{ID: 42})
		check(w, err)
	})
	handler := sessions.Middleware(mux)

	browse(handler, "POST /login")
	browse(handler, "POST /login", "GET /devices", "DELETE /devices/unknown", "POST /password", "GET /devices", "DELETE /devices")
	// Output:
	// POST /login: 200
	// POST /login: 200
	// GET /devices: 200 device device
	// DELETE /devices/unknown: 404 404 page not found
	// POST /password: 200
	// GET /devices: 200 device
	// DELETE /devices: 200
}
