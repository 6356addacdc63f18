package connect_test

import (
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/connect"
	"github.com/redispatterns/redispatterns/internal/redistest"
)

func TestConnectSettings(t *testing.T) {
	t.Parallel()
	addr := redistest.Mini(t).Mini.Addr()
	o := mustConnect(t, addr).(*redis.Client).Options()
	require.True(t, o.ContextTimeoutEnabled)
	require.Equal(t, 1, o.DialerRetries)
	require.Equal(t, -1, o.PipelinePoolSize)
	require.Equal(t, 30*time.Second, o.ConnMaxIdleTime)
	require.Zero(t, o.ConnMaxLifetime)

	o = mustConnect(t, "redis://"+addr+"/3?protocol=2&context_timeout_enabled=false&dialer_retries=2"+
		"&pipeline_pool_size=0&idle_timeout=1h&conn_max_lifetime=2s").(*redis.Client).Options()
	require.Equal(t, 3, o.DB)
	require.False(t, o.ContextTimeoutEnabled)
	require.Equal(t, 2, o.DialerRetries)
	require.Zero(t, o.PipelinePoolSize)
	require.Equal(t, time.Hour, o.ConnMaxIdleTime)
	require.Equal(t, 2*time.Second, o.ConnMaxLifetime+o.ConnMaxLifetimeJitter)
}

func TestURLsAsPeopleWriteThem(t *testing.T) {
	t.Parallel()
	for _, url := range []string{
		"db:6379", "db", "redis://db", "redis://db:6379/", "REDIS://db:6379", "valkey://db:6379/2", "valkeys://db:6379",
		" redis://db:6379\r\n", "\uFEFFredis://db:6379", "redis://db:6379\u00a0",
		`"redis://db:6379"`, "'db:6379'\n", `" rediss://db:6379 "`, "`redis://db:6379`", "“redis://db:6379”",
		"redis://default:p@ss@db:6379", "redis://:a,ssl=b;c=@db:6379", "redis://:it's@db:6379", "redis://app:1234@db",
	} {
		addr, err := connect.Address(url)
		require.NoError(t, err, url)
		require.Equal(t, "db:6379", addr, url)
	}
	for url, want := range map[string]string{
		"[::1]:7000":                     "[::1]:7000",
		"::1:7000":                       "[::1]:7000",
		"[fe80::1%25eth0]":               "[fe80::1%eth0]:6379",
		"unix:///run/redis.sock?db=1":    "/run/redis.sock",
		"a:1?addr=b:2&addr=c:3":          "a:1, b:2, c:3",
		"s:26379?master_name=my-master":  `master "my-master" of Sentinel s:26379`,
		"s:26379?master_name=redis@prod": "the master of Sentinel s:26379",
	} {
		addr, err := connect.Address(url)
		require.NoError(t, err, url)
		require.Equal(t, want, addr)
	}
}

func TestValkeySchemes(t *testing.T) {
	t.Parallel()
	s := redistest.Mini(t)
	require.Nil(t, mustConnect(t, `"valkey://`+s.Mini.Addr()+`"`).(*redis.Client).Options().TLSConfig)
	require.NotNil(t, mustConnect(t, "valkeys://"+s.TLSProxy(t).Addr()+"?skip_verify=true").(*redis.Client).Options().TLSConfig)
}
