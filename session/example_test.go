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

	"github.com/redispatterns/redispatterns/memredis"
	"github.com/redispatterns/redispatterns/session"
)

type User struct {
	ID    int64    `redis:"user_id"`
	Role  string   `redis:"role"`
	Items []string `redis:"items,json"`
}

// browse sends requests like a browser that keeps its cookie, and prints the responses.
func browse(handler http.Handler, requests ...string) {
	var cookies []*http.Cookie
	for _, request := range requests {
		method, path, _ := strings.Cut(request, " ")
		w, r := httptest.NewRecorder(), httptest.NewRequest(method, path, nil)
		for _, cookie := range cookies {
			r.AddCookie(cookie)
		}
		handler.ServeHTTP(w, r)
		if set := w.Result().Cookies(); len(set) > 0 {
			cookies = set
		}
		fmt.Println(strings.TrimSpace(fmt.Sprintf("%s: %d %s", request, w.Code, w.Body)))
	}
}

// A web application: login, logout and a page for users.
func Example() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	store, err := session.New[User](rdb, &session.Options{UserField: "user_id"})
	if err != nil {
		log.Fatal(err)
	}
	sessions, err := session.NewManager(store, nil)
	if err != nil {
		log.Fatal(err)
	}

	mux := http.NewServeMux()
	mux.HandleFunc("POST /login", func(w http.ResponseWriter, r *http.Request) {
		// Check the password here.
		if _, err := sessions.Start(w, r, User{ID: 42, Role: "member"}); err != nil {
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

	browse(sessions.Middleware(mux), "GET /me", "POST /login", "GET /me", "POST /logout", "GET /me")
	// Output:
	// GET /me: 401 Unauthorized
	// POST /login: 200
	// GET /me: 200 hello, user 42
	// POST /logout: 200
	// GET /me: 401 Unauthorized
}

// Only ErrNotFound means that there is no session. An outage must not look like a logout.
func ExampleStore_Load() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	store, err := session.New[User](rdb, nil)
	if err != nil {
		log.Fatal(err)
	}
	sess, err := store.Start(ctx, User{ID: 42, Role: "member"})
	if err != nil {
		log.Fatal(err)
	}

	greet := func(token string) {
		switch sess, err := store.Load(ctx, token); {
		case errors.Is(err, session.ErrNotFound):
			fmt.Println("please log in")
		case err != nil:
			fmt.Println("try again later")
		default:
			fmt.Println("hello, user", sess.Data.ID)
		}
	}
	greet(sess.Token())
	greet("a forged token")
	rdb.SetDown(true)
	greet(sess.Token())
	// Output:
	// hello, user 42
	// please log in
	// try again later
}

// A gRPC service logs in an app, which then presents the token with each call.
func ExampleStore_Remember() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	store, err := session.New[User](rdb, &session.Options{UserField: "user_id"})
	if err != nil {
		log.Fatal(err)
	}

	sess, err := store.Remember(ctx, User{ID: 42}, 30*24*time.Hour)
	if err != nil {
		log.Fatal(err)
	}
	sess, err = store.Load(ctx, sess.Token())
	if err != nil {
		log.Fatal(err)
	}
	fmt.Printf("user %d stays logged in for %.0f days without use\n", sess.Data.ID, time.Until(sess.ExpiresAt).Hours()/24)
	// Output: user 42 stays logged in for 30 days without use
}

// For support, an administrator looks up a session that a log entry names.
func ExampleStore_ByID() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	store, err := session.New[User](rdb, nil)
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
	fmt.Printf("the session belongs to user %d, a %s\n", found.Data.ID, found.Data.Role)
	// Output: the session belongs to user 42, a member
}

// After an incident, all administrators have to log in again.
func ExampleStore_All() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	store, err := session.New[User](rdb, nil)
	if err != nil {
		log.Fatal(err)
	}
	for _, user := range []User{{ID: 1, Role: "admin"}, {ID: 2, Role: "member"}} {
		if _, err := store.Start(ctx, user); err != nil {
			log.Fatal(err)
		}
	}

	for sess, err := range store.All(ctx) {
		if err != nil {
			log.Fatal(err)
		}
		if sess.Data.Role == "admin" {
			if err := sess.End(ctx); err != nil {
				log.Fatal(err)
			}
			fmt.Println("logged out user", sess.Data.ID)
		}
	}
	// Output: logged out user 1
}

