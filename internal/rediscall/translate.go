package rediscall

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/topology"
)

// translate turns an error of go-redis, a hook or a proxy into one that callers can classify, and adds
// the fix to replies that reveal a wrong setup.
func (c *Client) translate(err error) error {
	if err == redis.Nil {
		return err
	}
	// This error has no type. It joins the replies of the Sentinels, which are nil if they do not
	// know the primary, and must not be mistaken for a reply of Redis.
	if text := err.Error(); strings.Contains(text, "all sentinels specified in configuration are unreachable") {
		text = strings.ReplaceAll(text, "\n", "; ")
		if errors.Is(err, redis.Nil) {
			return unsentError{errors.New(text + "; check the name of the master")}
		}
		return unsentError{rewordedError{text, err}}
	}
	reply, ok := errors.AsType[redis.Error](err)
	if !ok {
		return err
	}
	switch text := reply.Error(); {
	case errors.Is(err, redis.Nil):
		return redis.Nil
	case strings.Contains(text, quotedArguments): // they may be secrets
		before, _, _ := strings.Cut(err.Error(), quotedArguments)
		return rewordedError{before, err}
	case isProxyFailure(text):
		return fmt.Errorf("no reply from Redis behind the proxy: %v", err) // not %w: IsServerError must be false
	case strings.HasPrefix(text, "MOVED ") && !topology.IsCluster(c.Redis):
		return fmt.Errorf("%w (the server is a Cluster node: use redispatterns.Connect or redis.NewClusterClient)", err)
	case isFromRedis6(text):
		return fmt.Errorf("%w (the server seems too old: upgrade to Redis 7.0, Valkey 7.2 or newer)", err)
	}
	return err
}

// quotedArguments is where the reply to an unknown command begins to quote its arguments.
const quotedArguments = ", with args beginning with"

// proxyFailures are phrases with which a proxy reports that it forwarded a command and got no reply.
var proxyFailures = []string{
	"upstream failure", "upstream protocol error", "timeout", "timed out",
	"connection reset", "connection close", "broken pipe", "backend conn",
}

// isProxyFailure reports whether an error reply comes from a proxy that may have forwarded the command.
func isProxyFailure(reply string) bool {
	// Redis's own errors can quote keys and users. They have a code such as NOPERM, or name a script.
	code, _, _ := strings.Cut(reply, " ")
	hasCode := code == strings.ToUpper(code) && code != "ERR" && !strings.Contains(code, "TIMEOUT")
	if hasCode || strings.Contains(reply, "script") {
		return false
	}
	reply = strings.ToLower(reply)
	return slices.ContainsFunc(proxyFailures, func(phrase string) bool { return strings.Contains(reply, phrase) })
}

// isFromRedis6 reports whether an error reply rejects an option that later versions have, such as PEXPIRE NX.
func isFromRedis6(reply string) bool {
	return strings.Contains(reply, "Wrong number of args calling Redis command") ||
		strings.Contains(reply, "wrong number of arguments for 'pexpire") ||
		(strings.Contains(reply, "Error running script (call to f_") && strings.Contains(reply, "syntax error"))
}

// A rewordedError wraps an error and replaces its text.
type rewordedError struct {
	text  string
	cause error
}

func (e rewordedError) Error() string { return e.text }
func (e rewordedError) Unwrap() error { return e.cause }
