package rediscall

// A Secret is an argument of a command that Redis receives, but that hooks, traces and Cmder.String
// do not print.
type Secret string

// MarshalBinary returns the bytes that go-redis sends.
func (s Secret) MarshalBinary() ([]byte, error) { return []byte(s), nil }

// MarshalText hides s from encoding/json and log/slog.
func (s Secret) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// String hides s from package fmt.
func (Secret) String() string { return "[redacted]" }

// GoString hides s from the verb %#v.
func (s Secret) GoString() string { return s.String() }