// After a change of role, all sessions of the user get the new one.
func ExampleStore_UpdateAll() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	store, err := session.New[User](rdb, &session.Options{UserField: "user_id"})
	if err != nil {
		log.Fatal(err)
	}
	for range 2 { // a phone and a laptop
		if _, err := store.Start(ctx, User{ID: 42, Role: "admin"}); err != nil {
			log.Fatal(err)
		}
	}

	// In a handler, the sessions must change even if the client hangs up.
	err = store.UpdateAll(context.WithoutCancel(ctx), "42", func(u *User) error {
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
	for i, sess := range list {
		fmt.Printf("device %d: %s\n", i+1, sess.Data.Role)
	}
	// Output:
	// device 1: member
	// device 2: member
}

// An administrator blocks a user.
func ExampleStore_EndAll() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	store, err := session.New[User](rdb, &session.Options{UserField: "user_id"})
	if err != nil {
		log.Fatal(err)
	}
	sess, err := store.Start(ctx, User{ID: 42, Role: "member"})
	if err != nil {
		log.Fatal(err)
	}

	// In a handler, the sessions must end even if the client hangs up.
	if err := store.EndAll(context.WithoutCancel(ctx), "42"); err != nil {
		log.Fatal(err)
	}
	if _, err := store.Load(ctx, sess.Token()); errors.Is(err, session.ErrNotFound) {
		fmt.Println("user 42 is logged out")
	}
	// Output: user 42 is logged out
}

// Two requests at the same time change different fields. Both changes are saved.
func ExampleSession_Save() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	store, err := session.New[User](rdb, nil)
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
	if err := errors.Join(sess.Save(ctx), other.Save(ctx), sess.Reload(ctx)); err != nil {
		log.Fatal(err)
	}
	fmt.Println("role:", sess.Data.Role, "items:", sess.Data.Items)
	// Output: role: admin items: [apple]
}

// The errors of Save tell whether the change was stored.
func ExampleSession_Save_errors() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	store, err := session.New[User](rdb, &session.Options{MaxBytes: 1024})
	if err != nil {
		log.Fatal(err)
	}
	sess, err := store.Start(ctx, User{ID: 42, Role: "member"})
	if err != nil {
		log.Fatal(err)
	}

	sess.Data.Items = slices.Repeat([]string{"apple"}, 1000)
	switch err := sess.Save(ctx); {
	case err == nil:
		fmt.Println("saved")
	case errors.Is(err, session.ErrNotFound):
		fmt.Println("please log in")
	case errors.Is(err, session.ErrTooLarge):
		fmt.Println("the list is full")
	case errors.Is(err, session.ErrConflict):
		fmt.Println("not saved, please try again")
	case errors.Is(err, session.ErrNoReply):
		fmt.Println("please check whether your list has changed")
	default:
		fmt.Println("try again later")
	}
	// Output: the list is full
}

// Two requests at the same time add to a list. With Save, the second would overwrite the first.
func ExampleSession_Update() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	store, err := session.New[User](rdb, nil)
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

	add := func(item string) func(*User) error {
		return func(u *User) error {
			u.Items = append(u.Items, item)
			return nil
		}
	}
	if err := errors.Join(other.Update(ctx, add("apple")), sess.Update(ctx, add("pear"))); err != nil {
		log.Fatal(err)
	}
	fmt.Println("items:", sess.Data.Items)
	// Output: items: [apple pear]
}

// A user who gains privileges gets a new token, so that a stolen one does not gain them too.
func ExampleSession_Rotate() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	store, err := session.New[User](rdb, nil)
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
	if _, err := store.Load(ctx, before); errors.Is(err, session.ErrNotFound) {
		fmt.Println("the old token opens nothing")
	}
	if sess, err := store.Load(ctx, sess.Token()); err == nil {
		fmt.Println("the new token opens the session of an", sess.Data.Role)
	}
	// Output:
	// the old token opens nothing
	// the new token opens the session of an admin
}

