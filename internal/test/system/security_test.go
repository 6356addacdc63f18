package system_test

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"math/big"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns"
	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/lock"
	"github.com/redispatterns/redispatterns/ranking"
	"github.com/redispatterns/redispatterns/ratelimit"
)

// securityClaims maps phrases of docs/security.md to the tests that support them.
var securityClaims = map[string][]string{
	"only hashes of the secrets":     {"TestSecretInDumpsAndLogs"},
	"contain no secrets":             {"TestSecretInErrors", "TestTokenIsNotPrinted", "TestLockTokenIsNotPrinted"},
	"a forged cookie":                {"FuzzToken", "TestTokenWithAWrongSecret", "FuzzCookie"},
	"many addresses":                 {"TestBytesPerID", "TestDenyCacheIsBounded"},
	"a lock's token":                 {"TestAdopt"},
	"HttpOnly and SameSite=Lax":      {"TestCookie"},
	"random, meaningless":            {"TestTokenIsRandom"},
	"untrusted input":                {"FuzzToken", "FuzzCookie"},
	"that the server issued":         {"TestStartAfterAnotherSession"},
	"only from the cookie":           {"TestTokenOutsideTheCookie"},
	"replaces the token":             {"TestStartAfterAnotherSession", "TestRotate"},
	"Concurrent requests survive":    {"TestGrace"},
	"keep the token":                 {"TestGuideOnlyRotateReplacesTheToken"},
	"that they began with":           {"TestGuideExistingSessionsKeepTheirTimeouts"},
	"ends idle and old sessions":     {"TestIdleTimeoutAndLifetime"},
	"ends the session on the server": {"TestLogout", "TestCookie"},
	"Cache-Control: no-store":        {"TestCacheHeaders"},
	"a session without its secret":   {"TestSecretInDumpsAndLogs", "TestSecretInErrors"},
	"list and end their other login": {"TestDevices"},
	"whose number is limited":        {"TestMaxPerUser"},
}

// TestThreatsPage checks that docs/security.md makes each claim, and that its tests exist.
func TestThreatsPage(t *testing.T) {
	t.Parallel()
	var tests strings.Builder
	require.NoError(t, filepath.WalkDir("../../..", func(path string, d fs.DirEntry, err error) error {
		if err == nil && strings.HasSuffix(path, "_test.go") {
			source, err := os.ReadFile(path)
			tests.Write(source)
			return err
		}
		return err
	}))
	page := readPage(t, "security.md")
	for claim, names := range securityClaims {
		require.True(t, strings.Contains(page, claim), "docs/security.md does not say %q", claim)
		for _, name := range names {
			require.True(t, strings.Contains(tests.String(), "\nfunc "+name+"("), "%q relies on %s, which does not exist", claim, name)
		}
	}
}

// TestPermissionsOnASentinel checks that the Sentinel rules in docs/security.md are enough, and that none
// can be removed. It is slow because go-redis sends its first PING after some seconds.
func TestPermissionsOnASentinel(t *testing.T) {
	t.Parallel()
	redistest.Slow(t)
	_, primary := redistest.Own(t)
	sentinel, rules := redistest.OneSentinel(t, primary), granted(t)["discovery"]
	require.NotEmpty(t, rules)
	admin := redis.NewClient(&redis.Options{Addr: sentinel.Addr})
	defer admin.Close()
	url := func(as login) string {
		return "redis://" + as.name + ":" + as.name + "@" + sentinel.Addr + "?master_name=mymaster&dial_timeout=10s"
	}

	u := newUser(t, admin, rules)
	require.NoError(t, connectTo(t, url(u)).Set(ctx, "k", "v", 0).Err())
	reduced := map[string]login{}
	for _, rule := range rules {
		reduced[rule] = newUser(t, admin, without(rules, rule))
		if rdb, err := redispatterns.Connect(ctx, url(reduced[rule])); err == nil {
			defer rdb.Close()
		}
	}
	pinged := regexp.MustCompile(` sub=2 .* cmd=ping user=` + u.name)
	redistest.Eventually(t, func() bool { return pinged.MatchString(admin.ClientList(ctx).Val()) }, "the client listens for failovers")
	require.Empty(t, u.refused())
	for rule, as := range reduced {
		redistest.Eventually(t, func() bool { return len(as.refused()) > 0 }, "nothing is refused without %s", rule)
	}
}

