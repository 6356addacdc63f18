package check

import (
	"context"
	"fmt"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/topology"
)

func (in *inspection) checkScripts(ctx context.Context, server topology.Identity) {
	keys := []any{0}
	run := func(command, script string) error {
		_, refusal := in.ask(ctx, append([]any{command, script}, keys...)...)
		return refusal
	}
	if run("eval", "return 1") != nil { // some services demand a key
		keys = in.declareKey(ctx, "lock:", "session:", "ratelimit:", "ranking:")
	}
	refusal := run("evalsha", strings.Repeat("0", 40))
	if redis.HasErrorPrefix(refusal, "NOSCRIPT") {
		refusal = run("eval", "return 1")
	}
	if refusal != nil {
		in.report(fmt.Sprintf("the server refuses Lua scripts, which every package needs (%v)", refusal),
			"allow EVAL and EVALSHA: +eval +evalsha in the ACL")
		return
	}
	if refusal := run("eval", "return redis.call('TIME')"); refusal != nil {
		in.report(fmt.Sprintf("scripts may not run TIME, which every package needs (%v)", refusal),
			"allow TIME in scripts: +time in the ACL")
	}
	if !server.Replica {
		in.checkWrites(run("eval", "#!lua\nreturn 1")) // its first line makes Redis treat the script as a write
	}
	// Some services refuse only a channel outside the slot of the script's keys, so the script
	// declares a key if this node and this user accept it. Nobody subscribes to the channel.
	if len(keys) == 1 {
		keys = in.declareKey(ctx, "lock:")
	}
	if refusal := run("eval", "return redis.call('PUBLISH', 'lock:~wakeups:check', '')"); refusal != nil {
		in.report(fmt.Sprintf("scripts may not PUBLISH to lock:~wakeups:*, so lock waiters must poll (%v)", refusal),
			"if this user takes locks with the default Prefix, allow PUBLISH in scripts: +publish &lock:~wakeups:* in the ACL")
	}
}

// declareKey returns the arguments of EVAL for a key that this node and this user accept, or for none.
func (in *inspection) declareKey(ctx context.Context, prefixes ...string) []any {
	const tries = 32 // to find a slot of this node
	for _, prefix := range prefixes {
		for i := range tries {
			key := prefix + "~check" + strings.Repeat("~", i)
			_, refusal := in.ask(ctx, "eval", "return 1", 1, key)
			if refusal == nil {
				return []any{1, key}
			}
			if _, moved := redis.IsMovedError(refusal); !moved {
				break
			}
		}
	}
	return []any{0}
}

// checkWrites reports why a write was refused. Any other error means that the server does not know
// this form of script.
func (in *inspection) checkWrites(refusal error) {
	for code, fix := range map[string]string{
		"OOM":        moreMemory,
		"MISCONF":    "give the server a disk that it can write to, as its log explains; a restart before that loses data",
		"NOREPLICAS": "reconnect the replicas that min-replicas-to-write demands",
		"READONLY":   "use the address of the primary",
	} {
		if redis.HasErrorPrefix(refusal, code) {
			in.report("the server refuses writes ("+code+")", fix)
		}
	}
}
