package check_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
)

func TestCheckUnderACLs(t *testing.T) {
	t.Parallel()
	s, p := redistest.Own(t, wellConfigured...)
	unknown := []string{"maxmemory-policy is unknown", "appendonly is unknown", "lazyfree-lazy-expire is unknown"}
	for _, tt := range []struct{ rules, want []string }{
		{[]string{"-config"}, unknown[2:]},
		{[]string{"-time"}, []string{`TIME.* => .*\+time`}},
		{[]string{"-publish"}, []string{`PUBLISH.* => .*\+publish`}},
		{[]string{"resetchannels"}, []string{"PUBLISH"}},
		{[]string{"resetkeys"}, nil},
		{[]string{"-eval"}, []string{"refuses Lua scripts"}},
		{[]string{"-evalsha"}, []string{"refuses Lua scripts"}},
		{[]string{"-@all", "+eval", "+evalsha", "+time", "+publish", "resetchannels", "&lock:~wakeups:*"}, unknown},
	} {
		user := redistest.ID()
		rules := append([]string{"on", ">x", "~*", "&*", "+@all"}, tt.rules...)
		require.NoError(t, s.Client(t).ACLSetUser(t.Context(), user, rules...).Err())
		requireFindings(t, mustConnect(t, user+":x@"+p.Addr), tt.want...)
	}
}

var aclRule = regexp.MustCompile(`\(\+[^)]*\)|\+[a-z|]+|~lock:\*`)

func TestRedisAcceptsTheAdviceOnACLs(t *testing.T) {
	t.Parallel()
	s, p := redistest.Own(t, wellConfigured...)
	ctx, admin := t.Context(), s.Client(t)
	for _, rules := range []string{"~* +@all -@pubsub", "~* &* +@all -@pubsub", "~* +@all", "~* &news +@all", "~* &*", "%R~*"} {
		user := redistest.ID()
		require.NoError(t, admin.ACLSetUser(ctx, user, strings.Fields("on >x "+rules)...).Err())
		rdb := mustConnect(t, user+":x@"+p.Addr)
		for range 2 { // Check sees what scripts may do only once it may run them.
			for _, finding := range redistest.Must[[]redispatterns.Finding](t)(redispatterns.Check(ctx, rdb)) {
				advice := aclRule.FindAllString(finding.Fix, -1)
				require.NotEmpty(t, advice, finding.Fix)
				require.NoError(t, admin.ACLSetUser(ctx, user, advice...).Err(), "%s: %s", rules, finding.Fix)
			}
		}
		requireFindings(t, rdb)

		waiter := rdb.Subscribe(ctx, "lock:~wakeups:"+user)
		require.NoError(t, waiter.Ping(ctx))
		for range 2 { // the replies to SUBSCRIBE and PING
			_, err := waiter.ReceiveTimeout(ctx, redistest.Patience)
			require.NoError(t, err, rules)
		}
		require.NoError(t, waiter.Close())
	}
}

func TestCheckWithAClientSideCache(t *testing.T) {
	t.Parallel()
	s, _ := redistest.Own(t, wellConfigured...)
	requireFindings(t, s.Client(t, func(o *redis.Options) {
		o.ContextTimeoutEnabled, o.DialerRetries, o.PipelinePoolSize, o.ConnMaxIdleTime = true, 1, -1, time.Minute
		o.ClientSideCache = redis.NewLocalCache(redis.CacheConfig{MaxEntries: 100})
	}))
}

// reply is an error reply of a service.
type reply string

func (r reply) Error() string { return string(r) }
func (reply) RedisError()     {}

// keyedScriptsOnly is a hook that refuses scripts which declare no key, as ElastiCache Serverless does.
var keyedScriptsOnly redistest.Around = func(cmds []redis.Cmder, send func() error) error {
	if cmd := cmds[0]; strings.HasPrefix(cmd.Name(), "eval") && fmt.Sprint(cmd.Args()[2]) == "0" {
		cmd.SetErr(reply("ERR Lua scripts without any input keys are not supported."))
		return cmd.Err()
	}
	return send()
}

func TestCheckWhereScriptsNeedAKey(t *testing.T) {
	t.Parallel()
	s, p := redistest.Own(t, wellConfigured...)
	for rules, want := range map[string][]string{
		"~*":         nil,
		"~ranking:*": nil,
		"~* -time":   {"may not run TIME"},
		"~app:*":     {"what scripts may do is unknown"},
	} {
		user := redistest.ID()
		require.NoError(t, s.Client(t).ACLSetUser(t.Context(), user, strings.Fields("on >x &* +@all "+rules)...).Err())
		rdb := mustConnect(t, user+":x@"+p.Addr)
		rdb.AddHook(keyedScriptsOnly)
		requireFindings(t, rdb, want...)
	}
}

func TestCheckWhereScriptsNeedAKeyOfEachMaster(t *testing.T) {
	t.Parallel()
	redistest.Slow(t)
	cluster := redistest.OwnCluster(t, 3, time.Minute)
	for _, addr := range cluster.Addrs {
		require.NoError(t, tunedClient(t, addr, 0).Do(t.Context(), "config", "set", "appendonly", "yes", "lazyfree-lazy-expire", "yes").Err())
	}
	rdb := mustConnect(t, cluster.Addrs[0]).(*redis.ClusterClient)
	rdb.OnNewNode(func(node *redis.Client) { node.AddHook(keyedScriptsOnly) })
	requireFindings(t, rdb)
}

func TestCheckReportsRefusedWrites(t *testing.T) {
	t.Parallel()
	s, p := redistest.Own(t, "--lazyfree-lazy-expire", "yes")
	ctx, admin, rdb := t.Context(), s.Client(t), mustConnect(t, p.Addr)
	require.NoError(t, admin.ConfigSet(ctx, "min-replicas-to-write", "1").Err())
	requireFindings(t, rdb, "appendonly", `refuses writes \(NOREPLICAS\) => .*min-replicas-to-write`)

	require.NoError(t, admin.Do(ctx, "config", "set", "min-replicas-to-write", 0, "maxmemory", 1).Err())
	requireFindings(t, rdb, "appendonly", "over 90% of maxmemory", `refuses writes \(OOM\)`)

	// A snapshot fails, because a folder has the name of its file.
	require.NoError(t, os.Mkdir(filepath.Join(admin.ConfigGet(ctx, "dir").Val()["dir"], "dump.rdb"), 0o700))
	require.NoError(t, admin.Do(ctx, "config", "set", "maxmemory", 0, "save", "3600 1").Err())
	require.NoError(t, admin.BgSave(ctx).Err())
	redistest.Eventually(t, func() bool { return admin.InfoMap(ctx).Item("Persistence", "rdb_last_bgsave_status") == "err" }, "the snapshot fails")
	requireFindings(t, mustConnect(t, p.Addr), "appendonly", `refuses writes \(MISCONF\) => .*disk`)
}
