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
	mdLink    = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	mdHeading = regexp.MustCompile(`(?m)^#+ (.*)$`)
	notInSlug = regexp.MustCompile(`[^\p{L}\p{N}\- _]`)
)

// TestLinks follows every link from one page to another, to its heading. Each page in docs/ is linked
// from a README, or from the page on upgrading.
func TestLinks(t *testing.T) {
	t.Chdir(root)
	linked := map[string]bool{}
	var pages []string
	err := filepath.WalkDir(".", func(path string, d fs.DirEntry, err error) error {
		if err == nil && filepath.Ext(path) == ".md" {
			pages = append(pages, path)
		}
		return err
	})
	require.NoError(t, err)
	for _, page := range pages {
		text, err := os.ReadFile(page)
		require.NoError(t, err)
		for _, link := range mdLink.FindAllStringSubmatch(string(text), -1) {
			target, anchor, _ := strings.Cut(link[1], "#")
			if strings.Contains(target, "://") {
				continue
			}
			to := filepath.Join(filepath.Dir(page), filepath.FromSlash(target))
			if target == "" {
				to = page
			}
			info, err := os.Stat(to)
			require.NoError(t, err, "%s links to %s", page, link[1])
			if name := filepath.Base(page); name == "README.md" || name == "upgrading.md" {
				linked[to] = true
			}
			if anchor != "" && !info.IsDir() {
				require.Contains(t, anchors(t, to), anchor, "%s links to %s", page, link[1])
			}
		}
	}
	for _, page := range pages {
		if filepath.Dir(page) == "docs" {
			require.True(t, linked[page], "neither a README.md nor upgrading.md has a link to %s", page)
		}
	}
}

// anchors returns the headings of a page, as GitHub writes them in links.
func anchors(t *testing.T, page string) (slugs []string) {
	t.Helper()
	text, err := os.ReadFile(page)
	require.NoError(t, err)
	for _, heading := range mdHeading.FindAllStringSubmatch(string(text), -1) {
		slug := strings.ToLower(notInSlug.ReplaceAllString(heading[1], ""))
		slugs = append(slugs, strings.ReplaceAll(slug, " ", "-"))
	}
	return slugs
}
