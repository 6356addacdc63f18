package contenders

import (
	"errors"
	"io"
	"net/http"

	"github.com/redispatterns/redispatterns/internal/test/peerbench/bench"
	"github.com/redispatterns/redispatterns/session"
)

func init() {
	const (
		store   = "Store, with a cookie as by hand"
		manager = "Manager, which keeps the cookie"
		idle    = "; no renewal is due in this table"
	)
	bench.Register(&bench.SessionRequests, bench.Contender[bench.SessionConfig, bench.SessionStore]{
		Name: bench.Ours, Note: store, New: newSessions(plain),
	}, bench.Contender[bench.SessionConfig, bench.SessionStore]{
		Name: bench.Ours + bench.WithBatch, Note: store, Merges: true, New: newSessions(batching),
	}, bench.Contender[bench.SessionConfig, bench.SessionStore]{
		Name: bench.Ours + bench.WithNewClient, Note: store, New: newSessions(newClient()),
	}, bench.Contender[bench.SessionConfig, bench.SessionStore]{
		Name: bench.Ours + " Manager", Note: manager, New: newManaged(plain),
	})
	bench.Register(&bench.SessionReads, bench.Contender[bench.SessionConfig, bench.SessionStore]{
		Name: bench.Ours, Note: store + idle, New: newSessions(plain),
	}, bench.Contender[bench.SessionConfig, bench.SessionStore]{
		Name: bench.Ours + bench.WithBatch, Note: store + idle, Merges: true, New: newSessions(batching),
	}, bench.Contender[bench.SessionConfig, bench.SessionStore]{
		Name: bench.Ours + bench.WithNewClient, Note: store + idle, New: newSessions(newClient()),
	}, bench.Contender[bench.SessionConfig, bench.SessionStore]{
		Name: bench.Ours + " Manager", Note: manager + idle, New: newManaged(plain),
	})
}

// visitor is the data of a session.
type visitor struct {
	UserID   string `redis:"user_id"`
	Username string `redis:"username"`
	Role     string `redis:"role"`
}

func openStore(open connect, c bench.SessionConfig) (*session.Store[visitor], func() error, error) {
	db, close, err := open(c.Conn)
	if err != nil {
		return nil, nil, err
	}
	store, err := session.New[visitor](db, &session.Options{IdleTimeout: c.TTL})
	return store, close, err
}

func newSessions(open connect) func(bench.SessionConfig) (bench.SessionStore, error) {
	return func(c bench.SessionConfig) (bench.SessionStore, error) {
		store, close, err := openStore(open, c)
		return &ourSessions{store, close}, err
	}
}

type ourSessions struct {
	store *session.Store[visitor]
	close func() error
}

func (s *ourSessions) Close() error { return s.close() }

func (s *ourSessions) Handler(app bench.SessionApp) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		ctx := r.Context()
		cookie, err := r.Cookie("sid")
		if err != nil {
			fresh := &ourSession{}
			body := app(fresh)
			sess, err := s.store.Start(ctx, fresh.Data)
			if err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
				return
			}
			http.SetCookie(w, sessionCookie(sess.Token()))
			_, _ = io.WriteString(w, body)
			return
		}
		sess, err := s.store.Load(ctx, cookie.Value)
		respond(w, r, sess, err, app)
	})
}

// respond calls app with the session, and saves what has changed.
func respond(w http.ResponseWriter, r *http.Request, sess *session.Session[visitor], err error, app bench.SessionApp) {
	if err == nil {
		before := sess.Data
		body := app((*ourSession)(sess))
		if sess.Data != before {
			err = sess.Save(r.Context())
		}
		if err == nil {
			_, _ = io.WriteString(w, body)
			return
		}
	}
	http.Error(w, err.Error(), http.StatusInternalServerError)
}

type managedSessions struct {
	manager *session.Manager[visitor]
	close   func() error
}

func newManaged(open connect) func(bench.SessionConfig) (bench.SessionStore, error) {
	return func(c bench.SessionConfig) (bench.SessionStore, error) {
		store, close, err := openStore(open, c)
		if err != nil {
			return nil, err
		}
		m, err := session.NewManager(store, &session.ManagerOptions{Insecure: true})
		return &managedSessions{m, close}, err
	}
}

func (s *managedSessions) Close() error { return s.close() }

func (s *managedSessions) Handler(app bench.SessionApp) http.Handler {
	return s.manager.Middleware(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		sess, err := s.manager.Get(r.Context())
		if errors.Is(err, session.ErrNotFound) {
			fresh := &ourSession{}
			body := app(fresh)
			if _, err := s.manager.Start(w, r, fresh.Data); err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
				return
			}
			_, _ = io.WriteString(w, body)
			return
		}
		respond(w, r, sess, err, app)
	}))
}

// ourSession implements bench.Session.
type ourSession session.Session[visitor]

func (s *ourSession) field(name string) *string {
	switch name {
	case bench.UserID:
		return &s.Data.UserID
	case bench.Username:
		return &s.Data.Username
	case bench.Role:
		return &s.Data.Role
	}
	panic("no field " + name)
}

func (s *ourSession) Get(name string) string { return *s.field(name) }

func (s *ourSession) Set(name, value string) { *s.field(name) = value }
