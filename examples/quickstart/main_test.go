package main

import (
	"net/http/httptest"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/examples/internal/apptest"
)

var console = regexp.MustCompile("(?ms)^```console\n(\\$ [^\n]*curl .*?)^```$")

// TestReadmeSession runs the curl commands that the READMEs show, and compares what they print.
func TestReadmeSession(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("curl"); err != nil && os.Getenv("CI") != "true" {
		t.Skip("curl is not on PATH")
	}
	for _, page := range []string{"README.md", "README.ja.md"} {
		t.Run(page, func(t *testing.T) {
			t.Parallel()
			text, err := os.ReadFile("../../" + page)
			require.NoError(t, err)
			blocks := console.FindAllStringSubmatch(string(text), -1)
			require.NotEmpty(t, blocks)
			rdb, _ := apptest.Redis(t)
			handler, err := service(rdb)
			require.NoError(t, err)
			server := httptest.NewServer(handler)
			t.Cleanup(server.Close)
			dir := t.TempDir() // for the cookies
			for _, block := range blocks {
				for _, step := range strings.Split("\n"+block[1], "\n$ ")[1:] {
					command, want, _ := strings.Cut(step, "\n")
					sh := exec.Command("sh", "-c", strings.ReplaceAll(command, "localhost:8080", server.Listener.Addr().String()))
					sh.Dir = dir
					got, err := sh.Output()
					require.NoError(t, err, command)
					require.Equal(t, strings.TrimSpace(want), strings.TrimSpace(string(got)), command)
				}
			}
		})
	}
}
