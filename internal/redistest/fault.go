package redistest

// A fault must hit what its test says. Two things can silently prevent that:
//
//   - The first call of a script is an EVALSHA that Redis refuses with NOSCRIPT. A fault that meets this
//     round trip loses or delays the reply to a request that was never executed. So faults skip it, and meet
//     the EVAL that follows.
//   - The code may never send the request that the fault waits for. So a fault that has not fired by the
//     end of its test fails the test.

import (
	"bufio"
	"bytes"
	"context"
	"crypto/sha1"
	"fmt"
	"net"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

// MustFire returns a function for a fault to call when it takes effect. The test fails at its end if that
// has never happened. A fault that is armed at random, or races with a deadline in real time, must not
// use it.
func MustFire(t testing.TB) (fire func()) {
	var hasFired atomic.Bool
	origin := originInTest()
	t.Cleanup(func() {
		if !hasFired.Load() {
			reportMiss(t, origin)
		}
	})
	return func() { hasFired.Store(true) }
}

func reportMiss(t testing.TB, origin string) {
	if !t.Failed() && !t.Skipped() { // otherwise the test may have ended early
		t.Errorf("a fault never fired; it was armed at %s", origin)
	}
}

// originInTest returns the positions of the callers in test files, the innermost first.
func originInTest() string {
	var positions []string
	callers := make([]uintptr, 16)
	frames := runtime.CallersFrames(callers[:runtime.Callers(2, callers)])
	for frame, more := frames.Next(); more; frame, more = frames.Next() {
		if strings.HasSuffix(frame.File, "_test.go") {
			positions = append(positions, fmt.Sprint(frame.File[strings.LastIndex(frame.File, "/")+1:], ":", frame.Line))
		}
	}
	return strings.Join(positions, " < ")
}

// Fault is like AroundCommand, but skips a NOSCRIPT round trip. It is for clients of a single server.
type Fault AroundCommand

// OnCommand returns a hook that passes the commands with this name to fault. The name "evalsha" includes
// EVAL. The test fails if no such command is sent.
func OnCommand(t testing.TB, name string, fault Fault) Fault {
	fire := MustFire(t)
	return func(cmd redis.Cmder, send func() error) error {
		if cmd.Name() != name && (name != "evalsha" || cmd.Name() != "eval") {
			return send()
		}
		fire()
		return fault(cmd, send)
	}
}

// DialHook implements redis.Hook.
func (Fault) DialHook(next redis.DialHook) redis.DialHook { return next }

// ProcessHook implements redis.Hook.
func (f Fault) ProcessHook(next redis.ProcessHook) redis.ProcessHook {
	faulty := AroundCommand(f).ProcessHook(next)
	return func(ctx context.Context, cmd redis.Cmder) error {
		if err := NoScript(ctx, cmd, next); err != nil {
			return err
		}
		return faulty(ctx, cmd)
	}
}

// ProcessPipelineHook implements redis.Hook.
func (Fault) ProcessPipelineHook(next redis.ProcessPipelineHook) redis.ProcessPipelineHook {
	return next
}

// NoScript fails cmd with NOSCRIPT if it is the EVALSHA of a script that the server behind process lacks,
// and otherwise returns nil. A wrapper of a client calls it before its fault. It does not send cmd, because
// a parallel test could load the script meanwhile, and cmd would then be executed without the fault.
func NoScript(ctx context.Context, cmd redis.Cmder, process redis.ProcessHook) error {
	if cmd.Name() != "evalsha" {
		return nil
	}
	exists := cacheProbe{redis.NewBoolSliceCmd(ctx, "script", "exists", cmd.Args()[1])}
	if process(ctx, exists) != nil || exists.Val()[0] {
		return nil
	}
	cmd.SetErr(redis.ErrNoScript)
	return redis.ErrNoScript
}

// A cacheProbe is the SCRIPT EXISTS of NoScript. The hooks of this package ignore it.
type cacheProbe struct{ *redis.BoolSliceCmd }

// isIgnored reports whether hooks let a command pass unseen.
func isIgnored(cmd redis.Cmder) bool {
	_, isProbe := cmd.(cacheProbe)
	return isProbe || isHandshake(cmd.Name())
}

// lacksScript reports whether a command is the EVALSHA of a script that the server lacks. It asks on a
// connection of its own. The caller then sends noScriptRequest instead, for the reason given at NoScript.
func lacksScript(args []string, dial func() (net.Conn, error)) bool {
	if args[0] != "evalsha" || len(args) < 2 {
		return false
	}
	conn, err := dial()
	if err != nil {
		return false
	}
	defer conn.Close()
	_ = conn.SetDeadline(time.Now().Add(Patience))
	if _, err := conn.Write(encodeCommand("script", "exists", args[1])); err != nil {
		return false
	}
	in := bufio.NewReader(conn)
	if header, _ := in.ReadString('\n'); header != "*1\r\n" {
		return false
	}
	exists, _ := in.ReadString('\n')
	return exists == ":0\r\n"
}

// noScriptRequest is a request to which every server replies NOSCRIPT.
var noScriptRequest = encodeCommand("evalsha", strings.Repeat("0", 40), "0")

// isNoScript reports whether some bytes from a server consist of NOSCRIPT replies.
func isNoScript(replies []byte) bool {
	for line := range bytes.Lines(replies) {
		if !bytes.HasPrefix(line, []byte("-NOSCRIPT ")) {
			return false
		}
	}
	return true
}

func scriptSHA(source string) string { return fmt.Sprintf("%x", sha1.Sum([]byte(source))) }
