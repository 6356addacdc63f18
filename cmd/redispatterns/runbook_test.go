package main

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/ranking"
	"github.com/redispatterns/redispatterns/ratelimit"
	"github.com/redispatterns/redispatterns/session"
)

// This file runs the commands of docs/operating.md as the operator of docs/security.md.

const patient = redistest.Patience

type account struct {
	ID   string `redis:"user_id"`
	Role string `redis:"role"`
}

func newStore(t *testing.T, c redis.UniversalClient, prefix string) *session.Store[account] {
	t.Helper()
	return redistest.Must[*session.Store[account]](t)(session.New[account](c, &session.Options{Prefix: prefix, UserField: "user_id", Timeout: patient}))
}

func logIn(t *testing.T, store *session.Store[account], user string) *session.Session[account] {
	t.Helper()
	return redistest.Must[*session.Session[account]](t)(store.Start(t.Context(), account{ID: user, Role: "admin"}))
}

func requireLoggedIn(t *testing.T, want bool, store *session.Store[account], sessions ...*session.Session[account]) {
	t.Helper()
	for _, sess := range sessions {
		if _, err := store.ByID(t.Context(), sess.ID); want {
			require.NoError(t, err)
		} else {
			require.ErrorIs(t, err, session.ErrNotFound)
		}
	}
}

func newLocker(t *testing.T, c redis.UniversalClient, opts lock.Options) *lock.Locker {
	t.Helper()
	opts.TTL = time.Hour // No renewal happens during a test.
	locks := redistest.Must[*lock.Locker](t)(lock.New(c, &opts))
	t.Cleanup(func() { _ = locks.Close() })
	return locks
}

// exhaust takes n events of a key, and then single ones until the limiter denies.
func exhaust(t *testing.T, l *ratelimit.Limiter, key string, n int) {
	t.Helper()
	for redistest.Must[ratelimit.Result](t)(l.AllowN(t.Context(), key, n)).Allowed {
		n = 1
	}
}

func peek(t *testing.T, l *ratelimit.Limiter, key string) ratelimit.Result {
	t.Helper()
	return redistest.Must[ratelimit.Result](t)(l.Peek(t.Context(), key))
}

// A symptom causes the trouble of one section of the page. It returns a check of the section's effect.
type symptom func(t *testing.T, c redis.UniversalClient) (cured func(output string))

