package upgrade

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/redispatterns/redispatterns/internal/keyscan"
	"github.com/redispatterns/redispatterns/internal/rediskey"
)

// pageTimeout limits one SCAN. A migration would rather wait than fail.
const pageTimeout = time.Minute

// scan returns the keys of all primaries that have one of the prefixes, sorted, and the prefixes that
// no key has. It filters here instead of with MATCH, which would take two passes per prefix.
func (u *upgrader) scan(ctx context.Context) (keys, unused []string, err error) {
	prefixes := slices.Concat(u.Boards, u.Limits, u.Locks, u.PersistentSessions)
	used, scanned := map[string]bool{}, 0
	for page, err := range keyscan.Pages(ctx, u.client, pageTimeout, "*") {
		if err != nil {
			return nil, nil, err
		}
		for _, key := range page {
			for _, prefix := range prefixes {
				if strings.HasPrefix(key, prefix) || strings.HasPrefix(strings.TrimPrefix(key, "{"), prefix) {
					keys, used[prefix] = append(keys, key), true
				}
			}
		}
		scanned += len(page)
		u.progress("scanned %d keys", scanned)
	}
	slices.Sort(keys)
	return slices.Compact(keys), slices.DeleteFunc(prefixes, func(prefix string) bool { return used[prefix] }), nil
}

// An owner is the board or lock that a key belongs to.
type owner struct{ prefix, name string }

var (
	// reservedSuffix matches the endings that format 1 refused in names.
	reservedSuffix = regexp.MustCompile(`~[a-z0-9:{}-]+$`)

	// newCompanion matches what follows the prefix in a companion key of format 2.
	newCompanion = regexp.MustCompile(`~[a-z]+:`)
)

// split divides a key into the longest prefix that fits, and the name.
func split(prefixes []string, key string) (o owner, ok bool) {
	for _, prefix := range prefixes {
		if name, found := strings.CutPrefix(key, prefix); found && name != "" && len(prefix) > len(o.prefix) {
			o, ok = owner{prefix, name}, true
		}
	}
	return o, ok
}

// ownerOfKey returns the owner whose main key is key, if format 1 can have written that.
func ownerOfKey(prefixes []string, key string) (owner, bool) {
	o, ok := split(prefixes, key)
	return o, ok && !reservedSuffix.MatchString(key) && !o.isNewCompanion()
}

// ownerOfCompanion returns the owner of a companion key of format 1, given without its suffix.
func ownerOfCompanion(prefixes []string, base string) (owner, bool) {
	for _, key := range []string{rediskey.Hashed(base), base} {
		if o, ok := ownerOfKey(prefixes, key); ok && o.oldCompanion("") == base {
			return o, true
		}
	}
	return owner{}, false
}

func (o owner) key() string { return o.prefix + o.name }

// isNewCompanion reports whether the key is a companion of format 2. Its real prefix may be longer
// than the one that the operator gave; then the key repeats that prefix.
func (o owner) isNewCompanion() bool {
	for _, at := range newCompanion.FindAllStringIndex(o.name, -1) {
		if at[0] == 0 || strings.HasPrefix(o.name[at[1]:], o.prefix+o.name[:at[0]]) || newShard.MatchString(o.name[at[0]:]) {
			return true
		}
	}
	return false
}

// tagged reports whether the key has a hash tag. Only then is the name of a format 1 companion also
// a legal main key of format 2.
func (o owner) tagged() bool { return rediskey.Hashed(o.key()) != o.key() }

// oldCompanion returns a companion key of format 1.
func (o owner) oldCompanion(suffix string) string {
	if o.tagged() {
		return o.key() + suffix
	}
	return "{" + o.key() + "}" + suffix
}

// companion returns a companion key of format 2.
func (o owner) companion(kind string) string { return rediskey.Companion(o.prefix, kind, o.name) }

// checkName returns an ambiguity if no program would find the converted data.
func (o owner) checkName() error {
	if err := rediskey.CheckName(o.name); err != nil {
		return ambiguous("%v, which format 2 does not allow", err)
	}
	if o.name[0] == ':' && !strings.HasSuffix(o.prefix, ":") {
		return ambiguous("its name would be %q; the prefix is probably %q", o.name, o.prefix+":")
	}
	return nil
}
