package connect

import (
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"
)

// A target is a parsed URL. Most URLs suit both one server and a Cluster, and the server's reply
// decides. Options that the URL does not suit are nil.
type target struct {
	sentinel   *redis.FailoverOptions
	single     *redis.Options
	cluster    *redis.ClusterOptions
	clusterErr error // why cluster is nil
}

// errMalformedURL replaces the errors of parsers where they could quote a part of the password.
var errMalformedURL = errors.New("the URL is invalid; write redis://user:password@host:port, " +
	"check its parameters, and percent-encode special characters in the password")

var (
	azureFormat  = regexp.MustCompile(`(?i)^[^@/?]*,\s*(password|ssl|abortConnect)=`)
	severalHosts = regexp.MustCompile(`^(.*@)?[^@/?=]*,[^@]*$`)
	secretInPath = regexp.MustCompile(`(?i)password=|:.*@`)
)

// malformed returns the error for a URL that cannot be parsed, given without its scheme.
func malformed(rest string) error {
	if severalHosts.MatchString(rest) {
		return errors.New("the URL is invalid; write several hosts as redis://host1:port?addr=host2:port, " +
			"and percent-encode special characters in the password")
	}
	return errMalformedURL
}

// withoutValue cuts from an error of go-redis the part of the URL that it quotes, which may be a
// misplaced password. The names of unknown parameters stay.
func withoutValue(err error) string {
	text := strings.TrimPrefix(err.Error(), "redis: ")
	if !strings.HasPrefix(text, "unexpected option") {
		text, _, _ = strings.Cut(text, ": ")
	}
	return text
}

func parseTarget(raw string) (target, error) {
	u, query, err := parseURL(raw)
	if err != nil {
		return target{}, err
	}
	// An unescaped ? or & in a password turns the rest of it into parameters.
	secretInQuery := query.Has("password") || strings.Contains(u.RawQuery, "@")
	for name := range query {
		secretInQuery = secretInQuery || query.Get(name) == "" || strings.Trim(name, "abcdefghijklmnopqrstuvwxyz_") != ""
	}
	addDefaults(query)
	u.RawQuery = query.Encode()

	var t target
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
	return target{}, errors.New("the URL is invalid: " + withoutValue(err))
}

// poolSizes are the parameters for which go-redis parses any number, but then panics on a huge one.
var poolSizes = []string{
	"pool_size", "min_idle_conns", "max_idle_conns", "max_active_conns", "pipeline_pool_size", "pipeline_min_idle_conns",
}

func parseURL(raw string) (*url.URL, url.Values, error) {
	raw = strings.TrimSpace(raw)
	if last := len(raw) - 1; last > 0 && raw[0] == raw[last] && (raw[0] == '"' || raw[0] == '\'') {
		raw = strings.TrimSpace(raw[1:last]) // docker --env-file keeps quotes
	}
	if raw == "" {
		return nil, nil, errors.New("the URL is empty; write host:port or redis://user:password@host:port")
	}
	if !strings.Contains(raw, "://") {
		raw = "redis://" + raw
	}
	_, rest, _ := strings.Cut(raw, "://")
	if azureFormat.MatchString(rest) {
		return nil, nil, errors.New("the URL is invalid; write Azure's connection string as rediss://:password@host:port, " +
			"and percent-encode special characters in the password")
	}
	u, err := url.Parse(raw)
	// An unescaped # or / in a password would make its beginning pass for the address.
	if err != nil || u.Fragment != "" || (u.Scheme != "unix" && strings.Contains(u.Path, "@")) {
		return nil, nil, malformed(rest)
	}
	query, err := url.ParseQuery(u.RawQuery)
	// Errors name the server, so no password may hide in that name, as in "master_name=m?password=secret".
	names := strings.Join(append(query["addr"], query.Get("master_name"), u.Host), "")
	if err != nil || strings.ContainsAny(names, ",=@") || secretInPath.MatchString(u.Path) {
		return nil, nil, malformed(rest)
	}
	u.Scheme = strings.Replace(u.Scheme, "valkey", "redis", 1)
	if u.Scheme != "redis" && u.Scheme != "rediss" && u.Scheme != "unix" {
		return nil, nil, errors.New("the scheme of the URL must be redis, rediss, valkey, valkeys or unix")
	}
	for _, name := range poolSizes {
		if _, err := strconv.ParseInt(query.Get(name), 10, 32); errors.Is(err, strconv.ErrRange) {
			return nil, nil, fmt.Errorf("the URL is invalid: %s must fit in 32 bits", name)
		}
	}
	return u, query, nil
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
	case t.sentinel != nil:
		return fmt.Sprintf("master %q of Sentinel %s", t.sentinel.MasterName, strings.Join(t.sentinel.SentinelAddrs, ", "))
	case t.single != nil:
		return t.single.Addr
	}
	return strings.Join(t.cluster.Addrs, ", ")
}
