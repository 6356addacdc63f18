package session

import (
	"context"
	"strings"

	"github.com/redispatterns/redispatterns/internal/format/sessionfmt"
)

// Rotate keeps the ID of a session, so a copy that was loaded earlier still names the same key. What that
// copy may do depends on what has happened since:
//
//	token     user     Save, Update, End
//	valid     any      allowed: the token would open the session again
//	replaced  same     allowed: a request in flight survives a rotation
//	replaced  another  refused: this was a login, and an attacker may have planted the old token
//
// A copy from List has no token and counts as "replaced". A copy from ByID or All is always allowed,
// because the caller asked for the session whoever has it. Reload and Rotate need a valid token.
// End is also allowed whenever the copy shows the session's user, because its refusal is silent.

// credentials are what entitles a copy of a session to read and change the stored session.
type credentials struct {
	token     string
	tokenUser string // the session's user when the token was issued or presented
	user      string // the user for whom the copy acts: tokenUser, or one that the copy itself has stored
	tried     string // hashes of the new secrets of failed Rotate calls, one of which Redis may have
	anyUser   bool   // whether the copy was requested by ID, and so acts for every user
}

// tokenCredentials returns the credentials of a token that has just opened the session of user.
func tokenCredentials(token, user string) credentials {
	return credentials{token: token, tokenUser: user, user: user}
}

// secret returns the secret part of the token, or "" if there is no token.
func (c *credentials) secret() string {
	_, secret, _ := strings.Cut(c.token, ".")
	return secret
}

// matches reports whether c is valid, whoever the user is, for a session with the given hash of its secret.
func (c *credentials) matches(secretHash string) bool {
	if c.anyUser {
		return true
	}
	return c.token != "" && secretHash != "" && (isHashOf(c.secret(), secretHash) || strings.Contains(c.tried, secretHash))
}

// authorize returns ErrNotFound if c does not entitle its holder to the stored session r.
func (s *Store[T]) authorize(ctx context.Context, c *credentials, r record) error {
	switch {
	case r.owner.user == c.user, c.matches(r.hash[sessionfmt.FieldSecret]):
		return nil
	case c.token == "":
		return ErrNotFound
	}
	return s.checkSecret(ctx, r, c.secret()) // the token may be in its grace period
}

// readAuthorized reads a session for the holder of c.
func (s *Store[T]) readAuthorized(ctx context.Context, id string, c *credentials) (record, error) {
	r, err := s.db.read(ctx, id)
	if err != nil {
		return record{}, err
	}
	return r, s.authorize(ctx, c, r)
}
