// Session is the shortest service with a login. It needs a Redis on localhost.
package main

import (
	"context"
	"fmt"
	"log"
	"net/http"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/session"
)

type User struct {
	Name string `redis:"name"`
}

func main() {
	rdb, err := redispatterns.Connect(context.Background(), "localhost:6379")
	if err != nil {
		log.Fatal(err)
	}
	store, err := session.New[User](rdb, &session.Options{UserField: "name"})
	if err != nil {
		log.Fatal(err)
	}
	sessions, err := session.NewManager(store, &session.ManagerOptions{Insecure: true}) // only for http://localhost
	if err != nil {
		log.Fatal(err)
	}
	http.HandleFunc("POST /login", func(w http.ResponseWriter, r *http.Request) {
		// Check the password here.
		if _, err := sessions.Start(w, r, User{Name: r.FormValue("name")}); err != nil {
			http.Error(w, "try again later", http.StatusServiceUnavailable)
		}
	})
	http.Handle("GET /me", sessions.RequireUser(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		sess, err := sessions.Get(r.Context())
		if err != nil {
			http.Error(w, "try again later", http.StatusServiceUnavailable)
			return
		}
		fmt.Fprintln(w, "hello,", sess.Data.Name)
	})))
	log.Fatal(http.ListenAndServe("localhost:8080", nil))
}