var symptoms = map[string]symptom{
	"A customer gets 429": func(t *testing.T, c redis.UniversalClient) func(string) {
		must := redistest.Must[*ratelimit.Limiter](t)
		api := must(ratelimit.NewTokenBucket(c, "api", ratelimit.PerHour(20), &ratelimit.Options{Timeout: patient}))
		const network = "2001:db8:1:2::/64"
		for _, key := range []string{network, "user42", network + ":x"} {
			exhaust(t, api, key, 20)
		}
		return func(string) {
			require.True(t, peek(t, api, network).Allowed)
			require.False(t, peek(t, api, network+":x").Allowed)
		}
	},
	"Everybody is rate limited": func(t *testing.T, c redis.UniversalClient) func(string) {
		plan := redistest.Must[*ratelimit.Limiter](t)(ratelimit.NewRules(c, "plan", []ratelimit.Rule{
			{Name: "hour", Limit: ratelimit.PerHour(100)}, {Name: "month", Limit: ratelimit.Monthly(5000, nil)},
		}, &ratelimit.Options{Timeout: patient, BlockFor: time.Hour}))
		keys := []string{"user42", "user420", "user42:x"}
		for _, key := range keys {
			exhaust(t, plan, key, 100)
		}
		month := redistest.Must[*ratelimit.Limiter](t)(ratelimit.NewRules(c, "plan",
			[]ratelimit.Rule{{Name: "month", Limit: ratelimit.Monthly(5000, nil)}}, &ratelimit.Options{Timeout: patient}))
		return func(string) {
			for _, key := range keys {
				require.Equal(t, 100, peek(t, plan, key).Remaining)
				require.Equal(t, 4900, peek(t, month, key).Remaining)
			}
		}
	},
	"An account is compromised": func(t *testing.T, c redis.UniversalClient) func(string) {
		store := newStore(t, c, "")
		phone, laptop, other := logIn(t, store, "42"), logIn(t, store, "42"), logIn(t, store, "420")
		return func(output string) {
			require.Equal(t, 2, strings.Count(output, phone.ID))
			requireLoggedIn(t, false, store, phone, laptop)
			requireLoggedIn(t, true, store, other)
		}
	},
	"Everybody must log in again": func(t *testing.T, c redis.UniversalClient) func(string) {
		store, admins := newStore(t, c, ""), newStore(t, c, "session:admin:")
		var sessions []*session.Session[account]
		for i := range 24 {
			sessions = append(sessions, logIn(t, store, fmt.Sprint(100+i)))
		}
		admin := logIn(t, admins, "1")
		return func(string) {
			requireLoggedIn(t, false, store, sessions...)
			requireLoggedIn(t, false, admins, admin)
		}
	},
	"A job is stuck": func(t *testing.T, c redis.UniversalClient) func(string) {
		worker3, worker7 := newLocker(t, c, lock.Options{Label: "worker-3:4711"}), newLocker(t, c, lock.Options{Label: "worker-7:2208"})
		require.NoError(t, c.Set(t.Context(), "lock:migration", "by hand", 0).Err())
		stuck := redistest.Must[*lock.Lease](t)(worker3.Mutex("import").Lock(t.Context()))
		next, nightly := make(chan error, 1), worker7.Once("nightly-report", 48*time.Hour)
		go func() { _, err := worker7.Mutex("import").Lock(t.Context()); next <- err }()
		go func() {
			_, _ = nightly.Do(t.Context(), "2026-08-09", func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() })
		}()
		redistest.Eventually(t, func() bool {
			mutex, _ := worker7.Mutex("import").Status(t.Context())
			work, _ := worker3.Once("nightly-report", 48*time.Hour).Status(t.Context(), "2026-08-09")
			return mutex.Waiters == 1 && mutex.Label != "" && work.Label != ""
		}, "the waiter and the labels are stored")
		return func(output string) {
			require.Regexp(t, `nightly-report +2026-08-09 +once +worker-7:2208`, output)
			require.NotContains(t, output, stuck.Token()[:18])
			require.NoError(t, <-next)
			redistest.Eventually(t, func() bool { return !stuck.Held() }, "the holder is told")
		}
	},
	"A job must run again": func(t *testing.T, c redis.UniversalClient) func(string) {
		reports := newLocker(t, c, lock.Options{}).Once("sales-report", 48*time.Hour)
		finish(t, reports, "2026-08-08")
		finish(t, reports, "2026-08-09")
		return func(string) {
			require.False(t, finish(t, reports, "2026-08-08"))
			require.True(t, finish(t, reports, "2026-08-09"))
		}
	},
	"Players dispute a rank": func(t *testing.T, c redis.UniversalClient) func(string) {
		const week = "ranking:~weekly:{ranking:league}:2026-W32"
		require.NoError(t, c.ZAdd(t.Context(), week,
			redis.Z{Member: "carol", Score: 990}, redis.Z{Member: "bob", Score: 870}, redis.Z{Member: "alice", Score: 870}).Err())
		require.NoError(t, c.Expire(t.Context(), week, time.Hour).Err())
		return func(output string) { require.Regexp(t, `\n2 +alice +870\n`, output) }
	},
	"A cheater leads a board": func(t *testing.T, c redis.UniversalClient) func(string) {
		game := redistest.Must[*ranking.Windows](t)(ranking.NewWindows(c, "game",
			[]ranking.Window{{Period: ranking.AllTime}, {Period: ranking.Daily}, {Period: ranking.Weekly}},
			&ranking.Options{Ties: ranking.EarliestFirst, Timeout: patient}))
		for member, points := range map[string]float64{"player:mallory": 999999, "player:alice": 4200, "player:bob": 3100, "player:carol": 950} {
			_, err := game.Increment(t.Context(), time.Now(), member, points)
			require.NoError(t, err)
		}
		return func(string) {
			for _, period := range []ranking.Period{ranking.AllTime, ranking.Daily, ranking.Weekly} {
				top := redistest.Must[[]ranking.Entry](t)(game.Board(period).Top(t.Context(), 1))
				require.Equal(t, []ranking.Entry{{Rank: 1, Member: "player:alice", Score: 4200}}, top)
			}
		}
	},
	"Redis fills up": func(t *testing.T, c redis.UniversalClient) func(string) {
		require.NoError(t, c.Set(t.Context(), "cache:catalog", strings.Repeat("x", 3<<20), 0).Err())
		return func(output string) {
			require.Regexp(t, `LARGEST KEYS\n3\.\d MiB +cache:catalog\n`, output)
			require.Regexp(t, `MISSING TTL\n\d+ B +lock:migration\n$`, output)
		}
	},
	"Calls fail or are slow": func(*testing.T, redis.UniversalClient) func(string) { return func(string) {} },
}

func readPage(t *testing.T, name string) string {
	t.Helper()
	return string(redistest.Must[[]byte](t)(os.ReadFile("../../docs/" + name)))
}

