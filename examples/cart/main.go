// Cart is a shop in which a guest's cart survives the login and a restart of the browser, with flash
// messages. It needs a Redis on localhost.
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
	ID int64 `redis:"user_id"`
}

type Visitor struct {
	Cart  []string `redis:"cart,json"`
	Flash string   `redis:"flash,omitempty"`
}

func main() {
	rdb, err := redispatterns.Connect(context.Background(), "localhost:6379")
	if err != nil {
		log.Fatal(err)
	}
	handler, err := newShop(rdb, true)
	if err != nil {
		log.Fatal(err)
	}
	log.Fatal(http.ListenAndServe("localhost:8080", handler))
}

func newShop(rdb redispatterns.Client, onLocalhost bool) (http.Handler, error) {
	store, err := session.New[User](rdb, &session.Options{UserField: "user_id"})
	if err != nil {
		return nil, err
	}
	sessions, err := session.NewManager(store, &session.ManagerOptions{Insecure: onLocalhost})
	if err != nil {
		return nil, err
	}
	visitorStore, err := session.New[Visitor](rdb, &session.Options{Prefix: "session:visitor:"})
	if err != nil {
		return nil, err
	}
	visitors, err := session.NewManager(visitorStore, &session.ManagerOptions{Cookie: "visitor", Insecure: onLocalhost})
	if err != nil {
		return nil, err
	}

	mux := http.NewServeMux()
	mux.Handle("POST /cart", addToCart(visitors))
	mux.Handle("GET /cart", showCart(visitors))
	mux.Handle("GET /checkout", sessions.RequireUser(showCart(visitors)))
	mux.HandleFunc("POST /login", func(w http.ResponseWriter, r *http.Request) {
		// Check the password here.
		if _, err := sessions.Start(w, r, User{ID: 42}); err != nil {
			fail(w, r, err)
		}
	})
	mux.HandleFunc("POST /logout", func(w http.ResponseWriter, r *http.Request) {
		if err := errors.Join(sessions.End(w, r), visitors.End(w, r)); err != nil {
			fail(w, r, err)
		}
	})
	return http.NewCrossOriginProtection().Handler(sessions.Middleware(visitors.Middleware(mux))), nil
}

func addToCart(visitors *session.Manager[Visitor]) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		sess, err := visitors.Get(r.Context())
		if errors.Is(err, session.ErrNotFound) {
			sess, err = visitors.Remember(w, r, Visitor{}, 30*24*time.Hour)
		}
		if err == nil {
			err = sess.Update(r.Context(), func(visitor *Visitor) error {
				visitor.Cart = append(visitor.Cart, r.FormValue("item"))
				visitor.Flash = "Added to your cart."
				return nil
			})
		}
		if err != nil {
			fail(w, r, err)
			return
		}
		http.Redirect(w, r, "/cart", http.StatusSeeOther)
	}
}

func showCart(visitors *session.Manager[Visitor]) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		sess, err := visitors.Get(r.Context())
		var flash string
		if err == nil && sess.Data.Flash != "" {
			err = sess.Update(r.Context(), func(visitor *Visitor) error {
				flash, visitor.Flash = visitor.Flash, ""
				return nil
			})
		}
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		switch {
		case errors.Is(err, session.ErrNotFound):
			fmt.Fprintln(w, "Your cart is empty.")
		case err != nil:
			fail(w, r, err)
		default:
			fmt.Fprintln(w, sess.Data.Cart, flash)
		}
	}
}

func fail(w http.ResponseWriter, r *http.Request, err error) {
	if errors.Is(err, session.ErrTooLarge) {
		http.Error(w, "your cart is full", http.StatusRequestEntityTooLarge)
		return
	}
	slog.ErrorContext(r.Context(), "session", "err", err)
	http.Error(w, "try again later", http.StatusServiceUnavailable)
}
