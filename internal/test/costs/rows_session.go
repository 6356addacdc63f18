package main

import (
	"net/http"
	"net/http/httptest"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/session"
)

type visitor struct {
	User  string `redis:"user_id"`
	Role  string `redis:"role"`
	Views int    `redis:"views"`
}

func sessionRows() (all []row) {
	type site struct {
		*session.Store[visitor]
		manager  *session.Manager[visitor]
		sessions []*session.Session[visitor]
	}
	add := func(name string, loggedIn bool, maxPerUser int, call func(site, int)) {
		all = append(all, row{"session: " + name, func(db *redis.Client, n int) (func(int), int) {
			s := site{Store: must(session.New[visitor](db, &session.Options{UserField: "user_id", MaxPerUser: maxPerUser, Timeout: patience}))}
			s.manager = must(session.NewManager(s.Store, &session.ManagerOptions{Cookie: "id", Insecure: true}))
			for i := 0; loggedIn && i < n; i++ {
				s.sessions = append(s.sessions, must(s.Start(ctx, visitor{User: user(i), Role: "member"})))
			}
			return func(i int) { call(s, i) }, n
		}})
	}
	login := func(s site, i int) { must(s.Start(ctx, visitor{User: user(i), Role: "member"})) }
	request := func(handle func(*session.Manager[visitor], http.ResponseWriter, *http.Request) error) func(site, int) {
		return func(s site, i int) {
			r := httptest.NewRequest("POST", "/", nil)
			r.AddCookie(&http.Cookie{Name: "id", Value: s.sessions[i].Token()})
			s.manager.Middleware(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				check(handle(s.manager, w, r))
			})).ServeHTTP(httptest.NewRecorder(), r)
		}
	}
	add("start a guest", false, 0, func(s site, _ int) { must(s.Start(ctx, visitor{Role: "guest"})) })
	add("login", false, 0, login)
	add("login beyond MaxPerUser", true, 1, login)
	add("Load", true, 0, func(s site, i int) { must(s.Load(ctx, s.sessions[i].Token())) })
	add("Save", true, 0, func(s site, i int) { s.sessions[i].Data.Views++; check(s.sessions[i].Save(ctx)) })
	add("Rotate", true, 0, func(s site, i int) { check(s.sessions[i].Rotate(ctx)) })
	add("List", true, 0, func(s site, i int) { must(s.List(ctx, user(i))) })
	add("logout request", true, 0, request((*session.Manager[visitor]).End))
	add("logout everywhere request", true, 0, request((*session.Manager[visitor]).EndAll))
	return append(all, row{"session: Load after a pause", func(db *redis.Client, n int) (func(int), int) {
		s := must(session.New[visitor](db, &session.Options{UserField: "user_id", Timeout: patience}))
		var tokens []string
		for i := range n {
			started := must(s.Start(ctx, visitor{User: user(i), Role: "member"}))
			check(db.Expire(ctx, "session:"+started.ID, 20*time.Minute).Err()) // Ten of its 30 minutes have passed.
			tokens = append(tokens, started.Token())
		}
		return func(i int) { must(s.Load(ctx, tokens[i])) }, n
	}})
}
