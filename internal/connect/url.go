package connect

import (
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"
)

// A target is a parsed URL. Most URLs suit both one server and a Cluster, and the server's reply
// decides. The options for the other kinds of deployment are nil.
type target struct {
	sentinel   *redis.FailoverOptions
	single     *redis.Options
	cluster    *redis.ClusterOptions
	clusterErr error // reason why cluster is nil

	maybeReversed bool // result of isMaybeReversed
}

// parseTarget returns the options that the URL specifies, with the defaults of Connect.
func parseTarget(raw string) (target, error) {
	u, query, err := parseURL(raw)
	if err != nil {
		return target{}, err
	}
	secretInQuery := mayNameSecret(u, query)
	addDefaults(query)
	u.RawQuery = query.Encode()

	t := target{maybeReversed: isMaybeReversed(u)}
	if query.Has("master_name") {
		if query.Get("master_name") == "" {
			return target{}, errors.New("master_name in the URL is empty; set it to the name that Sentinel monitors")
		}
		t.sentinel, err = redis.ParseFailoverURL(u.String())
	} else {
		t.single, err = redis.ParseURL(u.String())
		t.cluster, t.clusterErr = parseClusterURL(*u)
		if t.cluster != nil || query.Has("addr") {
			err = t.clusterErr
		}
	}
	switch {
	case err == nil:
		return t, nil
	case secretInQuery:
		return target{}, errMalformedURL
	}
	return target{}, rewordParseError(err)
}

// poolSizes are the parameters for which go-redis parses any number, but then panics on a huge one.
var poolSizes = []string{
	"pool_size", "min_idle_conns", "max_idle_conns", "max_active_conns", "pipeline_pool_size", "pipeline_min_idle_conns",
}

// parseURL checks what go-redis does not check, or would report by quoting the URL.
func parseURL(raw string) (*url.URL, url.Values, error) {
	raw = unquote(raw)
	if raw == "" {
		return nil, nil, errors.New("the URL is empty; write host:port or redis://user:password@host:port")
	}
	if !strings.Contains(raw, "://") {
		raw = "redis://" + raw
	}
	scheme, rest, _ := strings.Cut(raw, "://")
	switch {
	case strings.ContainsAny(scheme, " ="): // as in "REDIS_URL=redis://" or "redis-cli -u redis://"
		return nil, nil, errors.New("the URL is invalid; remove the text before its scheme, such as a command or the name of a variable")
	case azureFormat.MatchString(rest):
		return nil, nil, errAzureFormat
	}
	u, err := url.Parse(raw)
	// An unescaped # or / in a password would make its beginning look like the address.
	if err != nil || u.Fragment != "" || (u.Scheme != "unix" && strings.Contains(u.Path, "@")) {
		return nil, nil, malformedURLError(rest)
	}
	query, err := url.ParseQuery(u.RawQuery)
	if err != nil || mayHideSecret(u, query) {
		return nil, nil, malformedURLError(rest)
	}
	u.Scheme = strings.Replace(u.Scheme, "valkey", "redis", 1)
	if u.Scheme != "redis" && u.Scheme != "rediss" && u.Scheme != "unix" {
		return nil, nil, errors.New("the scheme of the URL must be redis, rediss (TLS), valkey, valkeys or unix; " +
			"for Sentinel, write redis://sentinel:port?master_name=NAME")
	}
	for _, name := range poolSizes {
		if _, err := strconv.ParseInt(query.Get(name), 10, 32); errors.Is(err, strconv.ErrRange) {
			return nil, nil, fmt.Errorf("the URL is invalid: %s must fit in 32 bits", name)
		}
	}
	return u, query, nil
}

// unquote removes what surrounds a URL that was copied from a file or a page: space, a byte order
// mark, and a pair of quotes. "docker run --env-file" keeps the quotes of its file, for example.
func unquote(raw string) string {
	raw = strings.TrimSpace(strings.TrimPrefix(raw, "\uFEFF"))
	for _, pair := range [][2]string{{`"`, `"`}, {"'", "'"}, {"`", "`"}, {"“", "”"}, {"‘", "’"}} {
		inner, opened := strings.CutPrefix(raw, pair[0])
		if inner, closed := strings.CutSuffix(inner, pair[1]); opened && closed {
			return strings.TrimSpace(inner)
		}
	}
	return raw
}

// parseClusterURL is redis.ParseClusterURL, but does not ignore a database number.
func parseClusterURL(u url.URL) (*redis.ClusterOptions, error) {
	if u.Scheme == "unix" {
		return nil, errors.New("a Cluster needs TCP; use host:port instead of a Unix socket")
	}
	query := u.Query()
	for _, db := range []string{strings.Trim(u.Path, "/"), query.Get("db")} {
		if db != "" && db != "0" {
			return nil, errors.New("a Cluster has only database 0; remove the database number from the URL")
		}
	}
	query.Del("db")
	u.RawQuery = query.Encode()
	return redis.ParseClusterURL(u.String())
}

// addDefaults adds the settings of Connect, unless the URL has a value of its own.
func addDefaults(query url.Values) {
	setDefault := func(name, value string) {
		if query.Get(name) == "" {
			query.Set(name, value)
		}
	}
	for alias, name := range map[string]string{"idle_timeout": "conn_max_idle_time", "max_conn_age": "conn_max_lifetime"} {
		setDefault(name, query.Get(alias))
		query.Del(alias)
	}
	setDefault("context_timeout_enabled", "true")
	setDefault("dialer_retries", "1")
	setDefault("pipeline_pool_size", "-1")
	setDefault("conn_max_idle_time", "30s")
	if query.Has("master_name") {
		// go-redis waits this long for a Sentinel that hangs, even if another has replied.
		setDefault("dial_timeout", "1500ms")
	}
}

// address names the target in errors.
func (t target) address() string {
	switch {
	case t.sentinel != nil && !plainName.MatchString(t.sentinel.MasterName): // It may end in a misplaced password.
		return "the master of Sentinel " + strings.Join(t.sentinel.SentinelAddrs, ", ")
	case t.sentinel != nil:
		return fmt.Sprintf("master %q of Sentinel %s", t.sentinel.MasterName, strings.Join(t.sentinel.SentinelAddrs, ", "))
	case t.single != nil:
		return t.single.Addr
	}
	return strings.Join(t.cluster.Addrs, ", ")
}
