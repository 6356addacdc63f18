package script_test

import (
	"context"
	"testing"
	"testing/fstest"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/internal/script"
)

func sourceOf(code string) string {
	return script.Source(fstest.MapFS{"lua/x.lua": {Data: []byte(code)}}, "x")
}

func TestSourceIncludesEachFileOnce(t *testing.T) {
	t.Parallel()
	files := fstest.MapFS{
		"lua/x.lua":         {Data: []byte("-- x.lua adds.\n\n--#include include/b.lua\n--#include include/a.lua\nreturn a + b")},
		"lua/include/a.lua": {Data: []byte("local a = 1 -- without a final newline")},
		"lua/include/b.lua": {Data: []byte("--#include include/a.lua\r\n--#include x.lua\r\nlocal b = a\r\n")},
		"lua/broken.lua":    {Data: []byte("--#include include/missing.lua\n")},
	}
	require.Equal(t, "local a = 1\nlocal b = a\nreturn a + b\n", script.Source(files, "x"))
	require.Panics(t, func() { script.Source(files, "broken") })
}

// Each script must also return the same with and without its comments.
func TestSourceRemovesOnlyCommentsAndSpace(t *testing.T) {
	t.Parallel()
	tests := map[string]struct{ code, want string }{
		"lines":               {"-- a\n\nif true then\n\t  -- b\n  return 'x'  -- c\nend\n", "if true then\nreturn 'x'\nend\n"},
		"quote in a comment":  {"-- it's\nreturn 'x' -- \"\n-- [[\n", "return 'x'\n"},
		"dashes in strings":   {`return '--' .. "-- '" -- c`, `return '--' .. "-- '"` + "\n"},
		"escaped quote":       {`return 'a\'--' .. '\\' -- '`, `return 'a\'--' .. '\\'` + "\n"},
		"escaped newline":     {"return 'a\\\n  --b'", "return 'a\\\n  --b'\n"},
		"long string":         {"return [[a -- b \n\n  c]] -- d", "return [[a -- b \n\n  c]]\n"},
		"long string, levels": {"return [==[]] -- ]=]]==] -- d", "return [==[]] -- ]=]]==]\n"},
		"block comment":       {"--[[ a\nreturn 'b' ]] return--[=[ ]] ]=]1", "return 1\n"},
		"no block comment":    {"---[[ a\n--[ b\nreturn 1 --]]", "return 1\n"},
		"index and minus":     {"local t = {1}\nreturn t[t[1]] - -1 ---1", "local t = {1}\nreturn t[t[1]] - -1\n"},
		"bytes beyond ASCII":  {"return 'µs\u00a0' -- é", "return 'µs\u00a0'\n"},
	}
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		rdb, ctx := s.Client(t), context.Background()
		for name, tt := range tests {
			require.Equal(t, tt.want, sourceOf(tt.code), name)
			whole, err := rdb.Eval(ctx, tt.code, nil).Result()
			require.NoError(t, err, name)
			require.Equal(t, whole, rdb.Eval(ctx, tt.want, nil).Val(), name)
		}
	})
}

func TestSourceKeepsAnUnfinishedString(t *testing.T) {
	t.Parallel()
	for _, code := range []string{"return 'a -- b\n", "return [[a -- b\n", "return 'a\\\n"} {
		require.Equal(t, code, sourceOf(code), "Redis reports the syntax error")
	}
}
