// Package keyscan lists the keys of one server, or of every primary of a Cluster or Ring, in constant
// memory and without blocking Redis.
//
// A scan that ends without an error has yielded every matching key that stayed on its server
// throughout. Like SCAN itself, it can yield a key twice, and can miss one whose slot moves meanwhile.
// A Ring leaves out the shards that it considers down, as it does for every command. A Cluster's dead
// primary is left out only if it has no slots; see [IsRetired].
//
// It may import rediscall and topology.
package keyscan

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/topology"
)

// Count is about how many keys Redis examines for one page.
const Count = 1000

// ErrFailover ends a scan whose server was restarted or replaced. A cursor is valid only in the
// process that issued it, so continuing would skip keys.
var ErrFailover = errors.New("the server was restarted or replaced during the scan")

// Escape returns a pattern that matches text literally.
func Escape(text string) string { return globEscaper.Replace(text) }

var globEscaper = strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`, `]`, `\]`)

// Pages yields the keys that match a glob pattern, one reply of SCAN at a time, so a page may be
// empty. An error is the last thing it yields. The timeout applies to each page.
func Pages(ctx context.Context, c topology.Client, timeout time.Duration, pattern string) iter.Seq2[[]string, error] {
	return func(yield func([]string, error) bool) {
		primaries, err := primariesOf(ctx, c, timeout)
		if err != nil {
			yield(nil, err)
			return
		}
		for _, primary := range primaries {
			server, err := rediscall.NewClient(primary, timeout)
			if err != nil {
				yield(nil, err)
				return
			}
			for s := (scan{server: server, pattern: pattern}); !s.done; {
				keys, err := s.next(ctx)
				if err != nil && IsRetired(ctx, c, timeout, primary, primaries) {
					break
				}
				if !yield(keys, err) || err != nil {
					return
				}
			}
		}
	}
}

// primariesOf returns a client for each primary. Scanning inside ForEachMaster would yield from several goroutines.
func primariesOf(ctx context.Context, c topology.Client, timeout time.Duration) ([]topology.Client, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	primaries, err := topology.Primaries(ctx, c)
	if err != nil {
		// The cause is not wrapped, because this timeout must not look like the caller's deadline.
		return nil, fmt.Errorf("list the masters: %v", err)
	}
	return primaries, nil
}

// A scan is one pass over the keys of one server.
type scan struct {
	server  *rediscall.Client
	pattern string

	cursor  uint64
	process string // identity of the server process that issued cursor
	done    bool
}

type page struct {
	keys    []string
	cursor  uint64
	process string
}

func (s *scan) next(ctx context.Context) ([]string, error) {
	cursor := s.cursor
	p, err := rediscall.Retry(ctx, s.server, "", func(ctx context.Context) (page, error) {
		// A pipeline uses one connection, so INFO describes the process that answers the SCAN.
		keys := redis.NewScanCmd(ctx, nil, "scan", cursor, "match", s.pattern, "count", Count)
		info := redis.NewStringCmd(ctx, "info", "server", "replication")
		err := s.server.Pipelined(ctx, keys, info)
		if keys.Err() == nil && rediscall.IsServerError(info.Err()) {
			err = nil // if an ACL or a proxy refuses INFO, the scan continues without detecting failovers
		}
		p := page{process: processOf(info.Val())}
		p.keys, p.cursor = keys.Val()
		return p, err
	})
	if err != nil {
		return nil, err
	}
	if cursor != 0 && p.process != s.process {
		return nil, ErrFailover
	}
	s.cursor, s.process, s.done = p.cursor, p.process, p.cursor == 0
	return p.keys, nil
}

// processOf identifies a server by its reply to INFO. The role counts, because a demoted primary may
// load all its keys again.
func processOf(info string) (process string) {
	for line := range strings.Lines(info) {
		if strings.HasPrefix(line, "run_id:") || strings.HasPrefix(line, "role:") {
			process += line
		}
	}
	return process
}
