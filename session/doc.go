// Package session provides server-side HTTP sessions with idle and absolute timeouts. A
// session is a Redis hash whose fields are those of a struct that you define. The browser
// holds a random token in a cookie that is Secure, HttpOnly and SameSite=Lax.
//
//	type User struct {
//		ID   int64  `redis:"user_id"`
//		Role string `redis:"role"`
//	}
//
//	store, err := session.New[User](client, &session.Options{UserField: "user_id"})
//	...
//	sessions, err := session.NewManager(store, nil)
//	...
//	mux.Handle("GET /account", sessions.RequireUser(account))
//	http.ListenAndServe(addr, sessions.Middleware(mux))
//
// Handlers call [Manager.Start] at login, [Manager.Get] to read the session and
// [Manager.End] at logout. To change a session, they call [Session.Save] or
// [Session.Update], an atomic read-modify-write.
//
// Only Start, Remember and Rotate issue a new token, which prevents session fixation. Do
// not log a user in by saving the user field.
//
// A session whose user field is zero belongs to a guest. [Manager.GetOrStart] starts one
// for a preference or a flash message. [Manager.RequireUser] and [Manager.RequireFunc] keep
// guests out.
//
// Without net/http, as in gRPC, call [Store.Start] or [Store.Remember], pass
// [Session.Token] to the client, and call [Store.Load] for each request.
//
// Concurrent requests that change different fields do not overwrite each other. A
// session that has ended stays ended, even if a slow request saves it afterwards.
//
// [ErrNotFound] means that there is no session. Any other error, such as an outage of
// Redis, says nothing about the session: respond with status 503, not with the login page.
//
// The guide has a recipe for each common task:
// https://github.com/redispatterns/redispatterns/blob/main/docs/sessions.md
package session
