package repo_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	codeBlock = regexp.MustCompile("(?ms)^```(?:go|sql)\n(.*?)^```$")
	anyBlock  = regexp.MustCompile("(?ms)^```(?:go|console|sql)\n.*?^```$")
)

// TestReadmeIsCode finds each block of Go and SQL in the READMEs and in docs/ in an example or
// in a guide*_test.go, line by line.
func TestReadmeIsCode(t *testing.T) {
	t.Chdir(root)
	var examples strings.Builder
	var pages []string
	err := filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		switch name := filepath.Base(path); {
		case path == "README.md", path == "README.ja.md", strings.HasPrefix(path, "docs"+string(filepath.Separator)) && filepath.Ext(name) == ".md":
			pages = append(pages, path)
		case (strings.HasPrefix(name, "example") || strings.HasPrefix(name, "guide")) && strings.HasSuffix(name, "_test.go"),
			strings.HasPrefix(path, "examples"+string(filepath.Separator)) && filepath.Ext(name) == ".go":
			source, err := os.ReadFile(path)
			if err != nil {
				return err
			}
			examples.WriteString(flat(string(source)))
		}
		return nil
	})
	require.NoError(t, err)
	code, blocks := examples.String(), 0
	for _, page := range pages {
		text, err := os.ReadFile(page)
		require.NoError(t, err)
		for _, block := range codeBlock.FindAllStringSubmatch(string(text), -1) {
			blocks++
			if !strings.Contains(code, flat(block[1])) {
				t.Errorf("no example has this block of %s:\n%s", page, block[1])
			}
		}
	}
	require.NotZero(t, blocks)
}

// TestJapanesePages compares the code of each Japanese page with that of the English one.
func TestJapanesePages(t *testing.T) {
	t.Chdir(root)
	for japanese, english := range map[string]string{"README.ja.md": "README.md", "docs/ja/locks.md": "docs/locks.md"} {
		var blocks [2][]string
		for i, page := range []string{english, japanese} {
			text, err := os.ReadFile(page)
			require.NoError(t, err)
			blocks[i] = anyBlock.FindAllString(string(text), -1)
		}
		require.NotEmpty(t, blocks[0])
		require.Equal(t, blocks[0], blocks[1], japanese)
	}
}

// flat returns code without indentation and empty lines.
func flat(code string) string {
	var b strings.Builder
	for line := range strings.Lines(code) {
		if line = strings.TrimSpace(line); line != "" {
			b.WriteString(line + "\n")
		}
	}
	return b.String()
}

// TestReadmeCommands finds the two most important commands on the first screen.
func TestReadmeCommands(t *testing.T) {
	t.Chdir(root)
	text, err := os.ReadFile("README.md")
	require.NoError(t, err)
	lines := strings.SplitN(string(text), "\n", 41)
	first := strings.Join(lines[:min(40, len(lines))], "\n")
	require.Contains(t, first, "\ngo run ./examples/tour")
	require.Contains(t, first, "\ngo test ./...")
}
