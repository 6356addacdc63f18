package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"
)

// final checks what is left after the workers have ended: scores, indexes of users, and keys.
func (o *oracle) final(c *redis.Client) {
	o.mu.Lock()
	defer o.mu.Unlock()
	ctx, cancel := context.WithTimeout(context.Background(), 60*time.Second)
	defer cancel()
	boards, err := newBoards(c)
	if err != nil {
		o.report.violate("board", "%v", err)
		return
	}
	for name, b := range boards {
		if err := o.finalBoard(ctx, name, b); err != nil {
			o.report.violate("board", "in the end: %v", err)
		}
	}
	if err := o.finalSessions(ctx, c); err != nil {
		o.report.violate("session", "in the end: %v", err)
	}
	if err := finalKeys(ctx, c); err != nil {
		o.report.violate("keys", "in the end: %v", err)
	}
}

func (o *oracle) finalBoard(ctx context.Context, name string, b board) error {
	entries, err := b.Top(ctx, 2*boardMembers)
	if err != nil {
		return err
	}
	seen := map[string]bool{}
	for _, e := range entries {
		seen[e.Member] = true
		if err := o.ledger.span(name, e.Member).check(e.Score); err != nil {
			return fmt.Errorf("score of %s on %s: %w", e.Member, name, err)
		}
	}
	for member, low := range o.ledger.lows(name) {
		if low > 0 && !seen[member] {
			return fmt.Errorf("%s is not on %s, where it has at least %d", member, name, low)
		}
	}
	return ranked(name, entries)
}

// finalSessions checks that the index of each user has all sessions, and then ends them.
func (o *oracle) finalSessions(ctx context.Context, c *redis.Client) error {
	store, err := newStore(c)
	if err != nil {
		return err
	}
	for i := range o.slots {
		list, err := store.List(ctx, userOf(i))
		if err != nil {
			return err
		}
		listed := map[string]bool{}
		for _, sess := range list {
			listed[sess.ID] = true
		}
		if id := o.slots[i].ID; id != "" && !listed[id] { // a session whose creation failed may be missing
			if user, err := c.HGet(ctx, "session:"+id, "user").Result(); err == nil && user == userOf(i) {
				return fmt.Errorf("session %s of %s exists and is not in the index", id, user)
			}
		}
		if err := store.EndAll(ctx, userOf(i)); err != nil {
			return err
		}
	}
	return nil
}

// isLongLived reports whether a key is meant to outlast the run.
func isLongLived(key string) bool {
	prefixes := []string{"session:~user:", "session:~revoked:", "ranking:~once:", "lock:~fence:", "lock:~label:"}
	return slices.ContainsFunc(prefixes, func(prefix string) bool { return strings.HasPrefix(key, prefix) })
}

// finalKeys waits until all keys have expired, except boards and long-lived ones. Only boards may
// have no TTL.
func finalKeys(ctx context.Context, c *redis.Client) error {
	waiting, cancel := context.WithTimeout(ctx, 20*time.Second) // not for commands: the last look names the keys
	defer cancel()
	var forever error
	err := until(waiting, "the keys are gone", func() error {
		keys, err := c.Keys(ctx, "*").Result()
		if err != nil {
			return err
		}
		var left []string
		for _, key := range keys {
			ttl, err := c.PTTL(ctx, key).Result()
			if err != nil {
				return err
			}
			board := strings.HasPrefix(key, "ranking:")
			switch {
			case ttl == -1 && board, ttl > 0 && isLongLived(key):
			case ttl == -1:
				forever = fmt.Errorf("%s has no TTL", key)
				return nil
			default:
				left = append(left, fmt.Sprintf("%s (TTL %v)", key, ttl))
			}
		}
		if len(left) > 0 {
			slices.Sort(left)
			return errors.New(strings.Join(left, "\n"))
		}
		return nil
	})
	return cmp.Or(forever, err)
}
