package inspect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/format/sessionfmt"
	"github.com/redispatterns/redispatterns/internal/keyscan"
	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/topology"
	"github.com/redispatterns/redispatterns/session"
)

// A Session is one session of a user.
type Session struct {
	ID       string    `json:"id"`
	Created  time.Time `json:"created"`
	LastSeen time.Time `json:"last_seen,omitzero"` // its last renewal; data format 1 mostly lacks it
	Expires  time.Time `json:"expires,omitzero"`   // if it is not used again; zero if the key has no TTL

	// Data has the application's fields as they are stored, if they were asked for.
	Data map[string]string `json:"data,omitempty"`
}

// UserSessions are the sessions of a user, oldest first.
type UserSessions struct {
	User     string    `json:"user"`
	Sessions []Session `json:"sessions"`
}

// sessionsPerRead keeps one reply small.
const sessionsPerRead = 100

var errEmptySessionPrefix = errors.New("the prefix of sessions must not be empty")

func checkSessionNames(prefix, user string) error {
	switch {
	case prefix == "":
		return errEmptySessionPrefix
	case user == "":
		return errors.New("the user must not be empty")
	}
	return nil
}

// ListSessions returns the sessions of a user, or ErrNotFound if there are none.
func (in *Inspector) ListSessions(ctx context.Context, prefix, user string, withData bool) (UserSessions, error) {
	if err := checkSessionNames(prefix, user); err != nil {
		return UserSessions{}, err
	}
	found, err := in.sessionsOf(ctx, prefix, user, withData)
	if err == nil && len(found) == 0 {
		err = noSessions(user)
	}
	return UserSessions{User: user, Sessions: found}, err
}

func noSessions(user string) error {
	return fmt.Errorf("sessions of user %q: %w; only a Store with Options.UserField indexes sessions by user", user, ErrNotFound)
}

func (in *Inspector) sessionsOf(ctx context.Context, prefix, user string, withData bool) ([]Session, error) {
	found := []Session{}
	c, err := rediscall.NewClient(in.Client, timeout)
	if err != nil {
		return found, err
	}
	ids := map[string]bool{}
	if err := addIndexedIDs(ctx, c, sessionfmt.IndexKey(prefix, user), ids); err != nil {
		return found, err
	}
	err = addIndexedIDs(ctx, c, sessionfmt.Format1IndexKey(prefix, user), ids)
	if err != nil && !redis.HasErrorPrefix(err, "WRONGTYPE") && !redis.HasErrorPrefix(err, "NOPERM") {
		return found, err
	}
	for some := range slices.Chunk(slices.Collect(maps.Keys(ids)), sessionsPerRead) {
		read, err := rediscall.Retry(ctx, c, prefix+some[0], func(ctx context.Context) ([]Session, error) {
			return readSessions(ctx, c, prefix, user, some, withData)
		})
		if err != nil {
			return found, err
		}
		found = append(found, read...)
	}
	slices.SortFunc(found, func(a, b Session) int { return cmp.Or(a.Created.Compare(b.Created), cmp.Compare(a.ID, b.ID)) })
	return found, nil
}

// addIndexedIDs adds the members of an index to ids. It uses ZSCAN, because pages of ZRANGE would skip
// an entry whenever a renewal moves another one to the end.
func addIndexedIDs(ctx context.Context, c *rediscall.Client, index string, ids map[string]bool) error {
	for cursor, first := uint64(0), true; first || cursor != 0; first = false {
		page, err := rediscall.Retry(ctx, c, index, func(ctx context.Context) (*redis.ScanCmd, error) {
			cmd := redis.NewScanCmd(ctx, nil, "zscan", index, cursor, "count", keyscan.Count)
			return cmd, c.Process(ctx, cmd)
		})
		if err != nil {
			return err
		}
		var membersAndScores []string
		membersAndScores, cursor = page.Val()
		for pair := range slices.Chunk(membersAndScores, 2) {
			if sessionfmt.IsID(pair[0]) {
				ids[pair[0]] = true
			}
		}
	}
	return nil
}

