package routers

import (
	"net/http"

	"github.com/go-chi/chi/v5"

	"github.com/redispatterns/redispatterns/session"
)

func withChi(sessions *session.Manager[User], perIP, perUser middleware) http.Handler {
	r := chi.NewRouter()
	r.Use(perIP, sessions.Middleware)
	api := r.With(sessions.RequireUser, perUser)
	r.Post("/login", func(w http.ResponseWriter, r *http.Request) {
		if _, err := sessions.Start(w, r, User{Name: r.FormValue("name")}); err != nil {
			http.Error(w, "try again later", http.StatusServiceUnavailable)
		}
	})
	api.Get("/api/me", func(w http.ResponseWriter, r *http.Request) {
		sess, err := sessions.Get(r.Context())
		if err != nil {
			http.Error(w, "try again later", http.StatusServiceUnavailable)
			return
		}
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		_, _ = w.Write([]byte(sess.Data.Name))
	})
	return r
}
