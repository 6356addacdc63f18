package compat_test

import (
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
)

var (
	// A command has one word or two. Its arguments are in capitals, and its summary follows a gap.
	listedCommand = regexp.MustCompile(`(?m)^  ([a-z]+(?: [a-z]+)?) `)
	// A flag that takes a value is listed with a name for the value.
	listedFlag = regexp.MustCompile(`(?m)^  (-[a-z-]+)( \S+)?(?:$|\t)`)
)

// Scripts call the command, so its subcommands and flags are API. A flag that is followed by -h is
// parsed and nothing is run.
func TestCommandKeepsItsFlags(t *testing.T) {
	t.Parallel()
	old, current := buildPackage(t, lastRelease.source(t), "./cmd/redispatterns"), buildPackage(t, root, "./cmd/redispatterns")
	_, server := redistest.Own(t)
	run := func(b binary, args ...string) (string, error) {
		cmd := exec.CommandContext(t.Context(), string(b), args...)
		cmd.Env = append(os.Environ(), "REDIS_URL="+server.Addr) // in case a flag takes -h as its value
		text, err := cmd.CombinedOutput()
		return string(text), err
	}
	help := func(b binary, args ...string) string {
		text, err := run(b, append(args, "-h")...)
		assert.NoError(t, err, "%v: %s", args, text)
		return text
	}

	var checked []string
	commands, _, _ := strings.Cut(help(old), "Example:")
	for _, listed := range listedCommand.FindAllStringSubmatch(commands, -1) {
		command := strings.Fields(listed[1])
		usage := help(current, command...)
		for _, flag := range listedFlag.FindAllStringSubmatch(help(old, command...), -1) {
			arg := flag[1]
			if flag[2] != "" {
				arg += "=1"
			}
			assert.Equal(t, usage, help(current, append(command, arg)...), "%s %s", command, arg)
			checked = append(checked, listed[1]+" "+arg)
		}
		_, err := run(current, append(command, "-planted", "-h")...)
		require.Error(t, err, "the test would not notice a missing flag")
	}
	require.Subset(t, checked, []string{
		"check -url=1", "upgrade -apply", "upgrade -boards=1", "usage -namespace=1", "sessions end -all", "boards top -n=1",
		"limits list -json", "limits reset -all", "check -json", "version -json",
	}, "the help was not understood")
}