// readSessions returns those of the given sessions that exist and belong to user.
func readSessions(ctx context.Context, c *rediscall.Client, prefix, user string, ids []string, withData bool) ([]Session, error) {
	var cmds []redis.Cmder
	for _, id := range ids {
		cmds = append(cmds, redis.NewIntCmd(ctx, "pttl", prefix+id), redis.NewMapStringStringCmd(ctx, "hgetall", prefix+id))
	}
	if err := c.Pipelined(ctx, cmds...); err != nil {
		return nil, err
	}
	var found []Session
	for i, id := range ids {
		left, hash := cmds[2*i].(*redis.IntCmd).Val(), cmds[2*i+1].(*redis.MapStringStringCmd).Val()
		if !sessionfmt.IsSession(hash) || !sessionfmt.BelongsTo(hash, user) {
			continue
		}
		times := sessionfmt.TimesOf(hash, 0)
		s := Session{ID: id, Created: times.Created.UTC()}
		if !sessionfmt.IsFormat1(hash) || hash[sessionfmt.Format1Seen] != "" {
			s.LastSeen = times.Renewed.UTC()
		}
		if left >= 0 {
			s.Expires = time.UnixMilli(time.Now().UnixMilli() + left).UTC()
		}
		if withData {
			maps.DeleteFunc(hash, func(field, _ string) bool { return !sessionfmt.IsData(field) })
			s.Data = hash
		}
		found = append(found, s)
	}
	return found, nil
}

// A Logout is the result of EndSessions.
type Logout struct {
	User    string   `json:"user"`
	IDs     []string `json:"sessions"` // that were ended, or would be
	Applied bool     `json:"applied"`  // the sessions have ended, and the revocation record is written
}

// anySession stands for the application's struct. No stored session has this field, so a Store takes
// it for a renamed user field, and finds the real one in each session.
type anySession struct {
	User string `redis:"~user"`
}

// EndSessions logs out a user as Store.EndAll does. If it finds no session it returns ErrNotFound, but
// with apply it has written the revocation record all the same, because Redis may have evicted the index.
func (in *Inspector) EndSessions(ctx context.Context, prefix, user string, apply bool) (Logout, error) {
	result := Logout{User: user, IDs: []string{}}
	err := checkSessionNames(prefix, user)
	if err != nil {
		return result, err
	}
	if apply {
		err = in.callEndAll(ctx, prefix, user, func(id string) { result.IDs = append(result.IDs, id) })
		result.Applied = err == nil
	} else {
		var found []Session
		found, err = in.sessionsOf(ctx, prefix, user, false)
		for _, s := range found {
			result.IDs = append(result.IDs, s.ID)
		}
	}
	if err == nil && len(result.IDs) == 0 {
		err = noSessions(user)
	}
	return result, err
}

func (in *Inspector) callEndAll(ctx context.Context, prefix, user string, ended func(id string)) error {
	store, err := session.New[anySession](in.Client, &session.Options{
		Prefix: prefix, UserField: "~user", Timeout: timeout,
		Observer: session.ObserverFunc(func(_ context.Context, e session.Event) {
			if e.Kind == session.Ended {
				ended(e.ID)
			}
		}),
	})
	if err != nil {
		return err
	}
	return store.EndAll(ctx, user)
}

// An EverybodyLogout is the result of EndAllSessions.
type EverybodyLogout struct {
	Sessions int  `json:"sessions"` // how many were ended, or would be
	Applied  bool `json:"applied"`

	// Spared lists the longer prefixes of other Stores that have sessions.
	Spared []string `json:"spared,omitempty"`
}

// noteSpared adds the longer prefixes of those keys that are named like sessions.
func (l *EverybodyLogout) noteSpared(prefix string, keys []string) {
	const most = 20
	for _, key := range keys {
		other := key[:len(key)-sessionfmt.IDLen]
		// Without the colon, the "prefix" could be the beginning of another library's secret.
		isOther := other != prefix && strings.HasSuffix(other, ":") && sessionfmt.KindOf(key, prefix) == sessionfmt.Session
		if isOther && len(l.Spared) < most && !slices.Contains(l.Spared, other) {
			l.Spared = append(l.Spared, other)
			slices.Sort(l.Spared)
		}
	}
}

