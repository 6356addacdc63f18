package main

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// inputTable tries values as users pass them. The result of an accepted value is a fact. A refusal is
// none, because a later release may accept more.
func inputTable(t *testing.T) {
	sessionValues(t)
	typedLimits()
	urls()
	clientAddresses()
	limiterEdges(t)
	sessionEdges(t)
	boardEdges(t)
	lockEdges(t)
}

func ifAccepted(value any, err error) result {
	if err != nil {
		return result{}
	}
	return result{Facts: []string{"accepted as " + toJSON(value)}}
}

// combine returns each concatenation of one string from each list.
func combine(lists ...[]string) []string {
	texts := []string{""}
	for _, list := range lists {
		var longer []string
		for _, text := range texts {
			for _, part := range list {
				longer = append(longer, text+part)
			}
		}
		texts = longer
	}
	return texts
}

func typedLimits() {
	texts := combine(
		[]string{"0", "5", " 100", "1,000", "1_000", "1 000", "1.5", "10k", "+7", "５"},
		[]string{"/", " / ", " per ", " a ", "-", "r/", " requests per ", " every "},
		[]string{"s", "S", "m", "M", "H", "D", "ms", "10s", "1m30s", "0.5h", "min", "Minute", "2 hours", "day", "7d", "week", "month", "year"},
		[]string{"", "\r\n", " burst 10", ", burst=10", " Asia/Tokyo", " in UTC"})
	for _, text := range append(texts, "", "unlimited", "Unlimited", "off", `"5/s"`, "\uFEFF5/s") {
		record(fmt.Sprintf("ParseLimit(%q)", text), func() result { return ifAccepted(ratelimit.ParseLimit(text)) })
	}
}

func urls() {
	admin := redis.NewClient(&redis.Options{Addr: *addr})
	defer admin.Close()
	check(admin.ACLSetUser(context.Background(), "app", "on", ">p@s:s", ">secret", "+@all").Err())
	plain := combine(
		[]string{"", "redis://", "REDIS://", "valkey://"},
		[]string{"", "app:secret@", "app:p%40s%3As@", "app:p@s:s@", "default:@"},
		[]string{"ADDRESS"},
		[]string{"", "/", "/3", "?db=2", "?pool_size=3&read_timeout=20s", "?protocol=2&client_name=a+b", "?idle_timeout=5&max_retries=-1"})
	copied := combine([]string{" ", `"`, "'", "\uFEFF"}, []string{"redis://ADDRESS"}, []string{"", `"`, "'", "\r\n"})
	for _, url := range append(plain, copied...) {
		record(fmt.Sprintf("Connect(%q)", url), func() result {
			client, err := redispatterns.Connect(context.Background(), strings.Replace(url, "ADDRESS", *addr, 1))
			if err != nil {
				return result{}
			}
			defer client.Close()
			o := client.(*redis.Client).Options()
			return ifAccepted([]any{o.Username, o.Password, o.DB, o.Protocol, o.PoolSize, o.ReadTimeout, o.ConnMaxIdleTime, o.MaxRetries}, nil)
		})
	}
}

// clientAddresses records the key of each combination of peer and forwarding header.
func clientAddresses() {
	addresses := []string{
		"192.0.2.1", "10.0.0.1", "127.0.0.1", "100.64.0.1", "2001:db8::1", "::1", "::ffff:192.0.2.1", "fe80::1%eth0",
		"64:ff9b::c000:201", "2002:c000:201::1",
	}
	headers := append([]string{"", "unknown", "192.0.2.1:80", "[2001:db8::1]:80", " 192.0.2.7 , 10.0.0.2", "192.0.2.7,"}, addresses...)
	for _, proxies := range [][]netip.Prefix{nil, {netip.MustParsePrefix("10.0.0.0/8")}} {
		for _, peer := range addresses {
			for _, header := range headers {
				record(fmt.Sprintf("ClientIP(%v) of %s with %q", proxies, peer, header), func() result {
					r := httptest.NewRequest(http.MethodGet, "/", nil)
					r.RemoteAddr = netip.AddrPortFrom(netip.MustParseAddr(peer), 1234).String()
					r.Header.Set("X-Forwarded-For", header)
					return ifAccepted(ratelimit.ClientIP(proxies...)(r))
				})
			}
		}
	}
}
