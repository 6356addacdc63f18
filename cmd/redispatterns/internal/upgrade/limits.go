package upgrade

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"time"
)

var (
	// oldWindowLabel captures a fixed window's milliseconds and length. Labels without a length are
	// the same in both formats.
	oldWindowLabel = regexp.MustCompile(`:\d{4}-\d\d-\d\d(?:T[\d:]+)?(\.\d{3})?/([\dhms.]+)$`)

	// Until the year 2286, a time has at most 13 digits in milliseconds, and more in microseconds.
	oldCount   = regexp.MustCompile(`^\d{1,15}$`)
	oldBucket  = regexp.MustCompile(`^\d{15,17}( (0|[1-9]\d{0,15}))?$`)
	oldCounter = regexp.MustCompile(`^[1-9]\d{0,12} \d+ \d+$`)
)

// A limitKey is a key that is named like a limiter's of format 1.
type limitKey struct {
	key, target string
	keyType     keyType

	// convert returns a string or a field in format 2, and whether it was of format 1.
	convert func(string) (string, bool)
}

func parseLimitKey(key string) (k limitKey, ok bool) {
	if m := oldWindowLabel.FindStringSubmatch(key); m != nil {
		fraction, length := m[1], m[2]
		per, err := time.ParseDuration(length)
		target := strings.TrimSuffix(key, "/"+length)
		if fraction != "" {
			target += "000"
		}
		target += "/" + per.String()
		// Format 1 only left out zeros at the end of the length.
		return limitKey{key, target, typeString, convertCount}, err == nil && target != key && strings.HasPrefix(per.String(), length)
	}
	target := key[:max(len(key)-2, 0)]
	switch key[len(target):] {
	case "~b":
		k = limitKey{key, target, typeString, convertBucket}
	case "~c":
		k = limitKey{key, target, typeString, convertCounter}
	case "~m":
		k = limitKey{key, target, typeHash, convertRule}
	default:
		return k, false
	}
	return k, true
}

func convertCount(old string) (string, bool) { return old, oldCount.MatchString(old) }

func convertBucket(old string) (string, bool) { return old, oldBucket.MatchString(old) }

func convertCounter(old string) (string, bool) {
	return strings.Replace(old, " ", "000 ", 1), oldCounter.MatchString(old)
}

func convertRule(old string) (string, bool) {
	switch {
	case !oldBucket.MatchString(old):
		return convertCounter(old)
	case strings.Contains(old, " "):
		return "b" + old, true
	}
	return "b" + old + " 0", true
}

// converted returns the value in format 2, and whether it was of format 1.
func (k limitKey) converted(old value) (value, bool, error) {
	if old.keyType != k.keyType {
		return value{}, false, nil
	}
	v := value{keyType: old.keyType, expires: old.expires, fields: map[string]string{}}
	for name, state := range old.fields {
		if state, ok := k.convert(state); ok {
			v.fields[name] = state
		}
	}
	if len(v.fields) > 0 && len(v.fields) < len(old.fields) {
		return value{}, false, ambiguous("only some of its fields are of format 1")
	}
	return v, len(v.fields) > 0, nil
}

// oldLimitKey parses a key, if format 1 can have written it under one of the prefixes.
func (u *upgrader) oldLimitKey(key string) (limitKey, bool) {
	o, ok := split(u.Limits, key)
	if !ok {
		return limitKey{}, false
	}
	k, ok := parseLimitKey(key)
	return k, ok && len(k.target) > len(o.prefix) && !reservedSuffix.MatchString(k.target[len(o.prefix):])
}

func (u *upgrader) limitTasks(keys []string) (tasks []task) {
	for _, key := range keys {
		if k, ok := u.oldLimitKey(key); ok {
			tasks = append(tasks, task{key, func(ctx context.Context) (string, error) { return u.convertLimit(ctx, k, keys) }})
		}
	}
	return tasks
}

func (u *upgrader) convertLimit(ctx context.Context, k limitKey, keys []string) (string, error) {
	old, err := u.read(ctx, k.key)
	if err != nil {
		return "", err
	}
	converted, ok, err := k.converted(old)
	if !ok {
		return "", err
	}
	if err := u.checkSameTarget(ctx, k, keys); err != nil {
		return "", err
	}
	if err := u.checkBucket(ctx, k.key); err != nil {
		return "", err
	}
	return moveTo(k.target), u.transfer(ctx, k.key, old, k.target, converted)
}

// checkSameTarget returns an ambiguity if another of the sorted keys has the same target. In format 1,
// limiters of different algorithms could share a name.
func (u *upgrader) checkSameTarget(ctx context.Context, k limitKey, keys []string) error {
	for _, suffix := range []string{"~b", "~c", "~m"} {
		key := k.target + suffix
		if _, found := slices.BinarySearch(keys, key); !found || key == k.key {
			continue
		}
		v, err := u.read(ctx, key)
		if err != nil {
			return err
		}
		other, _ := parseLimitKey(key)
		if _, isFormat1, _ := other.converted(v); isFormat1 {
			return ambiguous("%q has the same target %q, because two limiters shared a name", key, k.target)
		}
	}
	return nil
}
