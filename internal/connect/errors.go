package connect

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/rediscall"
)

const checkTLS = "whether the server expects TLS (rediss://) or not (redis://)"

// diagnose adds the cure to the error of a failed connection. The context is the caller's.
func (t target) diagnose(ctx context.Context, err error) error {
	if ended := rediscall.ContextErr(ctx); ended != nil {
		return ended
	}
	if netErr, ok := errors.AsType[net.Error](err); ok && netErr.Timeout() {
		// Not wrapped: the error would match context.DeadlineExceeded, although ctx is alive.
		return errors.New("timed out; check the host, the port, the firewall, and " + checkTLS)
	}
	// A server that does not know AUTH quotes its arguments.
	if before, _, quotes := strings.Cut(err.Error(), ", with args beginning"); quotes {
		err = errors.New(before)
	}
	if strings.Contains(err.Error(), "\n") { // one line for each Sentinel
		err = errors.New(strings.ReplaceAll(err.Error(), "\n", "; "))
	}
	if cure := t.cure(err); cure != "" {
		return fmt.Errorf("%w; %s", err, cure)
	}
	return err
}

func (t target) cure(err error) string {
	const sentinelCredentials = "user:password@ in the URL is for Sentinel, and ?username=&password= for Redis"
	says := func(text string) bool { return strings.Contains(err.Error(), text) }
	rejected := redis.IsAuthError(err) || says("WRONGPASS") || says("AUTH")
	switch {
	case rejected && t.sentinel != nil:
		return "check the credentials: " + sentinelCredentials
	case rejected:
		return "check the user name and the password in the URL: redis://user:password@host:port"
	case says("max number of clients"):
		return "close other connections, or raise maxclients"
	case says("NOPERM"):
		return "allow the command in the user's ACL"
	case says("SELECT is not allowed"), says("DB index"):
		return "correct or remove the database number in the URL"
	case errors.As(err, new(*tls.CertificateVerificationError)):
		return "use the host name in the server's certificate, and add a private CA to the system's trust store"
	case t.sentinel != nil && says("sentinels"):
		return "check master_name, the addresses of the Sentinels, their maxclients, and the credentials: " + sentinelCredentials
	case isUnreachable(err):
		return "check the host and the port, and that Redis is running"
	case errors.Is(err, io.EOF), errors.As(err, new(*net.OpError)), errors.As(err, new(*os.SyscallError)),
		errors.As(err, new(tls.RecordHeaderError)), says("can't parse"):
		return "check the port, whether the server has reached maxclients, and " + checkTLS
	}
	return ""
}

func isUnreachable(err error) bool {
	op, ok := errors.AsType[*net.OpError](err)
	return ok && op.Op == "dial"
}