// TestPermissionNotes follows the notes of docs/security.md on one user for several packages, NoPrefix,
// Namespace, Connect and Batch.
func TestPermissionNotes(t *testing.T) {
	t.Parallel()
	s, _ := redistest.Own(t)
	admin := s.Client(t)
	rules := granted(t)
	connect := func(rules ...[]string) redis.UniversalClient {
		u := newUser(t, admin, slices.Concat(rules...))
		t.Cleanup(func() { assert.Empty(t, u.refused()) })
		rdb := connectTo(t, "unix://"+u.name+":"+u.name+"@"+admin.Options().Addr)
		require.NoError(t, redispatterns.Batch(rdb))
		return rdb
	}

	rdb := connect(rules["limits"], rules["boards"], []string{"~shop:ratelimit:*", "~game:scores"})
	limiter, err := ratelimit.NewTokenBucket(rdb, "api", ratelimit.PerHour(1), &ratelimit.Options{Namespace: "shop:", Timeout: time.Minute})
	require.NoError(t, err)
	require.True(t, redistest.Must[ratelimit.Result](t)(limiter.Allow(ctx, "user42")).Allowed)
	board, err := ranking.New(rdb, "game:scores", &ranking.Options{NoPrefix: true, Ties: ranking.Dense})
	require.NoError(t, err)
	require.NoError(t, board.SetMany(ctx, map[string]float64{"alice": 1}))
	require.NoError(t, board.Replace(ctx, board.All(ctx)))
	require.EqualValues(t, 1, admin.ZCard(ctx, "game:scores").Val())

	locker, err := lock.New(connect(rules["locks"], []string{"~order:1", "~~*", "&~wakeups:*"}), &lock.Options{NoPrefix: true})
	require.NoError(t, err)
	defer locker.Close()
	mutex := locker.Mutex("order:1")
	var workers sync.WaitGroup
	for range 3 {
		workers.Go(func() {
			assert.NoError(t, lock.Do(ctx, mutex.Lock, func(ctx context.Context, lease *lock.Lease) error {
				_, err := lease.Fence(ctx)
				return err
			}))
		})
	}
	workers.Wait()
}

func TestLockTokenIsNotPrinted(t *testing.T) {
	t.Parallel()
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		var events []lock.Event
		l, err := lock.New(s.Client(t), &lock.Options{Observe: func(_ context.Context, e lock.Event) { events = append(events, e) }})
		require.NoError(t, err)
		defer l.Close()
		m := l.Mutex(redistest.ID())
		lease, err := m.Lock(ctx)
		require.NoError(t, err)
		_, held := m.TryLock(ctx)
		var log strings.Builder
		slog.New(slog.NewTextHandler(&log, nil)).Info("held", "lease", lease)
		slog.New(slog.NewJSONHandler(&log, nil)).Info("held", "lease", lease)
		require.NotContains(t, fmt.Sprintf("%v %+v %#v %s", lease, lease, lease, &log), lease.Token())
		require.NoError(t, m.ForceUnlock(ctx))
		lost := lease.Extend(ctx, time.Minute)
		require.Error(t, lost)
		released := lease.Release(ctx)
		require.Error(t, released)
		for _, err := range []error{held, lost, released, errors.Join(held, lost)} {
			require.NotContains(t, fmt.Sprintf("%v %+v %#v", err, err, err.Error()), lease.Token())
		}
		require.NotEmpty(t, events)
		require.NotContains(t, fmt.Sprintf("%+v", events), lease.Token())
	})
}

// TestTLS connects to a server that accepts only TLS.
func TestTLS(t *testing.T) {
	t.Parallel()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{
		SerialNumber: big.NewInt(1), NotBefore: time.Now().Add(-time.Hour), NotAfter: time.Now().Add(time.Hour),
		DNSNames: []string{"redis.example.com"}, IsCA: true, BasicConstraintsValid: true,
	}
	der, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	require.NoError(t, err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(t, err)
	dir := t.TempDir()
	cert, secret := filepath.Join(dir, "cert"), filepath.Join(dir, "key")
	require.NoError(t, os.WriteFile(cert, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o600))
	require.NoError(t, os.WriteFile(secret, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), 0o600))
	free, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	_, port, err := net.SplitHostPort(free.Addr().String())
	require.NoError(t, err)
	require.NoError(t, free.Close())

	s, _ := redistest.Own(t, "--tls-port", port, "--tls-cert-file", cert, "--tls-key-file", secret, "--tls-ca-cert-file", cert, "--tls-auth-clients", "no")
	u := newUser(t, s.Client(t), granted(t)["sessions"])
	roots := x509.NewCertPool()
	require.True(t, roots.AppendCertsFromPEM(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})))
	client := func(config *tls.Config) *redis.Client {
		c := redis.NewClient(&redis.Options{Addr: "127.0.0.1:" + port, Username: u.name, Password: u.name, TLSConfig: config, MaxRetries: -1, DialerRetries: 1})
		t.Cleanup(func() { _ = c.Close() })
		return c
	}
	_, err = try(sessions, u, client(&tls.Config{ServerName: "redis.example.com", RootCAs: roots}), false)
	require.NoError(t, err)
	_, err = try(sessions, u, client(&tls.Config{ServerName: "redis.example.org", RootCAs: roots}), false)
	var wrongName x509.HostnameError
	require.ErrorAs(t, err, &wrongName)
}