// EndAllSessions ends every session with exactly this prefix that began before the call, guests'
// included. Indexes expire by themselves, and revocation records stay in force.
func (in *Inspector) EndAllSessions(ctx context.Context, prefix string, apply bool) (EverybodyLogout, error) {
	var result EverybodyLogout
	if prefix == "" {
		return result, errEmptySessionPrefix
	}
	isLater, err := in.laterThanNow(ctx)
	if err != nil {
		return result, err
	}
	pattern := keyscan.Escape(prefix) + "*" + sessionfmt.IDPattern
	if !apply {
		err = in.scan(ctx, pattern, func(keys []string) error {
			result.noteSpared(prefix, keys)
			keys, err := in.earlierSessions(ctx, prefix, keys, isLater)
			result.Sessions += len(keys)
			return err
		})
		return result, err
	}
	err = in.sweep(ctx, pattern, func(keys []string) (bool, error) {
		result.noteSpared(prefix, keys)
		keys, err := in.earlierSessions(ctx, prefix, keys, isLater)
		if err != nil || len(keys) == 0 {
			return false, err
		}
		// No ID is ever used again, so each key is still the session that was read, or is gone.
		cmds := make([]redis.Cmder, len(keys))
		for i, key := range keys {
			cmds[i] = redis.NewIntCmd(ctx, "del", key)
		}
		err = in.pipeline(ctx, keys[0], cmds...)
		if err == nil {
			result.Sessions += len(keys)
		}
		return true, err
	})
	result.Applied = err == nil
	return result, err
}

// laterThanNow returns a function that tells whether a session began after this call. Sparing those
// lets a sweep end while users log in again.
//
// It takes the fastest clock of all masters, so that no earlier session seems later. A time that even
// this clock has not reached comes from a clock that was wrong, and does not count as later either.
func (in *Inspector) laterThanNow(ctx context.Context) (func(created time.Time) bool, error) {
	began := time.Now()
	var mu sync.Mutex
	var latest time.Time
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	err := topology.ForEachMaster(limited, in.Client, func(_ context.Context, server topology.Client) error {
		c, err := rediscall.NewClient(server, timeout)
		if err != nil {
			return err
		}
		now, err := rediscall.Do(ctx, c, "", redis.NewTimeCmd, "time")
		mu.Lock()
		defer mu.Unlock()
		if now.After(latest) {
			latest = now
		}
		return err
	})
	return func(created time.Time) bool {
		return created.After(latest) && created.Sub(latest) <= time.Since(began)
	}, err
}

// earlierSessions returns those keys that are sessions and did not begin later.
func (in *Inspector) earlierSessions(ctx context.Context, prefix string, keys []string, isLater func(time.Time) bool) ([]string, error) {
	keys = slices.DeleteFunc(slices.Clone(keys), func(key string) bool {
		_, ok := sessionfmt.IDOf(key, prefix)
		return !ok
	})
	if len(keys) == 0 {
		return nil, nil
	}
	cmds := make([]redis.Cmder, len(keys))
	for i, key := range keys {
		cmds[i] = redis.NewSliceCmd(ctx, "hmget", key, sessionfmt.FieldVersion, sessionfmt.FieldSecret, sessionfmt.FieldTimes)
	}
	if err := in.pipeline(ctx, keys[0], cmds...); err != nil {
		return nil, err
	}
	var found []string
	for i, key := range keys {
		fields, err := cmds[i].(*redis.SliceCmd).Result()
		if err != nil || slices.Contains(fields, nil) {
			continue
		}
		times, _ := fields[2].(string)
		if !isLater(sessionfmt.TimesOf(map[string]string{sessionfmt.FieldTimes: times}, 0).Created) {
			found = append(found, key)
		}
	}
	return found, nil
}

// sessionKey tells usage whether a key belongs to package session, and whether it should have a TTL.
func sessionKey(key, prefix string) (ours, needsTTL bool) {
	kind := sessionfmt.KindOf(key, prefix)
	return kind != sessionfmt.Foreign, kind == sessionfmt.Session || kind == sessionfmt.UserRecord
}
