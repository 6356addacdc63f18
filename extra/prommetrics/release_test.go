package prommetrics_test

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
)

// Users of this module get at least the version of the library that go.mod requires. A commit between
// two releases may lack fixes, so that version must be in the table of releases.
func TestRequiresARelease(t *testing.T) {
	required := regexp.MustCompile(`(?m)^\tgithub.com/redispatterns/redispatterns (\S+)$`).FindStringSubmatch(readFile(t, "go.mod"))
	require.NotNil(t, required)

	var row string
	if pseudo := regexp.MustCompile(`\d{14}-([0-9a-f]{7})[0-9a-f]{5}$`).FindStringSubmatch(required[1]); pseudo != nil {
		row = `[\d.]+ \| ` + pseudo[1]
	} else {
		tag := regexp.MustCompile(`^v(\d+\.\d+)\.\d+$`).FindStringSubmatch(required[1])
		require.NotNil(t, tag, "%s is neither a tag nor a pseudo-version", required[1])
		row = regexp.QuoteMeta(tag[1])
	}
	require.Regexp(t, `(?m)^\| `+row+` \|`, readFile(t, "../../docs/upgrading.md"), "%s is not a release", required[1])
}
