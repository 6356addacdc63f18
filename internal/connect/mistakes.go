package connect

import (
	"errors"
	"net"
	"net/netip"
	"net/url"
	"regexp"
	"slices"
	"strings"
)

// This file recognizes the usual mistakes in a URL. Its errors show the right form and never quote
// the wrong one, because a mistake can put the password into any part of a URL.

const escapePassword = "percent-encode special characters in the password"

var (
	errMalformedURL = errors.New("the URL is invalid; write redis://user:password@host:port, check its parameters, and " + escapePassword)
	errSeveralHosts = errors.New("the URL is invalid; write several hosts as redis://host1:port?addr=host2:port&addr=host3:port, and " + escapePassword)
	errAzureFormat  = errors.New("the URL is invalid; write Azure's connection string as rediss://:password@host:port " +
		"(redis:// without ssl=True), and " + escapePassword)

	errMaybeReversed = errors.New("connect: the host after the @ in the URL is unreachable or unsuitable; " +
		"the order is redis://user:password@host:port, and with the port this error says more")
)

var (
	azureFormat  = regexp.MustCompile(`(?i)^[\w.-]+(:\d+)?\s*(,[^@/?]*)?,\s*(password|user|ssl|abortConnect)\s*=`)
	severalHosts = regexp.MustCompile(`:\d+(/\d*)?[,; ]\s*[\w\[]|^(.*@)?[^@/?=]*,[^@]*$`)
	secretInPath = regexp.MustCompile(`(?i)password=|:.*@`)
	secretInName = regexp.MustCompile(`(?i)password=|\?.*=`) // as in "master_name=m?password=secret"
	plainName    = regexp.MustCompile(`^[\w.-]+$`)
	portNumber   = regexp.MustCompile(`^\d{2,5}$`)
	tlsParameter = regexp.MustCompile(`^unexpected option: (.*, )?(ssl|tls)`)
)

// malformedURLError returns the error for a URL that cannot be parsed, given without its scheme.
func malformedURLError(rest string) error {
	if severalHosts.MatchString(rest) {
		return errSeveralHosts
	}
	return errMalformedURL
}

// rewordParseError rewords an error of go-redis's parser without the value that it quotes. The names of
// unknown parameters stay.
func rewordParseError(err error) error {
	text := strings.TrimPrefix(err.Error(), "redis: ")
	switch {
	case tlsParameter.MatchString(text):
		text += "; the scheme rediss:// turns on TLS, and skip_verify=true accepts any certificate"
	case !strings.HasPrefix(text, "unexpected option"):
		text, _, _ = strings.Cut(text, ": ")
		text += "; write redis://user:password@host:port/database?name=value or unix:///path"
	}
	return errors.New("the URL is invalid: " + text)
}

// mayHideSecret reports whether a part of the URL that errors show looks as if it held a password.
// Such a URL could reach no server, so refusing it costs nothing.
func mayHideSecret(u *url.URL, query url.Values) bool {
	if _, err := netip.ParseAddr(u.Hostname()); err != nil && strings.Contains(u.Hostname(), ":") {
		return true // Without its @, "user:password@host" is parsed as the host.
	}
	isSuspicious := func(addr string) bool {
		if _, port, err := net.SplitHostPort(addr); err == nil && port != "" {
			if _, err := net.LookupPort("tcp", port); err != nil { // as in "redis://user:123456", which lacks its host
				return true
			}
		}
		return strings.ContainsAny(addr, ",;=@ ")
	}
	return isSuspicious(u.Host) || slices.ContainsFunc(query["addr"], isSuspicious) ||
		secretInPath.MatchString(u.Path) || secretInName.MatchString(query.Get("master_name"))
}

// mayNameSecret reports whether the name of a parameter may be a part of a password. An unescaped ?
// or & in a password turns the rest of it into parameters.
func mayNameSecret(u *url.URL, query url.Values) bool {
	for name := range query {
		if query.Get(name) == "" || strings.Trim(name, "abcdefghijklmnopqrstuvwxyz_") != "" {
			return true
		}
	}
	return query.Has("password") || strings.Contains(u.RawQuery, "@")
}

// isMaybeReversed reports whether u can be read as host:port@password. It is also a valid URL with a
// numeric password, so it is tried, but errors must not name its host.
func isMaybeReversed(u *url.URL) bool {
	password, _ := u.User.Password()
	return u.Scheme != "unix" && u.Port() == "" && portNumber.MatchString(password)
}
