package inspect

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/format/boardfmt"
	"github.com/redispatterns/redispatterns/internal/format/lockfmt"
	"github.com/redispatterns/redispatterns/internal/format/sessionfmt"
	"github.com/redispatterns/redispatterns/internal/keyscan"
	"github.com/redispatterns/redispatterns/internal/rediscall"
)

// A Usage tells what fills Redis. Its numbers are estimates: MEMORY USAGE samples a large key, and a
// scan can meet a key twice.
type Usage struct {
	Packages   []PackageUsage `json:"packages"`    // the four packages, then "other"
	Prefixes   []PrefixUsage  `json:"prefixes"`    // largest prefixes, largest first
	Largest    []KeyUsage     `json:"largest"`     // largest keys
	WithoutTTL []KeyUsage     `json:"without_ttl"` // largest keys that lack a TTL but should have one

	// MorePrefixes counts the smaller prefixes that Prefixes leaves out, up to about 10 000.
	MorePrefixes int `json:"more_prefixes,omitempty"`

	// Unmeasured counts the keys for which Redis refused MEMORY USAGE. They count as 0 bytes.
	Unmeasured int64 `json:"unmeasured"`

	// OtherDatabases lists the databases whose keys share the server's memory but are not measured.
	OtherDatabases []int `json:"other_databases,omitempty"`
}

// A PackageUsage sums up the keys of one package.
type PackageUsage struct {
	Package    string `json:"package"`
	Keys       int64  `json:"keys"`
	Bytes      int64  `json:"bytes"`
	WithoutTTL int64  `json:"without_ttl"` // keys that lack a TTL but should have one
}

// A PrefixUsage sums up the keys of one limiter or Once, or keys that are equal up to the next colon.
type PrefixUsage struct {
	Prefix string `json:"prefix"`
	Keys   int64  `json:"keys"`
	Bytes  int64  `json:"bytes"`
}

// A KeyUsage is the size of one key.
type KeyUsage struct {
	Key   string `json:"key"`
	Bytes int64  `json:"bytes"`
}

const (
	// usageListLen is the length of each list of the largest things.
	usageListLen = 10

	// maxPrefixes and maxPrefixLen bound the memory for prefixes. A scan meets keys in random order, so a prefix with many keys is
	// nearly always among the first.
	maxPrefixes, maxPrefixLen = 10_000, 100
)

// Indexes of Usage.Packages.
const (
	sessionRow = iota
	limitRow
	boardRow
	lockRow
	otherRow
)

// Usage measures the keys that begin with prefix, or all keys if it is empty. It recognizes a package's
// keys by its default prefix, which may follow the given one. The namespace is that of the limiters.
func (in *Inspector) Usage(ctx context.Context, prefix, namespace string) (Usage, error) {
	client, err := rediscall.NewClient(in.Client, timeout)
	if err != nil {
		return Usage{}, err
	}
	t := newUsageTally(prefix, namespace)
	err = in.scan(ctx, keyscan.Escape(prefix)+"*", func(keys []string) error {
		page, err := rediscall.Retry(ctx, client, keys[0], func(ctx context.Context) ([]measuredKey, error) {
			return t.measure(ctx, client, keys)
		})
		for _, k := range page {
			t.add(k)
		}
		return err
	})
	if err != nil {
		return Usage{}, err
	}
	t.OtherDatabases, _ = in.otherDatabases(ctx) // The measurements stand even if Redis refuses INFO.
	return t.result(), nil
}

// A keyOwner recognizes the keys of a package under one prefix.
type keyOwner struct {
	row    int
	prefix string
	owns   func(key, prefix string) (ours, needsTTL bool)
}

// A usageTally sums up keys in constant memory.
type usageTally struct {
	Usage
	scanned  string // prefix of all scanned keys
	owners   []keyOwner
	prefixes map[string]*PrefixUsage
}

func newUsageTally(prefix, namespace string) *usageTally {
	t := &usageTally{scanned: prefix, prefixes: map[string]*PrefixUsage{}}
	t.Largest, t.WithoutTTL = []KeyUsage{}, []KeyUsage{}
	t.Packages = []PackageUsage{
		sessionRow: {Package: "session"}, limitRow: {Package: "ratelimit"}, boardRow: {Package: "ranking"},
		lockRow: {Package: "lock"}, otherRow: {Package: "other"},
	}
	for _, before := range slices.Compact([]string{"", prefix}) {
		t.owners = append(t.owners,
			keyOwner{sessionRow, before + sessionfmt.DefaultPrefix, sessionKey}, keyOwner{limitRow, before + limitRoot, limitKey},
			keyOwner{boardRow, before + boardfmt.DefaultPrefix, boardKey}, keyOwner{lockRow, before + lockfmt.DefaultPrefix, lockKey})
	}
	if namespace != "" {
		t.owners = append(t.owners, keyOwner{limitRow, namespace + limitRoot, limitKey})
	}
	if prefix != "" {
		// Only sessions have names that identify them under any prefix.
		t.owners = append(t.owners, keyOwner{sessionRow, prefix, func(key, prefix string) (bool, bool) {
			_, needsTTL := sessionKey(key, prefix)
			return needsTTL, needsTTL
		}})
	}
	return t
}