// An event stream notices a logout, without keeping the session alive.
func ExampleSession_Reload() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	store, err := session.New[User](rdb, nil)
	if err != nil {
		log.Fatal(err)
	}
	sess, err := store.Start(ctx, User{ID: 42, Role: "member"})
	if err != nil {
		log.Fatal(err)
	}
	stream, err := store.Peek(ctx, sess.Token())
	if err != nil {
		log.Fatal(err)
	}

	if err := sess.End(ctx); err != nil { // in another request
		log.Fatal(err)
	}
	if errors.Is(stream.Reload(ctx), session.ErrNotFound) {
		fmt.Println("the user has logged out: close the stream")
	}
	// Output: the user has logged out: close the stream
}

// A bank keeps its sessions short.
func ExampleOptions() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	store, err := session.New[User](rdb, &session.Options{
		IdleTimeout: 5 * time.Minute,
		Lifetime:    time.Hour,
		Grace:       10 * time.Second, // for requests that the browser sent before a Rotate
	})
	if err != nil {
		log.Fatal(err)
	}
	sess, err := store.Start(ctx, User{ID: 42})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println("without use, the session ends after", sess.ExpiresAt.Sub(sess.LastSeen))
	if time.Since(sess.CreatedAt) < 10*time.Minute {
		fmt.Println("the login is recent enough for a payment")
	}
	// Output:
	// without use, the session ends after 5m0s
	// the login is recent enough for a payment
}

// The first login is valid for all subdomains of a shop. The second also works on pages that other
// sites show in a frame.
func ExampleManagerOptions() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	store, err := session.New[User](rdb, nil)
	if err != nil {
		log.Fatal(err)
	}
	for _, opts := range []session.ManagerOptions{{Domain: "shop.example"}, {Partitioned: true}} {
		sessions, err := session.NewManager(store, &opts)
		if err != nil {
			log.Fatal(err)
		}
		w := httptest.NewRecorder()
		if _, err := sessions.Start(w, httptest.NewRequest("POST", "/login", nil), User{ID: 42}); err != nil {
			log.Fatal(err)
		}
		_, attributes, _ := strings.Cut(w.Header().Get("Set-Cookie"), "; ")
		fmt.Println(attributes)
	}
	// Output:
	// Path=/; Domain=shop.example; HttpOnly; Secure; SameSite=Lax
	// Path=/; HttpOnly; Secure; SameSite=None; Partitioned
}

// "Remember me" lasts for 30 days without use, and for 90 days at most.
func ExampleManager_Remember() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	store, err := session.New[User](rdb, &session.Options{UserField: "user_id", RememberLifetime: 90 * 24 * time.Hour})
	if err != nil {
		log.Fatal(err)
	}
	sessions, err := session.NewManager(store, nil)
	if err != nil {
		log.Fatal(err)
	}

	w, r := httptest.NewRecorder(), httptest.NewRequest("POST", "/login", nil)
	if _, err := sessions.Remember(w, r, User{ID: 42}, 30*24*time.Hour); err != nil {
		log.Fatal(err)
	}
	fmt.Println("the browser keeps the cookie for", w.Result().Cookies()[0].MaxAge/(24*60*60), "days")
	// Output: the browser keeps the cookie for 90 days
}

// A test of a handler logs in with two lines.
func ExampleManager_Cookie() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	store, err := session.New[User](rdb, &session.Options{UserField: "user_id"})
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

// A visitor gets a session only when there is something to store. Guests have a Manager of their own,
// so that a login does not end their session.
func ExampleManager_GetOrStart() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	type Visitor struct {
		Theme string `redis:"theme"`
	}
	store, err := session.New[Visitor](rdb, &session.Options{Prefix: "session:visitor:"})
	if err != nil {
		log.Fatal(err)
	}
	visitors, err := session.NewManager(store, &session.ManagerOptions{Cookie: "__Host-visitor"})
	if err != nil {
		log.Fatal(err)
	}

	mux := http.NewServeMux()
	mux.HandleFunc("PUT /theme/{name}", func(w http.ResponseWriter, r *http.Request) {
		sess, err := visitors.GetOrStart(w, r)
		if err == nil {
			sess.Data.Theme = r.PathValue("name")
			err = sess.Save(r.Context())
		}
		if err != nil {
			http.Error(w, "try again later", http.StatusServiceUnavailable)
		}
	})
	mux.Handle("GET /theme", visitors.Require(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if sess, err := visitors.Get(r.Context()); err == nil { // Require has loaded it
			fmt.Fprint(w, sess.Data.Theme)
		}
	})))

	browse(visitors.Middleware(mux), "PUT /theme/dark", "GET /theme")
	// Output:
	// PUT /theme/dark: 200
	// GET /theme: 200 dark
}

