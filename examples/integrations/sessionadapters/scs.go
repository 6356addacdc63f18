// Package sessionadapters stores the sessions of scs and gorilla/sessions with package session.
package sessionadapters

import (
	"context"
	"crypto/sha256"
	"encoding/base64"
	"errors"
	"time"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/session"
)

// SCS is a store for github.com/alexedwards/scs/v2. That library creates the tokens itself. So a session is found by the
// index of users, with the SHA-256 of the token as the user.
type SCS struct {
	client redispatterns.Client
	store  *session.Store[scsRecord]
}

type scsRecord struct {
	Token string `redis:"token"` // its SHA-256
	Data  []byte `redis:"data"`
}

// NewSCS returns a store for an scs.SessionManager.
func NewSCS(client redispatterns.Client) (*SCS, error) {
	store, err := newSCSStore(client, time.Hour)
	return &SCS{client, store}, err
}

// newSCSStore returns a Store whose sessions last for the given time. A new session of a token replaces the old one.
func newSCSStore(client redispatterns.Client, lifetime time.Duration) (*session.Store[scsRecord], error) {
	return session.New[scsRecord](client, &session.Options{
		Prefix: "scs:", UserField: "token", MaxPerUser: 1, IdleTimeout: lifetime, Lifetime: lifetime,
	})
}

// find returns the latest session of a token, or nil. List can miss it while another request replaces
// it, so find looks again.
func (s *SCS) find(ctx context.Context, token string) (*session.Session[scsRecord], error) {
	for range 3 {
		found, err := s.store.List(ctx, digest(token))
		if err != nil {
			return nil, err
		}
		if n := len(found); n > 0 {
			return found[n-1], nil
		}
	}
	return nil, nil
}

// FindCtx implements scs.CtxStore.
func (s *SCS) FindCtx(ctx context.Context, token string) ([]byte, bool, error) {
	found, err := s.find(ctx, token)
	if err != nil || found == nil {
		return nil, false, err
	}
	return found.Data.Data, true, nil
}

// CommitCtx implements scs.CtxStore. All data is one field, so concurrent requests overwrite each other's changes.
func (s *SCS) CommitCtx(ctx context.Context, token string, data []byte, expiry time.Time) error {
	left := time.Until(expiry)
	if left < time.Millisecond {
		return s.DeleteCtx(ctx, token)
	}
	found, err := s.find(ctx, token)
	if err != nil {
		return err
	}
	if found != nil && found.ExpiresAt.Sub(expiry).Abs() < left/100 { // one percent is exact enough
		found.Data.Data = data
		if err := found.Save(ctx); !errors.Is(err, session.ErrNotFound) {
			return err
		}
		return nil // another request has replaced or ended it since
	}
	store, err := newSCSStore(s.client, left)
	if err != nil {
		return err
	}
	_, err = store.Start(ctx, scsRecord{digest(token), data})
	return err
}

// DeleteCtx implements scs.CtxStore. It avoids EndAll, which would leave a revocation record for each token.
func (s *SCS) DeleteCtx(ctx context.Context, token string) error {
	ctx = context.WithoutCancel(ctx) // a logout finishes even if the client hangs up
	found, err := s.store.List(ctx, digest(token))
	for _, sess := range found {
		err = errors.Join(err, sess.End(ctx))
	}
	return err
}

// Find implements scs.Store.
func (s *SCS) Find(token string) ([]byte, bool, error) { return s.FindCtx(context.Background(), token) }

// Commit implements scs.Store.
func (s *SCS) Commit(token string, data []byte, expiry time.Time) error {
	return s.CommitCtx(context.Background(), token, data, expiry)
}

// Delete implements scs.Store.
func (s *SCS) Delete(token string) error { return s.DeleteCtx(context.Background(), token) }

func digest(token string) string {
	sum := sha256.Sum256([]byte(token))
	return base64.RawURLEncoding.EncodeToString(sum[:])
}
