package ranking

import (
	"testing"

	"github.com/stretchr/testify/require"
)

// The start of a scan collides in the stage's hash table. No step may walk too many of these chains.
func TestScanOfALargeSourceBeginsSlowly(t *testing.T) {
	t.Parallel()
	const members = 5_000_000
	step := 0
	for staged := 0; staged < members; step++ {
		count := scanCount(1, members, step)
		staged += count
		require.Less(t, count*min(staged, members/staged), 250_000, "step %d", step)
	}
	require.Less(t, step, 5500)
	require.Equal(t, maxBatch, scanCount(1, 3000, 0))
}
