package sessionfmt

import (
	"hash/fnv"
	"strconv"
	"strings"
	"time"
)

// A session is a hash. It has a field for each field of the application's struct, and these, which
// begin with an underscore. There are few, because each costs two allocations when a session is read.
//
//	user_id  42
//	role     admin
//	_v       4276542254736557
//	_t       Lj574fPPlzpyXsyvM1arL1Y-KBbfHdM2lee21KKqQFE
//	_c       1798228911104605 1800000 43200000 1798228911104
//	_u       42
//	_o       0 4cbjgjuds2sj cxrd30 user_id
const (
	FieldVersion  = "_v" // a random number that each write replaces; a hash without it is not a session
	FieldSecret   = "_t" // the SHA-256 of the secret, in base64
	FieldPrevious = "_p" // the hash of the secret before the last Rotate
	FieldGrace    = "_g" // the time in milliseconds when that secret becomes invalid
	FieldTimes    = "_c" // see Times
	FieldUser     = "_u" // the user whose index has the session
	FieldMark     = "_o" // see Mark
	FieldRemember = "_r" // present if the cookie is persistent
)

// In data format 1, FieldTimes has only the time of creation, in milliseconds, and these fields have
// the rest. Such a session is read in place, and becomes format 2 at its first renewal.
const (
	Format1End  = "_x" // the end of the lifetime in milliseconds; absent if there is none
	Format1Seen = "_s" // the last use in milliseconds; present once the lifetime bounds the TTL
)

// IsSession reports whether a hash is a session. An HSET by another program after a logout leaves
// a hash that is not.
func IsSession(hash map[string]string) bool { return hash[FieldVersion] != "" }

// IsData reports whether a field of a session belongs to the application.
func IsData(field string) bool { return !strings.HasPrefix(field, "_") }

// IsFormat1 reports whether a session is stored in data format 1.
func IsFormat1(hash map[string]string) bool {
	times := hash[FieldTimes]
	return times != "" && !strings.Contains(times, " ")
}

// Forever is the lifetime of a session that has none. Redis refuses times that are much longer.
const Forever = 100 * 365 * 24 * time.Hour

// Times are the timestamps and timeouts of a session, by the clock of Redis. FieldTimes holds four numbers, which
// create.lua and renew.lua write:
//
//	1798228911104605 1800000 43200000 1798228911104
//	Created          Idle    Lifetime Renewed
//
// The first is in microseconds, and the others are in milliseconds.
type Times struct {
	Created        time.Time
	Idle, Lifetime time.Duration
	Renewed        time.Time // when the idle timeout last began
}

// TimesOf returns the times of a session. Format 1 stores no idle timeout, so format1Idle is used for it.
func TimesOf(hash map[string]string, format1Idle time.Duration) Times {
	created, text, isFormat2 := strings.Cut(hash[FieldTimes], " ")
	if !isFormat2 && created != "" {
		return format1Times(hash, format1Idle)
	}
	idle, text, _ := strings.Cut(text, " ")
	lifetime, renewed, _ := strings.Cut(text, " ")
	return Times{
		Created:  time.UnixMicro(Number(created)),
		Idle:     time.Duration(Number(idle)) * time.Millisecond,
		Lifetime: time.Duration(Number(lifetime)) * time.Millisecond,
		Renewed:  time.UnixMilli(Number(renewed)),
	}
}

func format1Times(hash map[string]string, idle time.Duration) Times {
	created := time.UnixMilli(Number(hash[FieldTimes]))
	// Until the lifetime bounds the TTL, the last renewal follows from the TTL and is not stored.
	t := Times{Created: created, Idle: idle, Lifetime: Forever, Renewed: created}
	if end, ok := hash[Format1End]; ok {
		t.Lifetime = time.UnixMilli(Number(end)).Sub(created)
	}
	if seen, ok := hash[Format1Seen]; ok {
		t.Renewed = time.UnixMilli(Number(seen))
	}
	return t
}

// A Mark records which field names the user of a session, and since when. It is written together with
// that field:
//
//	0          4cbjgjuds2sj cxrd30 user_id
//	OwnedSince Checksum     Shape  Tag
//
// Some writers change the field and not the mark, so a mark is valid only while [Mark.Matches] reports true.
type Mark struct {
	OwnedSince int64  // when the session got its user: microseconds, OwnedSinceCreation or NotOwned
	Checksum   uint64 // the checksum of the field's text, stored in base 36
	Shape      string // a short checksum of the field's Go name and type
	Tag        string // the name of the field in the hash
}

// Special values of Mark.OwnedSince.
const (
	OwnedSinceCreation = 0  // the session has had its user from the start
	NotOwned           = -1 // the session is a guest's
)

// String returns the stored form of m.
func (m Mark) String() string {
	return strconv.FormatInt(m.OwnedSince, 10) + " " + strconv.FormatUint(m.Checksum, 36) + " " + m.Shape + " " + m.Tag
}

// MarkOf returns the mark of a session, or the zero Mark if it has none.
func MarkOf(hash map[string]string) Mark {
	text := hash[FieldMark]
	if text == "" {
		return Mark{}
	}
	ownedSince, text, _ := strings.Cut(text, " ")
	digits, text, _ := strings.Cut(text, " ")
	shape, tag, _ := strings.Cut(text, " ")
	sum, _ := strconv.ParseUint(digits, 36, 64)
	return Mark{Number(ownedSince), sum, shape, tag}
}

// Matches reports whether the user field still has the text for which m was written.
func (m Mark) Matches(hash map[string]string) bool {
	return m.Tag != "" && m.Checksum == Checksum(hash[m.Tag])
}

// BelongsTo reports whether a session in the index of user is still that user's, for readers that do
// not know the application's struct.
func BelongsTo(hash map[string]string, user string) bool {
	if m := MarkOf(hash); m.Tag != "" {
		isGuest := m.OwnedSince == NotOwned && m.Matches(hash)
		return !isGuest && hash[m.Tag] == user
	}
	if indexed := IndexedUser(hash); indexed != "" {
		return indexed == user
	}
	return FieldWith(hash, user) != ""
}

// IndexedUser returns FieldUser if a field of the application still has that value, or "". A writer that
// does not know FieldUser leaves it behind when it changes the user.
func IndexedUser(hash map[string]string) string {
	if user := hash[FieldUser]; FieldWith(hash, user) != "" {
		return user
	}
	return ""
}

// FieldWith returns the name of a field of the application that holds user, or "".
func FieldWith(hash map[string]string, user string) string {
	if user == "" {
		return ""
	}
	return FindField(hash, func(_, text string) bool { return text == user })
}

// FindField returns the name of a non-empty field of the application that matches, or "".
func FindField(hash map[string]string, match func(name, text string) bool) string {
	for name, text := range hash {
		if text != "" && IsData(name) && match(name, text) {
			return name
		}
	}
	return ""
}

// Checksum returns the 64-bit FNV-1a hash of text.
func Checksum(text string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(text))
	return h.Sum64()
}

// Number returns a stored integer, or 0 if text is not an integer.
func Number(text string) int64 {
	n, _ := strconv.ParseInt(text, 10, 64)
	return n
}
