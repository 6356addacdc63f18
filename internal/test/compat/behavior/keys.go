package main

import (
	"context"
	"fmt"
	"maps"
	"os/exec"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/ranking"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// sharedPrefix is a prefix that the application uses for its own keys too.
const sharedPrefix = "myapp:"

// A foreignKey is a key of the application. Many look like ours.
type foreignKey struct {
	write []any // the command that creates it, without the key
	ttl   time.Duration
}

// foreignKeys returns each combination of a name, a value and a TTL.
func foreignKeys() map[string]foreignKey {
	writes := map[string][]any{
		"count": {"set", "812"}, "word": {"set", "enabled"}, "document": {"set", `{"theme":"dark"}`}, "page": {"set", strings.Repeat("<p>", 200)},
		"hash": {"hset", "name", "ann"}, "zset": {"zadd", 1, "ann"}, "list": {"rpush", "ann"},
	}
	keys := map[string]foreignKey{}
	for value, write := range writes {
		for lifetime, ttl := range map[string]time.Duration{"permanent": 0, "expiring": 90 * day} {
			for _, suffix := range []string{"", ":2026-01-01"} {
				keys[lifetime+"-"+value+suffix] = foreignKey{write, ttl}
			}
		}
	}
	return keys
}

func (k foreignKey) create(ctx context.Context, pipe redis.Pipeliner, key string) {
	pipe.Do(ctx, slices.Insert(slices.Clone(k.write), 1, any(key))...)
	if k.ttl > 0 {
		pipe.Expire(ctx, key, k.ttl)
	}
}

// keysTable runs each call of the library and each command of the CLI on a real Redis, beside foreign
// keys. It counts the commands, and each foreign key that is deleted is a harm.
func keysTable(*testing.T) {
	db := database{options: &redis.Options{Addr: *addr, ReadTimeout: patience}}
	for _, size := range []int{1000, 100_000} {
		db.fill(size)
		for _, prefix := range []string{"", sharedPrefix} {
			names := []string{"ann", "missing"}
			if size == 1000 { // What happens to a key that is named does not depend on the number of others.
				names = slices.AppendSeq(names, maps.Keys(foreignKeys()))
			}
			for _, line := range commandLines(prefix, names) {
				db.measure(fmt.Sprintf("CLI %s beside %d keys", line, size), prefix, func(w *world) { runCommand(w, line) })
			}
		}
		for _, op := range operations() {
			if !op.waits {
				db.measure(fmt.Sprintf("%s beside %d keys", op.name, size), sharedPrefix, func(w *world) {
					_ = op.run(w) // the table of calls compares errors
				})
			}
		}
	}
}

// commandLines returns each command, with each name where it takes one.
func commandLines(prefix string, names []string) []string {
	limiter := " api"
	if prefix != "" {
		limiter = "" // -prefix stands in for the name
	}
	lines := []string{
		"usage", "sessions end -all -apply", "limits list", "limits reset" + limiter + " -all -apply", "locks list", "boards list",
	}
	for _, name := range names {
		lines = append(lines, "limits reset"+limiter+" "+name+" -apply", "locks release "+name+" -apply", "boards remove "+name+" ann -apply")
	}
	for _, name := range names[:2] {
		lines = append(lines, "sessions list "+name, "sessions end "+name+" -apply", "limits show"+limiter+" "+name, "locks show "+name, "boards top "+name)
	}
	if prefix == "" {
		return append(lines, "check", "upgrade", "limits show 192.0.2.1")
	}
	return combine(lines, []string{" -prefix " + prefix})
}

// runCommand gives ann some data, and then runs the CLI.
func runCommand(w *world, line string) {
	logIn(w)
	must(openLimiter(w, "fixed", "api", ratelimit.Monthly(5, time.UTC), ratelimit.Options{}).Allow(w.ctx, "ann"))
	if strings.HasPrefix(line, "locks") { // Under a shared prefix, the lock and the board have the same key.
		must(openLocker(w, 0, lock.Options{NoRenew: true}).Mutex("ann").WithTTL(time.Hour).TryLock(w.ctx))
	} else {
		must(must(ranking.New(w.client(0), "ann", &ranking.Options{Prefix: w.prefix})).Set(w.ctx, "ann", 1))
	}
	w.strike()
	output, err := exec.CommandContext(w.ctx, *command, append(strings.Fields(line), "-url", *addr)...).CombinedOutput()
	if err == nil {
		w.note("exit code 0")
	}
	if strings.Contains(string(output), "\nUsage: ") {
		w.note("usage error")
	}
}

// A database has two kinds of foreign keys. The bulk is written once, and its names end with #. The
// look-alikes are written for each scenario, under the shared prefix and under those of the packages.
type database struct {
	options *redis.Options
	bulk    int
}

func (db *database) fill(size int) {
	w := newWorld(db.options)
	defer w.close()
	check(w.admin.FlushAll(w.ctx).Err())
	shapes, pipe := foreignKeys(), w.admin.Pipeline()
	names := slices.Sorted(maps.Keys(shapes))
	for i := range size {
		name, prefix := names[i%len(names)], "cache:"
		if i < 100 {
			prefix = sharedPrefix
		}
		shapes[name].create(w.ctx, pipe, fmt.Sprint(prefix, name, ":", i, "#"))
	}
	must(pipe.Exec(w.ctx))
	db.bulk = size
}

var commandsProcessed = regexp.MustCompile(`total_commands_processed:(\d+)`)

// measure records what run does to Redis after it has called world.strike.
func (db *database) measure(scenario, prefix string, run func(*world)) {
	record(scenario, func() (r result) {
		w := newWorld(db.options)
		w.prefix = prefix
		var lookAlikes []string
		pipe := w.admin.Pipeline()
		for name, key := range foreignKeys() {
			for _, prefix := range []string{sharedPrefix, "session:", "ratelimit:api:", "lock:", "ranking:"} {
				if (prefix == sharedPrefix) == (w.prefix == sharedPrefix) {
					lookAlikes = append(lookAlikes, prefix+name)
					key.create(w.ctx, pipe, prefix+name)
				}
			}
		}
		must(pipe.Exec(w.ctx))

		count := func() int {
			return must(strconv.Atoi(commandsProcessed.FindStringSubmatch(must(w.admin.Info(w.ctx, "stats").Result()))[1]))
		}
		w.strike = func() { r.Commands = -count() }
		run(w)
		r.Commands += count()
		facts := w.close()
		r.Harms = db.cleanUp(lookAlikes)
		// The facts of the library's calls depend on the clock here.
		if slices.Contains(facts, "exit code 0") {
			r.Facts = []string{"exit code 0"}
		}
		if slices.Contains(facts, "usage error") {
			r.Broken = "usage error"
		}
		return r
	})
}

// cleanUp deletes all keys but the bulk, and returns the foreign keys that were missing.
func (db *database) cleanUp(lookAlikes []string) (harms []string) {
	w := newWorld(db.options)
	defer w.close()
	left := must(w.admin.Keys(w.ctx, "*[^#]").Result())
	for _, key := range lookAlikes {
		if !slices.Contains(left, key) {
			harms = append(harms, "deletes "+key)
		}
	}
	check(w.admin.Del(w.ctx, append(left, "none")...).Err())
	for db := 1; db < 3; db++ { // the other servers of Majority
		check(w.client(db).FlushDB(w.ctx).Err())
	}
	if lost := db.bulk - int(must(w.admin.DBSize(w.ctx).Result())); lost > 0 {
		harms = append(harms, fmt.Sprintf("deletes %d keys of the bulk", lost))
		db.fill(db.bulk)
	}
	slices.Sort(harms)
	return harms
}
