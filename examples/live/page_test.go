package main

import (
	"html"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var (
	guideLink = regexp.MustCompile(`<a href="https://github.com/redispatterns/redispatterns/blob/main/(docs/[a-z-]+\.md)">`)
	excerpt   = regexp.MustCompile(`(?s)<pre data-source="(\w+\.go)"[^>]*><code>(.*?)</code></pre>`)
)

// Each line of Go that a panel shows is in the file that it names. An ellipsis stands for omitted arguments.
func TestPanelsShowTheirCodeAndGuide(t *testing.T) {
	page, err := static.ReadFile("static/index.html")
	require.NoError(t, err)
	panels := strings.Split(string(page), `<section class="panel"`)[1:]
	require.Len(t, panels, 4)
	for _, panel := range panels {
		link, code := guideLink.FindStringSubmatch(panel), excerpt.FindStringSubmatch(panel)
		require.NotNil(t, link, panel)
		require.NotNil(t, code, panel)
		require.FileExists(t, "../../"+link[1])
		require.Contains(t, panel, "examples/live/"+code[1])
		source, err := os.ReadFile(code[1])
		require.NoError(t, err)
		for line := range strings.SplitSeq(html.UnescapeString(code[2]), "\n") {
			line, _, _ = strings.Cut(line, " // ")
			pattern := regexp.MustCompile(strings.ReplaceAll(regexp.QuoteMeta(line), "…", ".+"))
			require.True(t, pattern.Match(source), "%s has no line with %s", code[1], line)
		}
	}
}
