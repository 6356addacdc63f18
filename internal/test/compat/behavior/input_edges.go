package main

import (
	"context"
	"fmt"
	"math"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/ranking"
	"github.com/redispatterns/redispatterns/ranking/sharded"
	"github.com/redispatterns/redispatterns/ratelimit"
	"github.com/redispatterns/redispatterns/session"
)

const day = 24 * time.Hour

// edgeValues are tried in every field of their type. A uint8 stands for the enumerations.
var edgeValues = []any{
	"", " ", "a:b", "app:", "{tag}", "a}{", "~x", "*?[", "田中", "a\r\nb", "\x00\xff", "2026-12-01", strings.Repeat("n", 1024), strings.Repeat("n", 64<<10),
	-1, 0, 1, 2, 1000, math.MaxInt32, math.MaxInt,
	-0.5, 0.1, 1e15, float64(1 << 53), 1e300, math.Inf(1),
	time.Duration(-1), time.Nanosecond, time.Millisecond, 1500 * time.Microsecond, time.Second, time.Hour, 400 * day, 36500 * day, time.Duration(math.MaxInt64),
	true, uint8(1), uint8(2), uint8(3), uint8(4), uint8(5),
}

// randomID matches the ID in a session's key.
var randomID = regexp.MustCompile(`[A-Za-z0-9_-]{20}$`)

// edges calls use with each edge value in each field of the settings, a struct that has names, keys and
// options. The facts are what use returns, and the keys that it leaves. To refuse, use panics with an error.
func edges[S any](t *testing.T, name string, usual S, use func(*world, S) any) {
	for _, field := range reflect.VisibleFields(reflect.TypeFor[S]()) {
		for _, edge := range edgeValues {
			value := reflect.ValueOf(edge)
			if value.Type() != field.Type && (value.Kind() != reflect.Uint8 || field.Type.Kind() != reflect.Uint8) {
				continue
			}
			settings := usual
			reflect.ValueOf(&settings).Elem().FieldByIndex(field.Index).Set(value.Convert(field.Type))
			inVirtualTime(t, fmt.Sprintf("%s with %s %s", name, field.Name, shorten(fmt.Sprint(edge))), func(w *world) {
				defer ignoreRefusal()
				w.note("accepted as %s", toJSON(use(w, settings)))
				for _, key := range w.server.Mini.Keys() {
					w.note("key %s for %v", shorten(randomID.ReplaceAllString(key, "ID")), w.server.Mini.TTL(key))
				}
			})
		}
	}
}

// ignoreRefusal, if deferred, ends a scenario at the first error that must or check meets.
func ignoreRefusal() {
	if cause := recover(); cause != nil {
		if _, isRefusal := cause.(failure); !isRefusal {
			panic(cause)
		}
	}
}

func shorten(text string) string {
	if len(text) > 100 {
		return fmt.Sprintf("of %d bytes", len(text))
	}
	return fmt.Sprintf("%q", text)
}

func limiterEdges(t *testing.T) {
	for algorithm, open := range algorithms {
		type settings struct {
			Name, Key string
			ratelimit.Limit
			ratelimit.Options
		}
		edges(t, algorithm, settings{Name: "api", Key: "ann", Limit: ratelimit.PerMinute(5)}, func(w *world, s settings) any {
			return must(must(open(w.client(0), s.Name, s.Limit, &s.Options)).Allow(w.ctx, s.Key))
		})
	}
}

func sessionEdges(t *testing.T) {
	type settings struct {
		User string
		session.Options
		session.ManagerOptions
	}
	edges(t, "session", settings{User: "ann", Options: session.Options{UserField: "name"}}, func(w *world, s settings) any {
		store := must(session.New[user](w.client(0), &s.Options))
		started := must(store.Start(w.ctx, user{Name: s.User}))
		cookie := must(session.NewManager(store, &s.ManagerOptions)).Cookie(started)
		cookie.Value = "TOKEN"
		return []any{shorten(cookie.String()), must(store.Load(w.ctx, started.Token())).ExpiresAt, len(must(store.List(w.ctx, s.User)))}
	})
}

func boardEdges(t *testing.T) {
	type settings struct {
		Name, Member, Operation string
		Score                   float64
		ranking.Options
	}
	edges(t, "board", settings{Name: "game", Member: "ann", Operation: "match", Score: 1}, func(w *world, s settings) any {
		update := must(must(ranking.New(w.client(0), s.Name, &s.Options)).IncrementOnce(w.ctx, s.Member, s.Score, s.Operation))
		return []any{update.Rank, update.Score}
	})
	edges(t, "windows", ranking.Window{Period: ranking.Daily}, func(w *world, window ranking.Window) any {
		return must(must(ranking.NewWindows(w.client(0), "game", []ranking.Window{window}, nil)).Increment(w.ctx, time.Time{}, "ann", 1))
	})
	edges(t, "sharded", sharded.Options{}, func(w *world, opts sharded.Options) any {
		return must(must(sharded.New(w.client(0), "game", 2, &opts)).Increment(w.ctx, "ann", 1))
	})
}

func lockEdges(t *testing.T) {
	type settings struct {
		Name, OnceName, ID string
		Permits            int
		Extension, Keep    time.Duration
		lock.Options
	}
	edges(t, "lock", settings{Name: "job", OnceName: "mail", ID: "7", Permits: 2, Extension: time.Minute, Keep: time.Hour}, func(w *world, s settings) any {
		locker := must(lock.New(w.client(0), &s.Options))
		w.closers = append(w.closers, locker.Close)
		lease := must(locker.Mutex(s.Name).TryLock(w.ctx))
		check(lease.Extend(w.ctx, s.Extension))
		must(locker.Semaphore("pool", s.Permits).TryAcquire(w.ctx))
		return []any{lease.Deadline(), must(locker.Once(s.OnceName, s.Keep).Do(w.ctx, s.ID, func(context.Context) error { return nil }))}
	})
}
