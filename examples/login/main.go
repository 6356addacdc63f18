// Login is a web shop with a login form, a "remember me" box, a cart and a logout. It needs a Redis
// on localhost.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"log/slog"
	"net/http"
	"time"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/session"
)

type User struct {
	ID   int64  `redis:"user_id"`
	Name string `redis:"name"`
	Role string `redis:"role"`
}

// A Cart has a session of its own, so that it is still there when the login has timed out.
type Cart struct {
	Items []string `redis:"items,json"`
}

func main() {
	rdb, err := redispatterns.Connect(context.Background(), "localhost:6379")
	if err != nil {
		log.Fatal(err)
	}
	// Insecure allows http on localhost. In production, pass nil instead.
	handler, err := newShop(rdb, &session.ManagerOptions{Insecure: true})
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(http.ListenAndServe("localhost:8080", handler))
}

func newShop(rdb redispatterns.Client, opts *session.ManagerOptions) (http.Handler, error) {
	store, err := session.New[User](rdb, &session.Options{UserField: "user_id", RememberLifetime: 90 * 24 * time.Hour})
	if err != nil {
		return nil, err
	}
	sessions, err := session.NewManager(store, opts)
	if err != nil {
		return nil, err
	}
	cartStore, err := session.New[Cart](rdb, &session.Options{Prefix: "session:cart:"})
	if err != nil {
		return nil, err
	}
	carts, err := session.NewManager(cartStore, &session.ManagerOptions{Cookie: "cart", Insecure: opts != nil && opts.Insecure})
	if err != nil {
		return nil, err
	}

	mux := http.NewServeMux()
	mux.Handle("GET /{$}", carts.Middleware(home(sessions, carts)))
	mux.Handle("POST /login", login(sessions))
	mux.Handle("POST /logout", logout(sessions, carts))
	mux.Handle("POST /cart", sessions.RequireUser(carts.Middleware(addToCart(carts))))

	csrf := http.NewCrossOriginProtection()
	return csrf.Handler(sessions.Middleware(mux)), nil
}

func login(sessions *session.Manager[User]) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		user, ok := checkPassword(r.FormValue("name"), r.FormValue("password"))
		if !ok {
			http.Error(w, "wrong name or password", http.StatusUnauthorized)
			return
		}
		var err error
		if r.FormValue("remember") != "" {
			_, err = sessions.Remember(w, r, user, 30*24*time.Hour)
		} else {
			_, err = sessions.Start(w, r, user)
		}
		if err != nil {
			fail(w, r, err)
			return
		}
		http.Redirect(w, r, "/", http.StatusSeeOther)
	}
}

func logout(sessions *session.Manager[User], carts *session.Manager[Cart]) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if err := errors.Join(sessions.End(w, r), carts.End(w, r)); err != nil {
			fail(w, r, err)
			return
		}
		http.Redirect(w, r, "/", http.StatusSeeOther)
	}
}

func home(sessions *session.Manager[User], carts *session.Manager[Cart]) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		items := 0
		if cart, err := carts.Get(r.Context()); err == nil {
			items = len(cart.Data.Items)
		} else if !errors.Is(err, session.ErrNotFound) {
			fail(w, r, err)
			return
		}
		w.Header().Set("Cache-Control", "no-store") // or the back button shows the page after a logout
		sess, err := sessions.Get(r.Context())
		switch {
		case errors.Is(err, session.ErrNotFound):
			fmt.Fprintln(w, "hello, stranger")
		case err != nil:
			fail(w, r, err)
		default:
			fmt.Fprintf(w, "hello, %s: %d items\n", sess.Data.Name, items)
		}
	}
}

func addToCart(carts *session.Manager[Cart]) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		sess, err := carts.Get(r.Context())
		if errors.Is(err, session.ErrNotFound) {
			sess, err = carts.Remember(w, r, Cart{}, 30*24*time.Hour)
		}
		if err == nil {
			err = sess.Update(r.Context(), func(cart *Cart) error {
				cart.Items = append(cart.Items, r.FormValue("item"))
				return nil
			})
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

// checkPassword stands for a query of your database.
func checkPassword(name, password string) (User, bool) {
	return User{ID: 42, Name: name, Role: "member"}, password != ""
}
