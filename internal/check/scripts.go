package check

import (
	"context"
	"fmt"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/topology"
)

// checkScripts checks that the server allows what the packages' scripts do. Its own scripts change nothing.
func (in *inspection) checkScripts(ctx context.Context, server topology.Identity) {
	keys := []any{0}
	run := func(command, script string) error {
		_, refusal := in.query(ctx, append([]any{command, script}, keys...)...)
		return refusal
	}
	refusal := run("eval", "return 1")
	needsKey := refusal != nil && !redis.IsPermissionError(refusal) // as on ElastiCache Serverless
	if needsKey {
		keys, refusal = in.declareKey(ctx, "lock:", "session:", "ratelimit:", "ranking:")
		if redis.IsPermissionError(refusal) {
			in.reportUnknown("what scripts may do is unknown: they must declare a key, and this user has none of the default prefixes",
				"run the check as a user with ~lock:* in the ACL")
			return
		}
	}
	if refusal == nil {
		refusal = run("evalsha", strings.Repeat("0", 40)) // No script has this hash, so NOSCRIPT means success.
	}
	if refusal != nil && !redis.HasErrorPrefix(refusal, "NOSCRIPT") {
		in.report(fmt.Sprintf("the server refuses Lua scripts, which every package needs (%v)", refusal),
			"allow EVAL and EVALSHA: +eval +evalsha in the ACL")
		return
	}
	if refusal := run("eval", "return redis.call('TIME')"); refusal != nil {
		in.report(fmt.Sprintf("scripts may not run TIME, which every package needs (%v)", refusal),
			"allow TIME in scripts: +time in the ACL")
	}
	if !server.Replica {
		in.checkWrites(run("eval", "#!lua\nreturn 1")) // Its first line makes Redis treat the script as a write.
	}
	// Some services refuse only a channel outside the slot of the script's keys, so the script
	// declares a key if this node and this user accept it. Nobody subscribes to the channel.
	if !needsKey {
		keys, _ = in.declareKey(ctx, "lock:")
	}
	if refusal := run("eval", "return redis.call('PUBLISH', 'lock:~wakeups:check', '')"); refusal != nil {
		// The parentheses make the rules a selector. Without them, Redis rejects the channel for a user with &*.
		in.report(fmt.Sprintf("scripts may not PUBLISH to lock:~wakeups:*, so lock waiters must poll (%v)", refusal),
			"if this user takes locks with the default Prefix, add this rule to the ACL, with its parentheses: "+
				"(+publish +subscribe +ping &lock:~wakeups:*)")
	}
}

// declareKey returns the arguments of EVAL for a key that this node and this user accept. If there is
// no such key, it returns the arguments for none, and the last refusal.
func (in *inspection) declareKey(ctx context.Context, prefixes ...string) (keys []any, refusal error) {
	for _, prefix := range prefixes {
		key := in.keyOfServer(ctx, prefix)
		_, refusal = in.query(ctx, "eval", "return 1", 1, key)
		if refusal == nil {
			return []any{1, key}, nil
		}
	}
	return []any{0}, refusal
}

// keyOfServer returns a key with the prefix that the client routes to the inspected server, if it
// finds one. The search sends nothing, because the client knows the slot map by now.
func (in *inspection) keyOfServer(ctx context.Context, prefix string) string {
	const tries = 10_000 // enough for a Cluster of a thousand primaries
	serverOf := topology.ServerOf(in.client)
	for i := 0; i < tries && serverOf != nil && !topology.IsSingle(in.client); i++ {
		key := prefix + "~check" + strconv.Itoa(i)
		if owner, err := serverOf(ctx, key); err != nil || owner == in.server {
			return key
		}
	}
	return prefix + "~check"
}

// checkWrites reports why a write was refused. Any other error means that the server does not know
// this form of script.
func (in *inspection) checkWrites(refusal error) {
	for code, fix := range map[string]string{
		"OOM":        moreMemory,
		"MISCONF":    "give the server a disk that it can write to, as its log explains; a restart before that loses data",
		"NOREPLICAS": "reconnect as many replicas as min-replicas-to-write demands",
		"READONLY":   "use the address of the primary",
	} {
		if redis.HasErrorPrefix(refusal, code) {
			in.report("the server refuses writes ("+code+")", fix)
		}
	}
}
