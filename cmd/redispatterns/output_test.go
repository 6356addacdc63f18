package main

import (
	"bufio"
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestTable(t *testing.T) {
	t.Parallel()
	var text strings.Builder
	p := page{w: bufio.NewWriter(&text)}
	p.table([][]string{{"ONLY A HEADER"}})
	p.table([][]string{
		{"NAME", "UNUSED", "N"},
		{"山田", "", "1"}, {"e\u0301", "", ""}, {"a\tb\n", "", "3"}, {" x", "", "4"}, {"-", "", "5"}, {"\xff\u202e", "", "6"},
	})
	p.say("%s", "end\x1b[2J")
	require.NoError(t, p.w.Flush())
	require.Equal(t, `NAME          N
山田          1
`+"e\u0301"+`             -
"a\tb\n"      3
" x"          4
"-"           5
"\xff\u202e"  6

end\x1b[2J
`, text.String())
}

func TestJSONEscapesWhatATerminalObeys(t *testing.T) {
	t.Parallel()
	const name = "<山>\x1b\x7f\u009b\u202e\U000e0001\n"
	var text strings.Builder
	require.NoError(t, writeJSON(&text, name))
	require.Equal(t, `"<山>\u001b\u007f\u009b\u202e\udb40\udc01\n"`+"\n", text.String())
	var back string
	require.NoError(t, json.Unmarshal([]byte(text.String()), &back))
	require.Equal(t, name, back)
}

func TestMessage(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"ERR \x1b[2J\nforged":                    `ERR \x1b[2J\nforged`,
		`user "rediss://me:p@ss\"@host": absent`: `user "rediss://me:xxxxx@host": absent`,
		`user "alice@example.com": absent`:       `user "alice@example.com": absent`,
	} {
		require.Equal(t, want, message(errors.New(text)))
	}
}

func TestNumbers(t *testing.T) {
	t.Parallel()
	require.Equal(t, []string{"0s", "250ms", "1m2s", "47h0m0s", "30d5h"},
		[]string{span(-time.Second), span(250 * time.Millisecond), span(61600 * time.Millisecond), span(47 * time.Hour), span(725 * time.Hour)})
	require.Equal(t, []string{"1023 B", "1.0 KiB", "1.5 GiB", "8.0 EiB"}, []string{size(1023), size(1024), size(3 << 29), size(1<<63 - 1)})
	require.Equal(t, []string{"0", "9007199254740991", "-0.25", "1e+300"}, []string{score(0), score(1<<53 - 1), score(-0.25), score(1e300)})
}