// Routes for users and for administrators.
func ExampleManager_RequireFunc() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	store, err := session.New[User](rdb, &session.Options{UserField: "user_id"})
	if err != nil {
		log.Fatal(err)
	}
	sessions, err := session.NewManager(store, nil)
	if err != nil {
		log.Fatal(err)
	}
	page := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, "welcome") })

	mux := http.NewServeMux()
	mux.HandleFunc("POST /login", func(w http.ResponseWriter, r *http.Request) {
		if _, err := sessions.Start(w, r, User{ID: 42, Role: "member"}); err != nil {
			http.Error(w, "try again later", http.StatusServiceUnavailable)
		}
	})
	adminsOnly := sessions.RequireFunc(func(user User) bool { return user.Role == "admin" })
	mux.Handle("GET /account", sessions.RequireUser(page))
	mux.Handle("GET /admin", adminsOnly(page))
	// A page polls this route, which must not keep its user logged in.
	mux.Handle("GET /notifications", sessions.Passive(sessions.RequireUser(page)))

	browse(sessions.Middleware(mux), "GET /account", "POST /login", "GET /account", "GET /admin")
	// Output:
	// GET /account: 401 Unauthorized
	// POST /login: 200
	// GET /account: 200 welcome
	// GET /admin: 403 Forbidden
}

// A user who has lost a phone logs out all other devices.
func ExampleManager_EndOthers() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	ctx := context.Background()
	store, err := session.New[User](rdb, &session.Options{UserField: "user_id"})
	if err != nil {
		log.Fatal(err)
	}
	sessions, err := session.NewManager(store, nil)
	if err != nil {
		log.Fatal(err)
	}
	if _, err := store.Start(ctx, User{ID: 42}); err != nil { // the phone
		log.Fatal(err)
	}

	mux := http.NewServeMux()
	mux.HandleFunc("POST /login", func(w http.ResponseWriter, r *http.Request) {
		if _, err := sessions.Start(w, r, User{ID: 42}); err != nil {
			http.Error(w, "try again later", http.StatusServiceUnavailable)
		}
	})
	mux.Handle("GET /devices", sessions.RequireUser(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		list, err := sessions.List(r.Context()) // each has an ID, CreatedAt and LastSeen
		if err != nil {
			http.Error(w, "try again later", http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, "devices:", len(list))
	})))
	mux.Handle("DELETE /devices", sessions.RequireUser(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := sessions.EndOthers(r.Context()); err != nil {
			http.Error(w, "try again later", http.StatusServiceUnavailable)
		}
	})))

	browse(sessions.Middleware(mux), "POST /login", "GET /devices", "DELETE /devices", "GET /devices")
	// Output:
	// POST /login: 200
	// GET /devices: 200 devices: 2
	// DELETE /devices: 200
	// GET /devices: 200 devices: 1
}

// An audit log of a user who logs in on a second device, although only one is allowed.
func ExampleObserver() {
	rdb := memredis.New() // in production: redispatterns.Connect
	defer rdb.Close()
	audit := session.ObserverFunc(func(_ context.Context, event session.Event) {
		switch event.Kind {
		case session.Started, session.Assigned, session.Rotated, session.Ended, session.Displaced:
			fmt.Println("session of user", event.User, event.Kind)
		case session.Failed, session.Unavailable:
			fmt.Println("trouble with Redis:", event.Err)
		}
	})
	store, err := session.New[User](rdb, &session.Options{UserField: "user_id", MaxPerUser: 1, Observer: audit})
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