type measuredKey struct {
	KeyUsage
	row                  int
	prefix               string
	lacksTTL, unmeasured bool
}

// classify judges a key by its name. The group is the prefix under which the key is summed up.
func (t *usageTally) classify(key string) (row int, group string, needsTTL bool) {
	row, known := otherRow, t.scanned
	for _, o := range t.owners {
		if ours, ownerNeedsTTL := o.owns(key, o.prefix); ours {
			row, known, needsTTL = o.row, o.prefix, ownerNeedsTTL
			break
		}
	}
	throughColon := func(start string) string { return key[:len(start)+strings.IndexByte(key[len(start):], ':')+1] }
	if row == limitRow {
		known = throughColon(known) // The limiter's name follows.
	}
	// Both begin the key, so the greater one is the longer.
	group = max(known, throughColon(t.scanned))
	if t.scanned == "" || row == boardRow {
		return row, group, needsTTL
	}
	if once := onceOf(key); len(once) > len(t.scanned) {
		group = once
	}
	return row, group, needsTTL
}

// onceKey matches the key of a Once or of its result, and captures the prefix and "~once:NAME:".
var onceKey = regexp.MustCompile(`^([^~]*)(?:~result:[^~]*)?(~once:[^:{]+:)`)

// onceOf returns the prefix of the Once that a key belongs to, such as "lock:~once:report:", or "".
func onceOf(key string) string {
	if m := onceKey.FindStringSubmatch(key); m != nil {
		return m[1] + m[2]
	}
	return ""
}

// measure asks for the sizes of keys in one round trip, and leaves out those that have expired.
func (t *usageTally) measure(ctx context.Context, client *rediscall.Client, keys []string) ([]measuredKey, error) {
	page, cmds := make([]measuredKey, len(keys)), make([]redis.Cmder, 0, 2*len(keys))
	sizes, ttls := make([]*redis.IntCmd, len(keys)), make([]*redis.IntCmd, len(keys))
	for i, key := range keys {
		row, prefix, needsTTL := t.classify(key)
		page[i] = measuredKey{KeyUsage: KeyUsage{Key: key}, row: row, prefix: prefix}
		sizes[i] = redis.NewIntCmd(ctx, "memory", "usage", key)
		sizes[i].SetFirstKeyPos(2)
		cmds = append(cmds, sizes[i])
		if needsTTL {
			ttls[i] = redis.NewIntCmd(ctx, "pttl", key)
			cmds = append(cmds, ttls[i])
		}
	}
	_ = client.Pipelined(ctx, cmds...) // Each command's error is checked below.
	existing := page[:0]
	for i, k := range page {
		switch err := sizes[i].Err(); {
		case err == nil:
			k.Bytes = sizes[i].Val()
		case errors.Is(err, redis.Nil):
			continue
		case isDenied(err), redis.HasErrorPrefix(err, "unknown command"):
			k.unmeasured = true // Some hosted services lack the command, and the counts are still useful.
		default:
			return nil, err
		}
		if ttls[i] != nil {
			if err := ttls[i].Err(); err != nil {
				return nil, err
			}
			k.lacksTTL = ttls[i].Val() == -1
		}
		existing = append(existing, k)
	}
	return existing, nil
}

func (t *usageTally) add(k measuredKey) {
	row := &t.Packages[k.row]
	row.Keys++
	row.Bytes += k.Bytes
	if k.lacksTTL {
		row.WithoutTTL++
		t.WithoutTTL = keepLargest(t.WithoutTTL, k.KeyUsage)
	}
	if k.unmeasured {
		t.Unmeasured++
	} else {
		t.Largest = keepLargest(t.Largest, k.KeyUsage)
	}
	group := t.prefixes[k.prefix]
	if group == nil {
		if k.prefix == "" || len(k.prefix) > maxPrefixLen || len(t.prefixes) >= maxPrefixes {
			return
		}
		group = &PrefixUsage{Prefix: strings.Clone(k.prefix)} // The clone does not keep the key alive.
		t.prefixes[group.Prefix] = group
	}
	group.Keys++
	group.Bytes += k.Bytes
}

// keepLargest adds k to a sorted list, unless the list has it already or is full of larger keys.
func keepLargest(list []KeyUsage, k KeyUsage) []KeyUsage {
	i, _ := slices.BinarySearchFunc(list, k, func(a, b KeyUsage) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Key, b.Key))
	})
	if i == usageListLen || slices.ContainsFunc(list, func(listed KeyUsage) bool { return listed.Key == k.Key }) {
		return list
	}
	list = slices.Insert(list, i, k)
	return list[:min(len(list), usageListLen)]
}

func (t *usageTally) result() Usage {
	groups := slices.SortedFunc(maps.Values(t.prefixes), func(a, b *PrefixUsage) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(b.Keys, a.Keys), cmp.Compare(a.Prefix, b.Prefix))
	})
	t.Prefixes, t.MorePrefixes = []PrefixUsage{}, max(len(groups)-usageListLen, 0)
	for _, group := range groups[:min(len(groups), usageListLen)] {
		t.Prefixes = append(t.Prefixes, *group)
	}
	return t.Usage
}
