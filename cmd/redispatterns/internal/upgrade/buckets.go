package upgrade

import (
	"context"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// newLimitState matches a bucket, a counter or a rule of format 2.
var newLimitState = regexp.MustCompile(`^b?\d{15,17}( |$)`)

// A bucketCheck judges token buckets by their neighbors, because a bucket of release 0.2 whose key ends in ~b
// is also a valid bucket of format 1.
//
// Converted limits would look like such neighbors to the next run. So before a run converts its first
// limit, it sets the marker of each bucket that it has accepted.
type bucketCheck struct {
	accepted map[string]int64  // the expiry of each bucket that is taken for format 1
	suspect  map[string]string // for each other bucket, a neighboring key of format 2

	record    sync.Once
	recordErr error
}

// classifyBuckets reads the limits among the sorted keys. It suspects a bucket whose limiter has a key of
// format 2, and a bucket that is the only sign of format 1 among limits of format 2.
func (u *upgrader) classifyBuckets(ctx context.Context, keys []string) error {
	limits := slices.DeleteFunc(slices.Clone(keys), func(key string) bool { return u.limiterOf(key) == owner{} })
	if !slices.ContainsFunc(limits, func(key string) bool { return strings.HasSuffix(key, "~b") }) {
		return nil
	}
	var mu sync.Mutex
	var newKeys []string
	buckets, targets := map[string]int64{}, map[string]bool{}
	err := u.forEach(limits, "read %d of %d limits", func(key string) error {
		v, err := u.read(ctx, key)
		k, isOld := u.oldLimitKey(key)
		if isOld {
			_, isOld, _ = k.converted(v)
		}
		mu.Lock()
		defer mu.Unlock()
		switch {
		case isOld && strings.HasSuffix(key, "~b"):
			targets[k.target], buckets[key] = true, v.expires
		case isOld:
			targets[k.target] = true
		case hasNewLimitState(v):
			newKeys = append(newKeys, key)
		}
		return err
	})
	// A pair such as u~b and u suggests one client in both formats. It is reported by itself.
	newKeys = slices.DeleteFunc(newKeys, func(key string) bool { return targets[key] })
	slices.Sort(newKeys)
	newKeyOf := map[owner]string{}
	for _, key := range newKeys {
		newKeyOf[u.limiterOf(key)] = key
	}
	u.buckets.accepted, u.buckets.suspect = buckets, map[string]string{}
	for key := range buckets {
		newKey := newKeyOf[u.limiterOf(key)]
		if newKey == "" && len(targets) == 1 && len(newKeys) > 0 {
			newKey = newKeys[0]
		}
		if o, _ := split(u.Limits, key); newKey != "" && !matches(u.Unmixed, o.name) {
			u.buckets.suspect[key] = newKey
			delete(buckets, key)
		}
	}
	return err
}

// limiterOf returns the limiter that a key seems to belong to, or the zero value if it has no prefix
// of a limit.
func (u *upgrader) limiterOf(key string) owner {
	o, _ := split(u.Limits, key)
	o.name = o.name[:strings.IndexByte(o.name, ':')+1]
	return o
}

func hasNewLimitState(v value) bool {
	for _, state := range v.fields {
		if newLimitState.MatchString(state) {
			return true
		}
	}
	return false
}

// checkBucket returns an ambiguity for a suspect bucket, unless an earlier run has accepted it.
func (u *upgrader) checkBucket(ctx context.Context, key string) error {
	newKey, suspect := u.buckets.suspect[key]
	if !suspect {
		return nil
	}
	marker, err := u.read(ctx, markerOf(key))
	if err != nil || marker.keyType != typeNone {
		return err
	}
	return ambiguous("it may be of format 2, like %q; if no key that you pass to a limiter ends in ~b, use -unmixed", newKey)
}

// markAcceptedBuckets sets the markers of the accepted buckets, once. They expire with their buckets.
func (u *upgrader) markAcceptedBuckets(ctx context.Context) error {
	c := &u.buckets
	c.record.Do(func() {
		c.recordErr = u.forEach(slices.Sorted(maps.Keys(c.accepted)), "marked %d of %d buckets", func(key string) error {
			marker := value{typeString, c.accepted[key], map[string]string{"": markerAccepted}}
			_, err := u.runValueScript(ctx, verbCreate, marker, markerOf(key))
			return err
		})
	})
	return c.recordErr
}
