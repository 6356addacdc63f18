// Package rediskey builds the names of Redis keys and maps them to the slots of a Redis Cluster.
//
// A key consists of the package's prefix and a name: "lock:" and "order:12345". What a package
// stores beside it is in companion keys, which lie in the same slot and begin with the same prefix:
// "lock:~queue:{lock:order:12345}".
package rediskey

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
)

// Slots is the number of slots of a Redis Cluster.
const Slots = 16384

// CheckPrefix returns an error if companion keys with this prefix would not lie in the slots of
// their keys.
func CheckPrefix(prefix string) error {
	if _, ok := hashTag(prefix); !ok && strings.Contains(prefix, "{") {
		return fmt.Errorf("the prefix %q has a { but no {tag}", prefix)
	}
	return nil
}

// CheckName returns an error if name is empty or could be mistaken for a companion key.
func CheckName(name string) error {
	switch {
	case name == "":
		return errors.New("the name is empty")
	case name[0] == '~':
		return fmt.Errorf("the name %q begins with ~", name)
	}
	return nil
}

// Companion returns the companion key of the given kind, such as "queue", of the key prefix + name.
// The prefix must not be empty, prefix and name must be valid, and kind must consist of letters.
func Companion(prefix, kind, name string) string {
	key := prefix + name
	before, after := Tag(key)
	return prefix + "~" + kind + ":" + before + key + after
}

// Tag returns the text that surrounds key in its companion keys, and puts them in the same slot.
func Tag(key string) (before, after string) {
	if _, ok := hashTag(key); ok {
		return "", ""
	}
	if strings.Contains(key, "}") {
		// Braces around such a key would end at its own }, so use a tag with the same slot.
		return "{" + tagFor(Slot(key)) + "}", ""
	}
	return "{", "}"
}

// tagFor returns a number that, as a hash tag, selects the given slot.
func tagFor(slot int) string { return strconv.Itoa(tagsBySlot()[slot]) }

// tagsBySlot holds the smallest positive number that hashes to each slot.
var tagsBySlot = sync.OnceValue(func() *[Slots]int {
	table, missing := new([Slots]int), Slots
	for n := 1; missing > 0; n++ {
		if slot := Slot(strconv.Itoa(n)); table[slot] == 0 {
			table[slot] = n
			missing--
		}
	}
	return table
})

// Slot returns the slot of a key in a Redis Cluster, as CLUSTER KEYSLOT does.
func Slot(key string) int { return int(crc16(Hashed(key))) % Slots }

// Hashed returns the part of a key that selects its server: its tag, or all of it if it has none.
func Hashed(key string) string {
	if t, ok := hashTag(key); ok {
		return t
	}
	return key
}

// hashTag returns the text between the first { and the next }. It reports false if there is none or it is
// empty.
func hashTag(key string) (string, bool) {
	_, after, ok := strings.Cut(key, "{")
	if !ok {
		return "", false
	}
	t, _, ok := strings.Cut(after, "}")
	return t, ok && t != ""
}

// crc16 returns the CRC-16/XMODEM checksum, which the Redis Cluster specification prescribes.
func crc16(s string) uint16 {
	var crc uint16
	for i := range len(s) {
		crc = crc<<8 ^ crcTable[byte(crc>>8)^s[i]]
	}
	return crc
}

var crcTable = func() (t [256]uint16) {
	for i := range t {
		crc := uint16(i) << 8
		for range 8 {
			if crc&0x8000 != 0 {
				crc = crc<<1 ^ 0x1021
			} else {
				crc <<= 1
			}
		}
		t[i] = crc
	}
	return t
}()
