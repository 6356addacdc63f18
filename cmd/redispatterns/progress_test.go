package main

import (
	"io/fs"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
)

// A terminal records what is written to a character device.
type terminal struct{ strings.Builder }

func (*terminal) Stat() (fs.FileInfo, error) { return os.Stat(os.DevNull) }

func TestProgressOnlyOnATerminal(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	require.NoError(t, s.Mini.Set("key", ""))
	proxy := s.Proxy(t)
	proxy.Delay(progressInterval)
	args := []string{"locks", "list", "-json", "-url", proxy.Addr()}
	piped := make(chan outcome, 1)
	go func() { piped <- call(t.Context(), args...) }()

	var stdout strings.Builder
	var stderr terminal
	require.Zero(t, dispatch(t.Context(), args, &stdout, &stderr))
	require.Regexp(t, `^\rscanning for [\d.]+s, 0 matching keys so far; Ctrl-C stops\r +\r$`, stderr.String())
	require.Equal(t, outcome{exitDone, stdout.String(), ""}, <-piped)
}

func TestProgressIsThrottled(t *testing.T) {
	t.Parallel()
	redistest.Virtual(t, func(t *testing.T, _ *redistest.Server) {
		var screen strings.Builder
		line := newProgress(&screen)
		line.show(1)
		line.erase()
		require.Empty(t, screen.String(), "a quick scan shows nothing")
		for keys := range 100 {
			time.Sleep(progressInterval / 10)
			line.show(keys)
		}
		require.Equal(t, 10, strings.Count(screen.String(), "\r"))
	})
}
