package logging_test

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/logging"
	"github.com/redispatterns/redispatterns/internal/redistest"
)

func TestThrottle(t *testing.T) {
	log := redistest.CaptureLog(t)
	synctest.Test(t, func(t *testing.T) {
		var throttle logging.Throttle
		for i := range 100 {
			require.Equal(t, i == 0, throttle.Log(t.Context(), slog.LevelError, "down", "n", i))
		}
		<-time.After(logging.Interval) // virtual time
		require.True(t, throttle.Log(t.Context(), slog.LevelError, "down", "n", 100))
	})
	lines := log.Lines()
	require.Len(t, lines, 2)
	require.Regexp(t, `level=ERROR msg=down n=0$`, lines[0])
	require.Regexp(t, `n=100 suppressed=99$`, lines[1])
}
