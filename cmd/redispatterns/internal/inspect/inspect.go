// Package inspect implements the commands of the redispatterns CLI. It explains and repairs what the four
// packages have stored, without knowing the application's options or structs.
//
// Each package has its own files. Their methods return plain structs, whose JSON form is the
// command's output with -json; cmd/redispatterns only parses flags and prints. The methods follow these rules:
//
//   - Reading writes nothing and renews nothing. A method that can change data does so only if its
//     argument apply is true, and otherwise returns what it would do.
//   - Names are literal. A pattern only narrows a scan, and each key that it finds is parsed.
//   - A result says what it has left out, so that the command can name the flag that reaches it.
//   - No command is unbounded, and a scan keeps only what it reports.
//   - A search that serves only a hint has the fixed budget of hints.go.
//   - No result or error contains a session's secret or a lock's token.
//   - Data is changed through the packages' own calls where they exist.
//
// It may import the four packages, and internal/format for the stored forms that it shares with them.
package inspect

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/keyscan"
	"github.com/redispatterns/redispatterns/internal/rediscall"
)

// ErrNotFound is wrapped by the error for a user, key, lock, board or member that does not exist.
var ErrNotFound = errors.New("not found")

const (
	// timeout limits each call of Redis. An operator may be far away, and would rather wait than fail.
	timeout = 10 * time.Second

	// maxPasses limits the scans of one operation, in case the application recreates keys as fast as
	// they are removed, or servers keep failing over.
	maxPasses = 10

	// maxListedPrefixes limits a PrefixList.
	maxListedPrefixes = 20
)

var errKeysLeft = fmt.Errorf("keys may be left after %d scans: run the command again", maxPasses)

// An Inspector reads and changes the data in one Redis: a server, a Sentinel group or a Cluster.
type Inspector struct {
	Client redis.UniversalClient

	// Progress, if set, is called during a scan with the number of matching keys so far.
	Progress func(keys int)

	budget *hintBudget // nil unless the Inspector searches for a hint
}

// pipeline sends idempotent commands in one round trip; key selects the server whose failures count. A
// missing key or one of another type is not a failure: its command keeps the error, and has the zero value.
func (in *Inspector) pipeline(ctx context.Context, key string, cmds ...redis.Cmder) error {
	if len(cmds) == 0 {
		return nil
	}
	if err := in.budget.spend(len(cmds)); err != nil {
		return err
	}
	client, err := rediscall.NewClient(in.Client, timeout)
	if err != nil {
		return err
	}
	_, err = rediscall.Retry(ctx, client, key, func(ctx context.Context) (struct{}, error) {
		err := client.Pipelined(ctx, cmds...)
		if !rediscall.IsServerError(err) {
			return struct{}{}, err
		}
		for _, cmd := range cmds {
			if isFailure(cmd.Err()) {
				return struct{}{}, cmd.Err()
			}
		}
		return struct{}{}, nil
	})
	return err
}

// isFailure reports whether the error of a command means more than a missing key or one of another type.
func isFailure(err error) bool {
	return err != nil && !errors.Is(err, redis.Nil) && !redis.HasErrorPrefix(err, "WRONGTYPE")
}

// isDenied reports whether the ACL has refused a command.
func isDenied(err error) bool { return redis.HasErrorPrefix(err, "NOPERM") }

// scan calls visit with the keys that match a glob pattern, a page at a time. A key may appear twice.
// After a failover the scan fails, because visit may have counted what it would see again.
func (in *Inspector) scan(ctx context.Context, pattern string, visit func(keys []string) error) error {
	const commandsPerPage = 2 // SCAN and INFO
	if err := in.budget.spend(commandsPerPage); err != nil {
		return err
	}
	found := 0
	for keys, err := range keyscan.Pages(ctx, in.Client, timeout, pattern) {
		if err != nil {
			return err
		}
		if len(keys) > 0 {
			if err := visit(keys); err != nil {
				return err
			}
		}
		found += len(keys)
		if in.Progress != nil {
			in.Progress(found)
		}
		if err := in.budget.spend(commandsPerPage); err != nil { // for the next page
			return err
		}
	}
	return nil
}

// sweep scans for an operation that changes data, until a whole pass finds nothing left to do. One
// pass is not enough, because it misses keys if a server fails over or a slot moves. The function
// change reports whether it found work among the keys.
func (in *Inspector) sweep(ctx context.Context, pattern string, change func(keys []string) (found bool, err error)) error {
	for range maxPasses {
		clean := true
		err := in.scan(ctx, pattern, func(keys []string) error {
			found, err := change(keys)
			clean = clean && !found
			return err
		})
		if !errors.Is(err, keyscan.ErrFailover) && (err != nil || clean) {
			return err
		}
	}
	return errKeysLeft
}

// A PrefixList is a sorted list of the prefixes that a result leaves out. It keeps only the first that it meets.
type PrefixList []string

// IsFull reports whether the list may have dropped prefixes.
func (l PrefixList) IsFull() bool { return len(l) == maxListedPrefixes }

func (l PrefixList) wouldAdd(prefix string) bool { return !l.IsFull() && !slices.Contains(l, prefix) }

func (l *PrefixList) add(prefix string) {
	if l.wouldAdd(prefix) {
		*l = append(*l, strings.Clone(prefix))
		slices.Sort(*l)
	}
}
