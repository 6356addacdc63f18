package main

import (
	"io"
	"slices"
	"strconv"

	"github.com/redis/go-redis/v9"
)

// A row is an operation whose cost is measured.
type row struct {
	name string

	// prepare sets up n calls. It returns the call, and among how many subjects the stored bytes divide.
	prepare func(db *redis.Client, n int) (call func(i int), subjects int)
}

// mainRows have a budget. Their cost must depend neither on the time of day nor on how long a call takes.
var mainRows = []string{
	"fixed: allowed", "fixed: denied", "log: allowed", "anchored: allowed",
	"counter: allowed", "counter: first call of a window",
	"bucket: allowed", "bucket: denied", "bucket: Wait, not limited", "bucket: allowed, Burst above Events",
	"rules: allowed",
	"session: login", "session: Load", "session: Save", "session: Load after a pause",
	"lock: Lock, Release", "lock: semaphore", "lock: Once, first",
	"board ByName: Increment", "board ByName: Get", "board ByName: Around 5+5",
	"board Dense: Increment", "board EarliestFirst: Increment",
}

func (r row) isMain() bool { return slices.Contains(mainRows, r.name) }

// closers are closed when the current row has been measured, so that their background work is not
// charged to the next.
var closers []io.Closer

// unreleasedRows do not build with the last release. A file named unreleased.go sets them, if there are any.
var unreleasedRows []row

func rows() []row {
	return slices.Concat(handRows(), limiterRows(), unreleasedRows, sessionRows(), lockRows(), boardRows())
}

// users is how many keys the calls of most rows take turns with.
const users = 25

// user returns names of equal length.
func user(i int) string { return "user" + strconv.Itoa(100000+i) }

// handRows give a scale: they are what an application would write without this library.
func handRows() []row {
	script := func(name, source string, args ...any) row {
		return row{"by hand: " + name, func(db *redis.Client, _ int) (func(int), int) {
			s := redis.NewScript(source)
			return func(i int) { check(s.Run(ctx, db, []string{user(i % users)}, args...).Err()) }, users
		}}
	}
	return []row{
		{"by hand: INCR", func(db *redis.Client, _ int) (func(int), int) {
			return func(i int) { check(db.Incr(ctx, user(i%users)).Err()) }, users
		}},
		script("empty script", "return 1"),
		script("token bucket", `
			local t = redis.call('time')
			local now = t[1] * 1e6 + t[2]
			local due = math.max(tonumber(redis.call('get', KEYS[1]) or 0), now) + ARGV[1]
			if due - now > tonumber(ARGV[2]) then return -1 end
			redis.call('set', KEYS[1], string.format('%d', due), 'px', math.ceil((due - now) / 1000))
			return due - now`, 86_400_000, 86_400_000_000),
	}
}
