package boardfmt

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestParse(t *testing.T) {
	const p = DefaultPrefix
	for key, want := range map[string]Key{
		"ranking:game":     {Prefix: p, Board: "ranking:game"},
		"ranking:a~once:b": {Prefix: p, Board: "ranking:a~once:b"},
		"ranking:~hourly:{ranking:game}:2026-08-09T11:30":       {Prefix: p, Board: "ranking:game", Window: Window{Hourly, "2026-08-09T11:30"}, NeedsTTL: true},
		"ranking:~weekly:{game}:2026-W53":                       {Prefix: p, Board: "game", Window: Window{Weekly, "2026-W53"}, NeedsTTL: true},
		"ranking:~shard:16:{50}:game":                           {Prefix: p, Board: "ranking:game", Shards: 16, ShardPrefix: "ranking:~shard:16:{50}:"},
		"ranking:~scores:{ranking:game}":                        {Prefix: p},
		"ranking:~dailyscores:{ranking:game}:2026-08-09":        {Prefix: p, NeedsTTL: true},
		"ranking:~staged:{ranking:game}:X:progress":             {Prefix: p, NeedsTTL: true},
		"ranking:eu:~scores:{ranking:eu:game}":                  {Prefix: "ranking:eu:"},
		"ranking:~shard:4:{1}:~epoch:ranking:~shard:4:{1}:game": {Prefix: p, NeedsTTL: true},
	} {
		got, ok := Parse(key, p)
		require.True(t, ok, key)
		require.Equal(t, want, got, key)
	}
	for _, key := range []string{
		"session:x", "ranking:", "ranking:~", "ranking:~other:x", "ranking:~shard:4:{1}:", "ranking:~daily:{ranking:game}",
		"ranking:~daily:{ranking:game}:2026-02-30", "ranking:~weekly:{ranking:game}:2025-W53",
	} {
		_, ok := Parse(key, p)
		require.False(t, ok, key)
	}
}

func TestWindowKeysParseBack(t *testing.T) {
	begin := time.Date(2026, 12, 20, 0, 0, 0, 0, time.UTC)
	for _, name := range []string{"game", "{cup}:final", "a}b", "a{", "{}", "x:2026-08-09", "\xff\n"} {
		for day := range 20 {
			for _, kind := range Kinds {
				w := Window{kind, Label(kind, begin.AddDate(0, 0, day))}
				got, ok := Parse(KeysOf(DefaultPrefix, DefaultPrefix+name).Members(w), DefaultPrefix)
				require.True(t, ok, "%q %v", name, w)
				require.Equal(t, Key{Prefix: DefaultPrefix, Board: DefaultPrefix + name, Window: w, NeedsTTL: true}, got)
				require.Equal(t, w, WindowNamed(w.Name()))
			}
		}
	}
}
