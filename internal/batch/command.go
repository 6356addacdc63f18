package batch

import (
	"encoding"
	"math/bits"
	"slices"
	"strconv"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/rediscall"
)

// maxCommands is the length of the longest pipeline that joins a batch.
const maxCommands = 4

// isRead reports whether Redis answers a command at once, even while it pauses writes.
func isRead(name string) bool {
	switch name {
	case "get", "exists", "type", "pttl", "hget", "hmget", "hgetall", "zscore", "zcard", "zcount", "zrank", "zrevrank",
		"zrange", "zrevrange", "zrangebyscore", "zrevrangebyscore":
		return true
	}
	return false
}

// isWrite reports whether a command may write, and neither blocks nor changes its connection.
func isWrite(name string) bool {
	switch name {
	case "evalsha", "eval", "set", "incrby", "pexpire", "pexpireat", "del", "unlink", "hset", "hdel", "zadd", "zrem":
		return true
	}
	return false
}

func isShortRead(cmds []redis.Cmder) bool {
	return len(cmds) <= maxCommands && !slices.ContainsFunc(cmds, func(cmd redis.Cmder) bool { return !isRead(cmd.Name()) })
}

// firstKey returns the key by which cmd is routed.
func firstKey(cmd redis.Cmder) (key string, ok bool) {
	at := 1
	if name := cmd.Name(); name == "evalsha" || name == "eval" {
		at = 3
	}
	if args := cmd.Args(); at < len(args) {
		key, ok = args[at].(string)
	}
	return key, ok
}

// A valueCopier copies the value of a reply between two commands of the same type.
type valueCopier func(to, from redis.Cmder)

// copierOf returns the valueCopier for the type of cmd, or nil if there is none.
func copierOf(cmd redis.Cmder) valueCopier {
	switch cmd.(type) {
	case *redis.IntCmd:
		return copyValue[*redis.IntCmd]
	case *redis.BoolCmd:
		return copyValue[*redis.BoolCmd]
	case *redis.FloatCmd:
		return copyValue[*redis.FloatCmd]
	case *redis.StringCmd:
		return copyValue[*redis.StringCmd]
	case *redis.StatusCmd:
		return copyValue[*redis.StatusCmd]
	case *redis.IntSliceCmd:
		return copyValue[*redis.IntSliceCmd]
	case *redis.StringSliceCmd:
		return copyValue[*redis.StringSliceCmd]
	case *redis.ZSliceCmd:
		return copyValue[*redis.ZSliceCmd]
	case *redis.SliceCmd:
		return copyValue[*redis.SliceCmd]
	case *redis.MapStringStringCmd:
		return copyValue[*redis.MapStringStringCmd]
	case *redis.Cmd:
		return copyValue[*redis.Cmd]
	}
	return nil
}

type valued[V any] interface {
	Val() V
	SetVal(V)
}

func copyValue[C valued[V], V any](to, from redis.Cmder) { to.(C).SetVal(from.(C).Val()) }

// framing is what RESP adds to a command or an argument that fits a batch: "$4096\r\n" and "\r\n".
const framing = 9

// encodedSize returns an upper bound of the bytes that are sent for cmds, and whether they can join a batch.
func encodedSize(cmds []redis.Cmder) (bytes int, ok bool) {
	for _, cmd := range cmds {
		if cmd, _ = rediscall.Unwrap(cmd); copierOf(cmd) == nil {
			return 0, false
		}
		bytes += framing
		for _, arg := range cmd.Args() {
			n, ok := argumentSize(arg)
			if bytes += framing + n; !ok || bytes > maxBytes {
				return 0, false
			}
		}
	}
	return bytes, true
}

// argumentSize returns an upper bound of the length of arg. The result is false if go-redis might
// fail to encode arg, which would fail a whole batch.
func argumentSize(arg any) (int, bool) {
	switch arg := arg.(type) {
	case string:
		return len(arg), true
	case *string:
		return len(*arg), true
	case rediscall.Secret:
		return len(arg), true
	case *rediscall.Secret:
		return len(*arg), true
	case []byte:
		return len(arg), true
	case bool:
		return 1, true
	case int:
		return maxDigits(uint64(arg)), true
	case int64:
		return maxDigits(uint64(arg)), true
	case uint64:
		return maxDigits(arg), true
	case float64:
		return len(strconv.AppendFloat(make([]byte, 0, 32), arg, 'f', -1, 64)), true
	case encoding.BinaryMarshaler:
		encoded, err := arg.MarshalBinary()
		return len(encoded), err == nil
	}
	return 0, false
}

// maxDigits relies on a decimal digit holding more than three bits.
func maxDigits(n uint64) int { return bits.Len64(n)/3 + 1 }
