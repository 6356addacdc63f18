package limitfmt_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/format/limitfmt"
)

// Other releases read these tags, so they must not change.
func TestTags(t *testing.T) {
	require.Equal(t, "01693910929", limitfmt.BucketTag(time.Second, 3, 8, 3))
	require.Equal(t, "016912999", limitfmt.BucketTag(time.Second, 10, 10, 1))
	require.Equal(t, "167", limitfmt.SlidingTag(time.Minute))
	require.Equal(t, "2448", limitfmt.FixedTag(time.Hour))
	require.Equal(t, "467", limitfmt.AnchoredTag(time.Minute))
	require.EqualValues(t, 5400, limitfmt.LogTag(time.Minute))
}

func TestParseBucket(t *testing.T) {
	b, ok := limitfmt.ParseBucket("1798203225333333 016939109291 1798203224000000")
	require.True(t, ok)
	require.Equal(t, []any{time.Second, int64(3), int64(8)}, []any{b.Per, b.Events, b.Size})
	taken := time.UnixMicro(1798203224000000).UTC()
	missing, next := b.At(taken)
	require.EqualValues(t, 4, missing)
	require.Equal(t, taken, next)
}

// A state has one kind, and the value of another program has none.
func TestStatesAreToldApart(t *testing.T) {
	type kind struct{ bucket, counter bool }
	kinds := map[string]kind{
		"1798203224192145":                            {bucket: true},
		"1798203224192145 2":                          {bucket: true},
		"1798203224192145 2 1798203224000000":         {bucket: true},
		"1798203224192145 044895999":                  {bucket: true},
		"1798203224192145 044895999 1798203224000000": {bucket: true},
		"1798203180000000 7 42":                       {counter: true},
		"1798203180000000 7 42 1798203179000000":      {counter: true},
		"1798203180000000 7 42 00167":                 {counter: true},
		"0 7 0":                                       {counter: true},

		"": {}, "text": {}, "17": {}, "1 2 3": {}, "1798203224192145\n": {}, "179820322419214500000": {},
		"1798203180000000 7 42 0010": {}, "1798203180000000 7 42 00177777777777777778": {},
	}
	for value, want := range kinds {
		var got kind
		_, got.bucket = limitfmt.ParseBucket(value)
		_, got.counter = limitfmt.ParseCounter(value)
		require.Equal(t, want, got, "%.64q", value)
	}
}

func TestParseRuleFindsSiblings(t *testing.T) {
	for _, tt := range []struct{ field, value, name string }{
		{"a~167", "1798203180000000 7 42 00167", "a"},
		{"a~167", "1798203180000000 7 42 00267", "a~167"},
		{"a~016", "b1798203224100000 016912999", "a"},
		{"a~", "b1798203224100000 0", "a~"},
	} {
		r, ok := limitfmt.ParseRule(tt.field, tt.value)
		require.True(t, ok, tt)
		require.Equal(t, tt.name, r.Name, tt)
		require.Equal(t, tt.name != tt.field, r.Sibling, tt)
	}
}
