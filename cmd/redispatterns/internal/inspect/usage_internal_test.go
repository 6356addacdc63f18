package inspect

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestUsageTallyIsBounded(t *testing.T) {
	t.Parallel()
	tally := newUsageTally("", "")
	for i := range 2 * maxPrefixes {
		k := measuredKey{KeyUsage: KeyUsage{fmt.Sprint(i, ":x"), int64(i)}, lacksTTL: true}
		k.row, k.prefix, _ = tally.classify(k.Key)
		tally.add(k)
		tally.add(k) // A scan can meet a key twice.
	}
	require.Len(t, tally.prefixes, maxPrefixes)
	usage := tally.result()
	require.Len(t, usage.Prefixes, usageListLen)
	require.Len(t, usage.Largest, usageListLen)
	require.Equal(t, []KeyUsage{{"19999:x", 19999}, {"19998:x", 19998}}, usage.Largest[:2])
	require.Equal(t, usage.Largest, usage.WithoutTTL)
}
