package upgrade

import (
	"context"
	_ "embed"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/rediskey"
)

var (
	//go:embed value.lua
	valueLua    string
	valueScript = redis.NewScript(valueLua)
)

// A value is a string or a small hash. For other keys, only the type and the expiry are set.
type value struct {
	keyType keyType
	expires int64             // Unix milliseconds; negative without a TTL
	fields  map[string]string // a string has one field, named ""
}

func (v value) sameContent(other value) bool {
	return v.keyType == other.keyType && maps.Equal(v.fields, other.fields)
}

// A valueVerb is what value.lua does.
type valueVerb string

const (
	verbRead   valueVerb = "read"
	verbCreate valueVerb = "create"
	verbDelete valueVerb = "delete"
)

func (u *upgrader) read(ctx context.Context, key string) (value, error) {
	return u.runValueScript(ctx, verbRead, value{}, key)
}

// runValueScript returns the value that the first key has afterwards.
func (u *upgrader) runValueScript(ctx context.Context, verb valueVerb, v value, keys ...string) (value, error) {
	args := []any{string(verb), string(v.keyType), v.expires}
	for name, field := range v.fields {
		args = append(args, name, field)
	}
	reply, err := valueScript.Run(ctx, u.client, keys, args...).StringSlice()
	if err != nil {
		return value{}, err
	}
	if len(reply) == 0 || len(reply)%2 != 0 {
		return value{}, fmt.Errorf("value.lua returned %d values", len(reply))
	}
	found := value{keyType: keyType(reply[0]), fields: map[string]string{}}
	for pair := range slices.Chunk(reply[2:], 2) {
		found.fields[pair[0]] = pair[1]
	}
	found.expires, err = strconv.ParseInt(reply[1], 10, 64)
	return found, err
}

// The values of a marker.
const (
	markerAccepted = "accepted" // see bucketCheck
	markerBegun    = "begun"    // see transfer
)

// markerOf returns the key that records how far the conversion of a limit has come. It has the same slot.
func markerOf(key string) string {
	before, after := rediskey.Tag(key)
	return before + key + after + "~upgrading"
}

// transfer replaces the key from, which holds old, by the key to, which may be in another slot.
//
// A marker beside from records that the target was free. Without it, a later run could not tell
// this run's copy from an equal count that format 2 has written.
func (u *upgrader) transfer(ctx context.Context, from string, old value, to string, converted value) error {
	marker := markerOf(from)
	target, err := u.read(ctx, to)
	if err != nil {
		return err
	}
	if target.keyType != typeNone {
		begun, err := u.read(ctx, marker)
		if err != nil {
			return err
		}
		if begun.fields[""] != markerBegun || !target.sameContent(converted) {
			return targetExists(to)
		}
	}
	if !u.Apply {
		return nil
	}
	if err := u.markAcceptedBuckets(ctx); err != nil {
		return err
	}
	if err := u.client.Do(ctx, setArgs(marker, markerBegun, old.expires)...).Err(); err != nil {
		return err
	}
	target, err = u.runValueScript(ctx, verbCreate, converted, to)
	if err != nil {
		return err
	}
	if expired := target.keyType == typeNone; !expired && !target.sameContent(converted) {
		return targetExists(to)
	}
	left, err := u.runValueScript(ctx, verbDelete, old, from, marker)
	if err != nil {
		return err
	}
	if left.keyType != typeNone {
		return errInUse
	}
	return nil
}
