package inspect

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/format/sessionfmt"
	"github.com/redispatterns/redispatterns/internal/rediscall"
)

// An EverybodyLogout is the result of EndAllSessions.
type EverybodyLogout struct {
	Sessions int  `json:"sessions"` // number of sessions that were ended, or would be
	Applied  bool `json:"applied"`

	// The Stores whose sessions remain.
	Spared     PrefixList `json:"spared,omitempty"`     // prefixes that begin with the given one
	Elsewhere  PrefixList `json:"elsewhere,omitempty"`  // all other prefixes
	Unreadable bool       `json:"unreadable,omitempty"` // whether the ACL hides keys that are named like sessions

	// SearchError says that the lists may lack a Store, because the search was cut short.
	SearchError string `json:"other_stores_error,omitempty"`
}

// EndAllSessions ends every session with exactly this prefix that began before the call, with or without a
// user. Indexes expire by themselves, and revocation records stay in force.
//
// Without apply, it is the complete search for Stores. With apply, naming them is a hint.
func (in *Inspector) EndAllSessions(ctx context.Context, prefix string, apply bool) (EverybodyLogout, error) {
	if prefix == "" {
		return EverybodyLogout{}, errEmptySessionPrefix
	}
	return (&massLogout{in: in, prefix: prefix, apply: apply}).run(ctx)
}

// A massLogout is one call of EndAllSessions.
type massLogout struct {
	in      *Inspector
	prefix  string
	apply   bool
	isLater func(created time.Time) bool
	result  EverybodyLogout
	hint    hintBudget
}

// anySessionKey is a glob pattern for the sessions of all Stores.
var anySessionKey = "?*" + strings.Repeat("[A-Z2-7]", sessionfmt.IDLen)

func (m *massLogout) run(ctx context.Context) (_ EverybodyLogout, err error) {
	m.isLater, err = m.in.laterThanNow(ctx)
	if err != nil {
		return m.result, err
	}
	if !m.apply {
		err = m.in.scan(ctx, anySessionKey, func(keys []string) error {
			keys, err := m.earlierSessions(ctx, keys)
			m.result.Sessions += len(keys)
			return err
		})
		return m.result, err
	}
	err = m.in.sweep(ctx, anySessionKey, func(keys []string) (bool, error) {
		keys, err := m.earlierSessions(ctx, keys)
		if err != nil || len(keys) == 0 {
			return false, err
		}
		// No ID is ever used again, so each key is still the session that was read, or is gone.
		cmds := make([]redis.Cmder, len(keys))
		for i, key := range keys {
			cmds[i] = redis.NewIntCmd(ctx, "del", key)
		}
		if err := m.in.pipeline(ctx, keys[0], cmds...); err != nil {
			return true, err
		}
		m.result.Sessions += len(keys)
		return true, nil
	})
	m.result.Applied = err == nil
	return m.result, err
}

// storeOf returns the prefix of a key that matches anySessionKey.
func storeOf(key string) string { return key[:len(key)-sessionfmt.IDLen] }

// sparedList returns the list for a Store whose sessions remain.
func (m *massLogout) sparedList(store string) *PrefixList {
	if strings.HasPrefix(store, m.prefix) {
		return &m.result.Spared
	}
	return &m.result.Elsewhere
}

// earlierSessions returns those keys that are sessions to end, and notes the Stores of the other sessions.
func (m *massLogout) earlierSessions(ctx context.Context, keys []string) (found []string, _ error) {
	var own, others []string
	for _, key := range keys {
		if storeOf(key) == m.prefix {
			own = append(own, key)
		} else {
			others = append(others, key)
		}
	}
	if err := m.noteStores(ctx, others); err != nil {
		return nil, err
	}
	fields, err := m.in.readSessionFields(ctx, own)
	if err != nil {
		return nil, err
	}
	for i, key := range own {
		if isSession(fields[i]) && !m.isLater(createdAt(fields[i].Val()[2])) {
			found = append(found, key)
		}
	}
	return found, nil
}

// noteStores notes the Stores of keys with other prefixes. A Store is named only after one of its sessions was
// read: the rest of a foreign key could be a secret.
func (m *massLogout) noteStores(ctx context.Context, keys []string) error {
	isNoted := func(key string) bool { return !m.sparedList(storeOf(key)).wouldAdd(storeOf(key)) }
	read := func(ctx context.Context, in *Inspector, keys []string) error {
		fields, err := in.readSessionFields(ctx, keys)
		if err != nil && !isDenied(err) {
			return err
		}
		for i, key := range keys {
			switch err := fields[i].Err(); {
			case isDenied(err): // The operator has not named this Store.
				m.result.Unreadable = true
			case isFailure(err):
				return err
			case isSession(fields[i]):
				m.sparedList(storeOf(key)).add(storeOf(key))
			}
		}
		return nil
	}
	if !m.apply {
		return read(ctx, m.in, slices.DeleteFunc(keys, isNoted))
	}
	for _, key := range keys {
		if m.result.SearchError != "" || isNoted(key) {
			continue
		}
		err := m.hint.search(ctx, m.in, func(ctx context.Context, in *Inspector) error { return read(ctx, in, []string{key}) })
		if errors.Is(err, ErrCutShort) {
			m.result.SearchError = err.Error()
		} else if err != nil {
			return err
		}
	}
	return nil
}

// readSessionFields reads the fields that every session has: its version, secret and times.
func (in *Inspector) readSessionFields(ctx context.Context, keys []string) ([]*redis.SliceCmd, error) {
	if len(keys) == 0 {
		return nil, nil
	}
	fields, cmds := make([]*redis.SliceCmd, len(keys)), make([]redis.Cmder, len(keys))
	for i, key := range keys {
		fields[i] = redis.NewSliceCmd(ctx, "hmget", key, sessionfmt.FieldVersion, sessionfmt.FieldSecret, sessionfmt.FieldTimes)
		cmds[i] = fields[i]
	}
	return fields, in.pipeline(ctx, keys[0], cmds...)
}

func isSession(fields *redis.SliceCmd) bool {
	return fields.Err() == nil && !slices.Contains(fields.Val(), nil)
}

func createdAt(timesField any) time.Time {
	times, _ := timesField.(string)
	return sessionfmt.TimesOf(map[string]string{sessionfmt.FieldTimes: times}, 0).Created
}

// laterThanNow returns a function that reports whether a session began after this call. Sparing those
// sessions lets a sweep end while users log in again.
//
// The cutoff is the fastest clock of all primaries, so that no earlier session seems later. A time that even
// this clock has not reached comes from a clock that was wrong, and does not count as later either.
func (in *Inspector) laterThanNow(ctx context.Context) (func(created time.Time) bool, error) {
	began := time.Now()
	clocks, err := askPrimaries(ctx, in, func(c *rediscall.Client) (time.Time, error) {
		return rediscall.Do(ctx, c, "", redis.NewTimeCmd, "time")
	})
	if err != nil {
		return nil, err
	}
	latest := slices.MaxFunc(append(clocks, time.Time{}), time.Time.Compare)
	return func(created time.Time) bool {
		return created.After(latest) && created.Sub(latest) <= time.Since(began)
	}, nil
}
