package inspect

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
)

// A keySample picks keys that differ in shape, so that a few keys of the application stand out among the
// thousands of a limiter. The zero value is empty.
//
//	key                       pattern          layout
//	myapp:user42:2026-12-01   myapp:#          w:#
//	myapp:192.0.2.1:2026-W49  myapp:#          w:#
//	myapp:signups:2026-12-01  myapp:signups:#  w:w:#
//	myapp:hits:eu:2026-12-01  myapp:hits:eu:#  w:w:w:#
type keySample struct {
	byLayout, byPattern firstKeys
}

var (
	// numbers matches a run of words that have a digit, such as an ID or an address, and then a date.
	numbers = regexp.MustCompile(`(\pL*\pN[\pL\pN]*[:./-]*)+`)
	word    = regexp.MustCompile(`\pL+`)
)

func (s *keySample) add(key string) {
	pattern := numbers.ReplaceAllString(key, "#")
	s.byPattern.add(pattern, key)
	s.byLayout.add(word.ReplaceAllString(pattern, "w"), key)
}

// keys returns the sample, sorted. Layouts go first, because each user's name can be a pattern of its own.
func (s *keySample) keys() (sample []string) {
	const size = 20
	for _, key := range slices.Concat(s.byLayout.simplestFirst(), s.byPattern.simplestFirst()) {
		if len(sample) < size && !slices.Contains(sample, key) {
			sample = append(sample, key)
		}
	}
	slices.Sort(sample)
	return sample
}

// firstKeys maps a shape to the first key that had it.
type firstKeys map[string]string

func (f *firstKeys) add(shape, key string) {
	const maxShapes = 1000 // bounds the memory
	if *f == nil {
		*f = firstKeys{}
	}
	if _, isKnown := (*f)[shape]; !isKnown && len(*f) < maxShapes {
		(*f)[shape] = key
	}
}

// simplestFirst returns the keys, those with short shapes first. Random tokens have many shapes, mostly long ones.
func (f firstKeys) simplestFirst() (keys []string) {
	byLength := func(a, b string) int { return cmp.Or(cmp.Compare(len(a), len(b)), cmp.Compare(a, b)) }
	for _, shape := range slices.SortedFunc(maps.Keys(f), byLength) {
		keys = append(keys, f[shape])
	}
	return keys
}
