// Package guides runs the Go blocks of README.md and of those pages in docs/ that concern several
// packages. TestReadmeIsCode in internal/test/repo finds each block in a guide*_test.go, line by line.
package guides_test

import (
	"io"
	"os"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/memredis"
)

func TestMain(m *testing.M) { redistest.Main(m) }

// inBubble runs fn with an empty Redis in virtual time.
func inBubble(t *testing.T, fn func(t *testing.T, rdb *memredis.Client)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		rdb := memredis.New()
		defer rdb.Close()
		fn(t, rdb)
	})
}

// printed returns what fn writes to standard output, and fails the test if fn fails. A test that calls
// it must not run in parallel with others.
func printed(t *testing.T, fn func() error) string {
	t.Helper()
	file, err := os.CreateTemp(t.TempDir(), "stdout")
	require.NoError(t, err)
	defer file.Close()
	stdout := os.Stdout
	os.Stdout = file
	err = fn()
	os.Stdout = stdout
	require.NoError(t, err)
	text, err := io.ReadAll(io.NewSectionReader(file, 0, 1<<20))
	require.NoError(t, err)
	return string(text)
}
