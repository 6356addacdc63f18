package redisstore

import (
	"math/rand/v2"
	"regexp"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
)

// The function whole of log.lua formats a number in two parts, which must add up to its digits.
func TestLogFormatsWholeNumbersExactly(t *testing.T) {
	t.Parallel()
	source, err := luaFiles.ReadFile("lua/include/log.lua")
	require.NoError(t, err)
	whole := regexp.MustCompile(`(?ms)^local function whole\(.*?^end$`).Find(source)
	require.NotEmpty(t, whole)

	numbers := []int64{-3_153_600_000_000_000, 2e18 - 256, 2e18, 9e18} // A window of a century begins before 1970.
	for _, edge := range []int64{0, 1e9, 2e9, 1 << 31, 1 << 32, 1e15, 1_800_000_000e6, 1<<53 - 1} {
		numbers = append(numbers, edge-1, edge, edge+1)
	}
	random := rand.New(rand.NewPCG(1, 2))
	for range 500 {
		numbers = append(numbers, random.Int64N(1<<53)>>random.IntN(53))
	}
	var args []any
	for _, n := range numbers {
		args = append(args, strconv.FormatInt(n, 10))
	}
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		const formatAll = "\nlocal all = {} for i, text in ipairs(ARGV) do all[i] = whole(text + 0) end return all"
		got, err := s.Client(t).Eval(t.Context(), string(whole)+formatAll, nil, args...).Slice()
		require.NoError(t, err)
		require.Equal(t, args, got)
	})
}
