package inspect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/format/sessionfmt"
	"github.com/redispatterns/redispatterns/internal/keyscan"
	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/session"
)

// A Session is one session of a user.
type Session struct {
	ID       string    `json:"id"`
	Created  time.Time `json:"created"`
	LastSeen time.Time `json:"last_seen,omitzero"` // time of the last renewal; mostly zero for data format 1
	Expires  time.Time `json:"expires,omitzero"`   // expiry unless the session is used again; zero without a TTL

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
	found, err := in.sessionsOf(ctx, prefix, user)
	if !withData {
		for i := range found {
			found[i].Data = nil
		}
	}
	if err == nil && len(found) == 0 {
		err = noSessions(user)
	}
	return UserSessions{User: user, Sessions: found}, err
}

func noSessions(user string) error {
	return fmt.Errorf("sessions of user %q: %w; only a Store with Options.UserField indexes sessions by user", user, ErrNotFound)
}

func (in *Inspector) sessionsOf(ctx context.Context, prefix, user string) ([]Session, error) {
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
	if isFailure(err) && !isDenied(err) { // The key of format 1 may belong to the application.
		return found, err
	}
	for some := range slices.Chunk(slices.Collect(maps.Keys(ids)), sessionsPerRead) {
		read, err := rediscall.Retry(ctx, c, prefix+some[0], func(ctx context.Context) ([]Session, error) {
			return readSessions(ctx, c, prefix, user, some)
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
func readSessions(ctx context.Context, c *rediscall.Client, prefix, user string, ids []string) ([]Session, error) {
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
		maps.DeleteFunc(hash, func(field, _ string) bool { return !sessionfmt.IsData(field) })
		s.Data = hash
		found = append(found, s)
	}
	return found, nil
}

// A Logout is the result of EndSessions.
type Logout struct {
	User    string   `json:"user"`
	IDs     []string `json:"sessions"` // sessions that were ended, or would be
	Applied bool     `json:"applied"`  // whether they have ended and the revocation record is written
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
	if err := checkSessionNames(prefix, user); err != nil {
		return result, err
	}
	if apply {
		if err := in.callEndAll(ctx, prefix, user, func(id string) { result.IDs = append(result.IDs, id) }); err != nil {
			return result, err
		}
		result.Applied = true
	} else {
		found, err := in.sessionsOf(ctx, prefix, user)
		if err != nil {
			return result, err
		}
		for _, s := range found {
			result.IDs = append(result.IDs, s.ID)
		}
	}
	if len(result.IDs) == 0 {
		return result, noSessions(user)
	}
	return result, nil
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

// OtherStoresOf searches for the prefixes, apart from the given one, under which a user has sessions. It has the
// budget of a hint.
func (in *Inspector) OtherStoresOf(ctx context.Context, prefix, user string) (others PrefixList, err error) {
	index := sessionfmt.IndexKey("", user)
	err = in.searchForHint(ctx, func(ctx context.Context, in *Inspector) error {
		return in.scan(ctx, "?*"+keyscan.Escape(index), func(keys []string) error {
			for _, key := range keys {
				other := strings.TrimSuffix(key, index)
				// If the prefix has a hash tag, the revocation record ends like the index.
				if other == prefix || strings.Contains(other, "~revoked:") || !others.wouldAdd(other) {
					continue
				}
				switch found, err := in.hasSession(ctx, other, user); {
				case found, isDenied(err): // An index that the ACL hides probably has sessions.
					others.add(other)
				case err != nil:
					return err
				}
			}
			return nil
		})
	})
	return others, err
}

// hasSession reports whether a user has a session under a prefix. It begins with the one that expires last, so
// one read usually settles that. It fetches more IDs than the budget of a hint lets it read.
func (in *Inspector) hasSession(ctx context.Context, prefix, user string) (bool, error) {
	index := sessionfmt.IndexKey(prefix, user)
	ids := redis.NewStringSliceCmd(ctx, "zrange", index, 0, maxHintCommands, "rev")
	if err := in.pipeline(ctx, index, ids); err != nil {
		return false, err
	}
	for _, id := range ids.Val() {
		if !sessionfmt.IsID(id) {
			continue
		}
		hash := redis.NewMapStringStringCmd(ctx, "hgetall", prefix+id)
		if err := in.pipeline(ctx, prefix+id, hash); err != nil {
			return false, err
		}
		if sessionfmt.IsSession(hash.Val()) && sessionfmt.BelongsTo(hash.Val(), user) {
			return true, nil
		}
	}
	return false, nil
}

// sessionKey reports whether a key belongs to package session, and whether it should have a TTL.
func sessionKey(key, prefix string) (ours, needsTTL bool) {
	kind := sessionfmt.KindOf(key, prefix)
	return kind != sessionfmt.Foreign, kind == sessionfmt.Session || kind == sessionfmt.UserRecord
}
