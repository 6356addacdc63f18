package quota

import (
	"cmp"
	"fmt"
	"path"
	"regexp"
	"strings"
	"sync"
	"time"

	days "github.com/redispatterns/redispatterns/internal/calendar"
)

// A zone is a time zone and the name by which another process can find it. A Location's own
// name is not always enough: time.FixedZone("CET", 3600) has no daylight saving time, but "CET" has.
type zone struct {
	name   string
	loc    *time.Location
	custom bool // whether loc has rules that cannot be loaded by name
}

var utcZone = zone{name: "UTC", loc: time.UTC}

// Finding a zone reads a file, and LimitFor may ask for one in every decision.
var (
	zonesByName     zoneCache[string]
	zonesByLocation zoneCache[*time.Location]
)

// maxCachedZones exceeds the number of IANA time zones.
const maxCachedZones = 1024

// A zoneCache is a map that empties itself when it is full.
type zoneCache[K comparable] struct {
	mu    sync.RWMutex
	zones map[K]zone
}

func (c *zoneCache[K]) get(key K) (zone, bool) {
	c.mu.RLock()
	defer c.mu.RUnlock()
	z, ok := c.zones[key]
	return z, ok
}

func (c *zoneCache[K]) put(key K, z zone) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.zones == nil || len(c.zones) >= maxCachedZones {
		c.zones = map[K]zone{}
	}
	c.zones[key] = z
}

// zoneOf returns the zone of a Location; nil means UTC.
func zoneOf(loc *time.Location) zone {
	if loc == nil || loc == time.UTC {
		return utcZone
	}
	z, ok := zonesByLocation.get(loc)
	if !ok {
		z = identifyZone(loc)
		zonesByLocation.put(loc, z)
	}
	return z
}

func identifyZone(loc *time.Location) zone {
	if z, err := zoneNamed(loc.String()); err == nil && sameOffsets(z.loc, loc) {
		return z
	}
	if loc == time.Local { // the variable TZ names a file
		return zone{name: "Local", loc: loc}
	}
	now := time.Now().In(loc)
	_, seconds := now.Zone()
	east := time.Duration(seconds) * time.Second
	if start, end := now.ZoneBounds(); start.IsZero() && end.IsZero() && east.Abs() < Day {
		return fixedZone(east)
	}
	return zone{name: cmp.Or(loc.String(), "unnamed"), loc: loc, custom: true}
}

// sameOffsets reports whether the clocks of two locations agree from last year until ten
// years from now, which covers the windows that this process will see.
func sameOffsets(a, b *time.Location) bool {
	now := time.Now()
	from, until := now.AddDate(-1, 0, 0), now.AddDate(10, 0, 0)
	for _, loc := range []*time.Location{a, b} {
		for t := from.In(loc); !t.IsZero() && t.Before(until); t = days.ZoneEnd(t) {
			_, inA := t.In(a).Zone()
			_, inB := t.In(b).Zone()
			if inA != inB {
				return false
			}
		}
	}
	return true
}

func fixedZone(east time.Duration) zone {
	if east == 0 {
		return utcZone
	}
	name := "UTC+" + shortClock(east)
	if east < 0 {
		name = "UTC-" + shortClock(-east)
	}
	return zone{name: name, loc: time.FixedZone(name, int(east/time.Second))}
}

// zoneNamed finds an IANA zone, "Local" or an offset such as "UTC+09:00", in any letter case.
func zoneNamed(name string) (zone, error) {
	switch {
	case strings.EqualFold(name, "UTC"):
		return utcZone, nil
	case strings.EqualFold(name, "Local"):
		return zone{name: "Local", loc: time.Local}, nil
	}
	if z, ok := zonesByName.get(name); ok {
		return z, nil
	}
	z, err := loadZone(name)
	if err != nil {
		return zone{}, err
	}
	zonesByName.put(name, z)
	return z, nil
}

var offsetPattern = lazyRegexp(`(?i)^(?:UTC|GMT)? ?([+-]) ?(\d\d?)(?::?(\d\d(?::\d\d)?))?$`)

func loadZone(name string) (zone, error) {
	if m := offsetPattern().FindStringSubmatch(name); m != nil {
		sign, hours, minutes := m[1], m[2], cmp.Or(m[3], "00")
		east, ok := parseClock(hours + ":" + minutes)
		if !ok {
			return zone{}, fmt.Errorf("the offset of the time zone is %q, must be -23:59 to +23:59", name)
		}
		if sign == "-" {
			east = -east
		}
		return fixedZone(east), nil
	}
	if name == path.Clean(name) { // not "", which LoadLocation takes for UTC
		// The IANA spelling is first, because some file systems accept any.
		for _, spelling := range []string{ianaSpelling(name), name} {
			if loc, err := time.LoadLocation(spelling); err == nil {
				return zone{name: spelling, loc: loc}, nil
			}
		}
	}
	return zone{}, fmt.Errorf("unknown time zone %.64q: use a name such as Asia/Tokyo or UTC+09:00, "+
		"and import time/tzdata if the system has no zone data", name)
}

var zoneWordPattern = lazyRegexp(`[A-Za-z]+`)

// irregularZoneWords are the words of IANA names that are not simply capitalized.
const irregularZoneWords = `au es of BajaNorte BajaSur ComodRivadavia DeNoronha DumontDUrville EasterIsland McMurdo
	ACT CDT CET CHAT CST EDT EET EST GB GMT HST IN LHI MDT MET MST NSW NZ PDT PRC PST ROC ROK SU UCT US UTC WET`

// ianaSpelling turns "america/new york" into "America/New_York".
func ianaSpelling(name string) string {
	name = strings.NewReplacer(" / ", "/", " /", "/", "/ ", "/", " ", "_").Replace(name)
	return zoneWordPattern().ReplaceAllStringFunc(name, func(word string) string {
		for irregular := range strings.FieldsSeq(irregularZoneWords) {
			if strings.EqualFold(word, irregular) {
				return irregular
			}
		}
		return strings.ToUpper(word[:1]) + strings.ToLower(word[1:])
	})
}

// lazyRegexp compiles a pattern at its first use, so that importing the package costs nothing.
func lazyRegexp(pattern string) func() *regexp.Regexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(pattern) })
}
