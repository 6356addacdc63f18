package connect_test

import (
	"context"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/connect"
	"github.com/redispatterns/redispatterns/internal/redistest"
)

func TestMistakesGetTheRightForm(t *testing.T) {
	t.Parallel()
	const several, azure = "redis://host1:port?addr=host2:port", "rediss://:password@host:port"
	for url, word := range map[string]string{
		" ":  "empty",
		`""`: "empty",

		"a:6379,b:6379":                    several,
		"a,b":                              several,
		"a:6379, b:6379":                   several,
		"a:6379 b:6379":                    several,
		"a:6379;b:6379":                    several,
		"a:1?addr=b:2,c:3":                 several,
		"redis://:hunter2@a:6379,b:6379/0": several,
		"redis://:hunter2@a:6379/0,redis://:hunter2@b:6379/0": several,

		"x.redis.cache.windows.net:6380,password=hunter2/+a=,ssl=True,abortConnect=False": azure,
		"x:6380,ssl=True,password=a@hunter2":                                              azure,
		"x:6380, Password = hunter2":                                                      azure,

		"REDIS_URL=redis://:hunter2@db":           "remove the text before",
		"redis-cli --tls -u redis://:hunter2@db":  "remove the text before",
		"https://:hunter2@db":                     "scheme",
		"redis+sentinel://:hunter2@db/mymaster":   "?master_name=",
		"rediss://:hunter2@db?ssl_cert_reqs=none": "skip_verify=true",
		"redis://db?tls=true":                     "rediss://",
		"/run/redis.sock":                         "unix:///path",
		"redis:/db:6379":                          "redis://user:password@host:port",
		`"redis://:hunter2@db`:                    "redis://user:password@host:port",
		"db?master_name=":                         "master_name",
		"redis://:hunter2@db?pool_sise=1":         "pool_sise",
		"redis://db?pool_size=99999999999":        "32 bits",
		"redis://db/hunter2":                      "database",

		"redis://:hunter2%@db":                "percent-encode",
		"redis://db:1/hunter2@db":             "percent-encode",
		"redis://db:1#hunter2@db":             "percent-encode",
		"redis://db:1?hunter2@db":             "percent-encode",
		"db?master_name=m&password=a&hunter2": "percent-encode",
	} {
		_, err := connect.Address(url)
		require.ErrorContains(t, err, word, url)
		require.NotContains(t, err.Error(), "hunter", url)
	}
}

// The password is appended to every part of a URL with every separator. An error shows either the
// reason why the URL is invalid, or its address.
func TestMisplacedPasswordIsNeverShown(t *testing.T) {
	t.Parallel()
	parts := []string{
		"db", "db:6379", "redis://db:6379/", "redis://db:6379/0", "db:6379?addr=other", "db:6379?addr=other:6379",
		"db:6379?protocol=3", "db:6379?dial_timeout=1s", "db:6379?skip_verify=true", "db:6379?master_name=m", "unix:///run/redis.sock",
	}
	for _, part := range parts {
		for _, separator := range []string{"?", "&", ";", ",", " ", "#", "/", ":"} {
			for _, secret := range []string{"password=hunter2", "Password=a@hunter2", "app:hunter2@db"} {
				shown, err := connect.Address(part + separator + secret)
				if err != nil {
					shown = err.Error()
				}
				if secret == "Password=a@hunter2" && !strings.ContainsAny(strings.TrimPrefix(part, "redis://")+separator, "/?#,") {
					continue // This is a well-formed URL of the host after the @.
				}
				require.NotContains(t, shown, "hunter", part+separator+secret)
			}
		}
	}
	for _, url := range []string{
		"redis://app:hunter2", "redis://app:987654", "db:6379:hunter2", "db:6379?addr=db:hunter2", "db?db=hunter2",
		"redis://app:hunter2db:6379", "rediss://:hunter2:db:6380/0", "app:hunter2.db:26379?master_name=m", "db:6379:9876",
	} {
		_, err := connect.Address(url)
		require.Error(t, err, url)
		require.NotRegexp(t, "hunter|9876", err.Error())
	}
}

// In host:port@password, the password passes for the host.
func TestReversedURL(t *testing.T) {
	t.Parallel()
	noHost := &net.OpError{Op: "dial", Net: "tcp", Err: &net.DNSError{Name: "hunter2", Err: "no such host"}}
	err := connect.Explain(t.Context(), "redis://db:6379@hunter2", noHost)
	require.ErrorContains(t, err, "the order is redis://user:password@host:port")
	require.NotContains(t, err.Error(), "hunter")

	canceled, cancel := context.WithCancel(t.Context())
	cancel()
	require.EqualError(t, connect.Explain(canceled, "redis://db:6379@hunter2", noHost), "connect: context canceled")
	require.ErrorContains(t, connect.Explain(t.Context(), "redis://app:1234@db:6379", io.EOF), "connect to db:6379")
}

func TestSeveralNodesThatAreNoCluster(t *testing.T) {
	t.Parallel()
	addr := redistest.Mini(t).Mini.Addr()
	connectFails(t, addr+"?addr="+addr, "not a Cluster node")
}
