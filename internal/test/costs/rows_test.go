package main

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
)

func TestMain(m *testing.M) { redistest.Main(m) }

func TestEachMainRowExistsOnce(t *testing.T) {
	found := map[string]int{}
	for _, r := range rows() {
		found[r.name]++
	}
	for _, name := range mainRows {
		require.Equal(t, 1, found[name], name)
	}
}

// CI measures only the main rows, so this test keeps the others working. It needs no valgrind.
func TestEveryRowRuns(t *testing.T) {
	redistest.Slow(t)
	s, _ := redistest.Own(t)
	admin := s.Client(t)
	for _, r := range rows() {
		c, err := measure(admin, func() (float64, error) { return 0, nil }, r, 2)
		require.NoError(t, err)
		require.GreaterOrEqual(t, c.Trips, 1.0, r.name)
	}
}
