package session

import (
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"strings"

	"github.com/redispatterns/redispatterns/internal/format/sessionfmt"
)

// A token is ID.secret, both in base32. The ID names the key and may be logged. The secret has 130
// random bits, too many to guess, and Redis stores only its hash.
const secretLen = 26

func newID() string { return rand.Text()[:sessionfmt.IDLen] }

func newSecret() string { return rand.Text() }

// splitToken returns the parts of a token. It accepts only what Start can have made.
func splitToken(token string) (id, secret string, ok bool) {
	id, secret, ok = strings.Cut(token, ".")
	return id, secret, ok && sessionfmt.IsID(id) && sessionfmt.IsRandomText(secret, secretLen)
}

// hashSecret returns the SHA-256 of a secret in base64, which Redis stores. Its 43 bytes are within
// the 64 up to which Redis encodes a hash compactly.
func hashSecret(secret string) string {
	h := hashOf(secret)
	return string(h[:])
}

// isHashOf reports whether Redis stores hash for a session with the given secret. It compares in
// constant time.
func isHashOf(secret, hash string) bool {
	h := hashOf(secret)
	return subtle.ConstantTimeCompare(h[:], []byte(hash)) == 1
}

func hashOf(secret string) (h [43]byte) {
	sum := sha256.Sum256([]byte(secret))
	base64.RawURLEncoding.Encode(h[:], sum[:])
	return h
}