var (
	shownCall = regexp.MustCompile("(?m)^\\$ redispatterns (.*)\n((?:[^$`\n].*\n|\n)*)")
	variable  = regexp.MustCompile(`[A-Z2-7]{20}|\d[\d.:TZWdhms-]*`)
)

// shape returns the words of an output without the numbers, times and IDs, which differ in each run.
func shape(output string) []string { return strings.Fields(variable.ReplaceAllString(output, "#")) }

// runRunbook causes each symptom through c, and cures it with the commands that the page shows.
func runRunbook(o operator, c redis.UniversalClient, except ...string) {
	t, cured := o.t, 0
	if untilNextHour := time.Until(time.Now().Truncate(time.Hour).Add(time.Hour)); untilNextHour < 30*time.Second {
		time.Sleep(untilNextHour) // The run must see only one window of each limit and board.
	}
	for section := range strings.SplitSeq(readPage(t, "operating.md"), "\n## ") {
		title, _, _ := strings.Cut(section, "\n")
		calls := shownCall.FindAllStringSubmatch(section, -1)
		if len(calls) == 0 || slices.Contains(except, title) {
			continue
		}
		require.Contains(t, symptoms, title)
		check, all := symptoms[title](t, c), ""
		for _, shown := range calls {
			got, want := o.text(shown[1]), shown[2]
			all += got
			t.Logf("\n$ redispatterns %s\n%s", shown[1], got)
			if shown[1] == "usage" { // The order of its other tables depends on the server's allocator.
				got, _, _ = strings.Cut(got, "\nPREFIX")
				want, _, _ = strings.Cut(want, "\nPREFIX")
				got, want = sizeUnit.ReplaceAllString(got, ""), sizeUnit.ReplaceAllString(want, "")
			}
			assert.Equal(t, shape(want), shape(got), "the page shows other output for %s", shown[1])
		}
		check(all)
		cured++
	}
	require.Equal(t, len(symptoms)-len(except), cured)
}

var (
	sizeUnit = regexp.MustCompile(` (.i)?B\b`)
	aclRule  = regexp.MustCompile(`'[^']*'|\+\S+`)
)

// addOperator creates the operator of docs/security.md on one server, with the rules of further users.
func addOperator(t *testing.T, admin *redis.Client, users ...string) {
	t.Helper()
	rules := []string{"on"}
	for _, user := range append(users, "operator") {
		shown := regexp.MustCompile(`(?m)^redis-cli ACL SETUSER ` + user + ` (?:.*\\\n)*.*$`).FindString(readPage(t, "security.md"))
		for _, rule := range aclRule.FindAllString(shown, -1) {
			rules = append(rules, strings.Trim(rule, "'"))
		}
	}
	require.NoError(t, admin.ACLSetUser(t.Context(), "operator", rules...).Err())
	t.Cleanup(func() {
		for _, refusal := range redistest.Must[[]*redis.ACLLogEntry](t)(admin.ACLLog(context.Background(), 100).Result()) {
			if refusal.Username == "operator" {
				assert.Equal(t, "client|setinfo", refusal.Object, "docs/security.md grants the operator too little")
			}
		}
	})
}

const operatorLogin = "redis://operator:PASSWORD@"

// restricted returns a Redis, an administrator's client, and the operator of docs/security.md.
func restricted(t *testing.T) (*redis.Client, operator) {
	t.Helper()
	_, c, o := ownServer(t)
	addOperator(t, c)
	return c, operator{t, operatorLogin + o.url}
}

func TestRunbook(t *testing.T) {
	t.Parallel()
	c, o := restricted(t)
	runRunbook(o, c)
}

// The servers below are not persistent, so check has findings.
const checkSection = "Calls fail or are slow"

func TestRunbookOnACluster(t *testing.T) {
	t.Parallel()
	redistest.Slow(t)
	cluster := redistest.OwnCluster(t, 3, time.Minute)
	for _, addr := range cluster.Addrs {
		admin := redis.NewClient(&redis.Options{Addr: addr})
		t.Cleanup(func() { _ = admin.Close() })
		addOperator(t, admin, `\S+ '\+cluster\|shards'`) // the rules for every user of a Cluster
	}
	runRunbook(operator{t, operatorLogin + cluster.Addrs[0]}, cluster.Client(t), checkSection)
}

func TestRunbookWithSentinel(t *testing.T) {
	t.Parallel()
	redistest.Slow(t)
	s, master := redistest.Own(t)
	c := s.Client(t)
	addOperator(t, c)
	url := "redis://" + redistest.OneSentinel(t, master).Addr + "?master_name=mymaster&username=operator&password=PASSWORD"
	runRunbook(operator{t, url}, c, checkSection)
}
