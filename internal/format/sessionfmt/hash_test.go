package sessionfmt_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/format/sessionfmt"
)

// The values are those of the documentation, as Redis has stored them.
func TestStoredSession(t *testing.T) {
	hash := map[string]string{"user_id": "42", "role": "admin", "_v": "4276542254736557", "_c": "1798228911104605 1800000 43200000 1798228911104", "_u": "42", "_o": "0 4cbjgjuds2sj cxrd30 user_id"}
	require.True(t, sessionfmt.IsSession(hash))
	require.False(t, sessionfmt.IsFormat1(hash))
	require.Equal(t, sessionfmt.Times{
		Created: time.UnixMicro(1798228911104605), Idle: 30 * time.Minute, Lifetime: 12 * time.Hour, Renewed: time.UnixMilli(1798228911104),
	}, sessionfmt.TimesOf(hash, time.Hour))
	mark := sessionfmt.MarkOf(hash)
	require.Equal(t, hash["_o"], mark.String())
	require.True(t, mark.Matches(hash))
	require.True(t, sessionfmt.BelongsTo(hash, "42"))
	require.False(t, sessionfmt.BelongsTo(hash, "admin"))

	hash["user_id"] = "43" // by another program
	require.False(t, mark.Matches(hash))
	require.False(t, sessionfmt.BelongsTo(hash, "42"))
	require.True(t, sessionfmt.BelongsTo(hash, "43"))
}

func TestTimesOfFormat1(t *testing.T) {
	hash := map[string]string{"_c": "1000"}
	require.True(t, sessionfmt.IsFormat1(hash))
	want := sessionfmt.Times{Created: time.Unix(1, 0), Idle: time.Hour, Lifetime: sessionfmt.Forever, Renewed: time.Unix(1, 0)}
	require.Equal(t, want, sessionfmt.TimesOf(hash, time.Hour))
	hash["_x"], hash["_s"] = "9000", "5000"
	want.Lifetime, want.Renewed = 8*time.Second, time.Unix(5, 0)
	require.Equal(t, want, sessionfmt.TimesOf(hash, time.Hour))
}
