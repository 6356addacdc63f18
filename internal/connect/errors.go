package connect

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"strings"
	"syscall"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/rediscall"
)

const checkTLS = "whether the server expects TLS (rediss://) or not (redis://)"

// explain returns the error of Open for a failed connection. The context is the caller's.
func (t target) explain(ctx context.Context, err error) error {
	if !t.maybeReversed || rediscall.IsServerError(err) { // If a server replied, the host is not a misplaced password.
		return fmt.Errorf("connect to %s: %w", t.address(), t.diagnose(ctx, err))
	}
	if ended := rediscall.ContextErr(ctx); ended != nil {
		return fmt.Errorf("connect: %w", ended)
	}
	return errMaybeReversed
}

// diagnose adds the fix to the error of a failed connection. The context is the caller's.
func (t target) diagnose(ctx context.Context, err error) error {
	if ended := rediscall.ContextErr(ctx); ended != nil {
		return ended
	}
	if netErr, ok := errors.AsType[net.Error](err); ok && netErr.Timeout() {
		// Not wrapped: the error would match context.DeadlineExceeded, although ctx is alive.
		return errors.New("timed out; check the host, the port, the firewall, and " + checkTLS)
	}
	err = withoutArguments(err)
	if strings.Contains(err.Error(), "\n") { // one line for each Sentinel
		err = errors.New(strings.ReplaceAll(err.Error(), "\n", "; "))
	}
	if fix := t.fix(err); fix != "" {
		return fmt.Errorf("%w; %s", err, fix)
	}
	return err
}

// withoutArguments cuts the password from the reply of a server that does not know AUTH or HELLO, and
// quotes the command.
func withoutArguments(err error) error {
	if before, _, quotes := strings.Cut(err.Error(), ", with args beginning"); quotes {
		return errors.New(before)
	}
	return err
}

// fix returns what to check or change after err, or "" if err needs no explanation.
func (t target) fix(err error) string {
	const sentinelCredentials = "user:password@ in the URL is for Sentinel, and ?username=&password= for Redis"
	mentions := func(text string) bool { return strings.Contains(err.Error(), text) }
	rejected := redis.IsAuthError(err) || mentions("WRONGPASS") || mentions("AUTH")
	switch {
	case rejected && t.sentinel != nil:
		return "check the credentials: " + sentinelCredentials
	case rejected && t.single != nil && t.single.Username != "" && t.single.Password == "":
		return "the URL has a user name but no password; a password alone follows a colon: redis://:password@host:port"
	case rejected:
		return "check the user name and the password in the URL: redis://user:password@host:port"
	case mentions("max number of clients"):
		return "close other connections, or raise maxclients"
	case mentions("NOPERM"):
		return "allow the command in the user's ACL"
	case mentions("SELECT is not allowed"), mentions("DB index"):
		return "correct or remove the database number in the URL"
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return "use the host name in the server's certificate, and add a private CA to the system's trust store " +
			"(on Linux, SSL_CERT_FILE); for a self-signed certificate in development, add ?skip_verify=true to the URL"
	case t.sentinel != nil && mentions("sentinels"):
		return "check master_name, the addresses of the Sentinels, their maxclients, and the credentials: " + sentinelCredentials
	case isUnreachable(err):
		return "check the host and the port, and that Redis is running"
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF), errors.As(err, new(*net.OpError)),
		errors.As(err, new(syscall.Errno)), errors.As(err, new(tls.RecordHeaderError)), mentions("can't parse"):
		return "check the port, whether the server has reached maxclients, and " + checkTLS
	}
	return ""
}

func isUnreachable(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "dial"
}
