package sessionadapters

import (
	"bytes"
	"context"
	"encoding/gob"
	"errors"
	"net/http"
	"time"

	"github.com/gorilla/sessions"

	"github.com/redispatterns/redispatterns/session"
)

// Gorilla is a store for github.com/gorilla/sessions. The ID of a session there is the token here.
//
// With a positive MaxAge, a session lasts that long after its last Save, like its cookie, and at most
// for the Store's RememberLifetime in all. With MaxAge 0 it has the timeouts of the Store.
type Gorilla struct {
	Store   *session.Store[GorillaRecord]
	Options sessions.Options // of the cookies
}

// GorillaRecord is the data of a session: all values, encoded with encoding/gob.
type GorillaRecord struct {
	Values []byte `redis:"values"`
	MaxAge int    `redis:"max_age,omitempty"` // in seconds
}

// Get implements sessions.Store.
func (g *Gorilla) Get(r *http.Request, name string) (*sessions.Session, error) {
	return sessions.GetRegistry(r).Get(g, name)
}

// New implements sessions.Store.
func (g *Gorilla) New(r *http.Request, name string) (*sessions.Session, error) {
	s := sessions.NewSession(g, name)
	options := g.Options
	s.Options, s.IsNew = &options, true
	cookie, err := r.Cookie(name)
	if err != nil {
		return s, nil
	}
	stored, err := g.Store.Peek(r.Context(), cookie.Value)
	if err == nil && stored.Data.MaxAge == 0 {
		err = stored.Save(r.Context()) // changes nothing, but counts as use
	}
	if errors.Is(err, session.ErrNotFound) {
		return s, nil
	}
	if err == nil {
		err = gob.NewDecoder(bytes.NewReader(stored.Data.Values)).Decode(&s.Values)
	}
	if err == nil {
		s.ID, s.IsNew = cookie.Value, false
	}
	return s, err
}

// Save implements sessions.Store. A negative MaxAge ends the session. An empty ID starts a new one, as a login should.
func (g *Gorilla) Save(r *http.Request, w http.ResponseWriter, s *sessions.Session) error {
	ctx := r.Context()
	if s.Options == nil { // sessions.NewSession does not set it
		options := g.Options
		s.Options = &options
	}
	if s.Options.MaxAge < 0 {
		ctx = context.WithoutCancel(ctx) // a logout finishes even if the client hangs up
		stored, err := g.Store.Load(ctx, s.ID)
		if err == nil {
			err = stored.End(ctx)
		}
		http.SetCookie(w, sessions.NewCookie(s.Name(), "", s.Options))
		if errors.Is(err, session.ErrNotFound) {
			return nil
		}
		return err
	}
	var values bytes.Buffer
	if err := gob.NewEncoder(&values).Encode(s.Values); err != nil {
		return err
	}
	token, err := g.save(ctx, s.ID, GorillaRecord{Values: values.Bytes(), MaxAge: s.Options.MaxAge})
	if err != nil {
		return err
	}
	s.ID = token
	http.SetCookie(w, sessions.NewCookie(s.Name(), s.ID, s.Options))
	return nil
}

// save returns the token that has the record. A session keeps its timeouts, so another MaxAge replaces it.
func (g *Gorilla) save(ctx context.Context, token string, record GorillaRecord) (string, error) {
	if token == "" {
		started, err := g.start(ctx, record)
		return started.Token(), err
	}
	stored, err := g.Store.Load(ctx, token)
	if err != nil {
		return "", err // ErrNotFound if the session has ended
	}
	if stored.Data.MaxAge == record.MaxAge {
		stored.Data = record
		return token, stored.Save(ctx)
	}
	started, err := g.start(ctx, record)
	if err != nil {
		return "", err
	}
	return started.Token(), stored.End(ctx)
}

func (g *Gorilla) start(ctx context.Context, record GorillaRecord) (*session.Session[GorillaRecord], error) {
	if record.MaxAge == 0 {
		return g.Store.Start(ctx, record)
	}
	const longest = 400 * 24 * 60 * 60
	idle := time.Duration(min(record.MaxAge, longest)) * time.Second
	return g.Store.Remember(ctx, record, idle)
}
