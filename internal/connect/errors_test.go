package connect_test

import (
	"io"
	"net"
	"os"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/connect"
	"github.com/redispatterns/redispatterns/internal/redistest"
)

// Redis sends an error and closes the connection. Which of the two the client meets first is a race.
func TestMaxClientsIsNamed(t *testing.T) {
	t.Parallel()
	for _, err := range []error{
		io.EOF, io.ErrUnexpectedEOF, syscall.EPIPE, syscall.ECONNRESET,
		&net.OpError{Op: "write", Err: os.NewSyscallError("write", syscall.EPIPE)},
		&net.OpError{Op: "read", Err: os.NewSyscallError("read", syscall.ECONNRESET)},
	} {
		require.ErrorContains(t, connect.Explain(t.Context(), "db:6379", err), "maxclients")
	}

	s, p := redistest.Own(t)
	require.NoError(t, s.Client(t).ConfigSet(t.Context(), "maxclients", "1").Err())
	connectFails(t, p.Addr, "maxclients")
	connectFails(t, "rediss://"+s.TLSProxy(t).Addr()+"?skip_verify=true", "maxclients")
}

func TestPasswordInPlaceOfTheUser(t *testing.T) {
	t.Parallel()
	m := redistest.Mini(t).Mini
	m.RequireAuth("hunter2")
	connectFails(t, "redis://hunter2@"+m.Addr(), "redis://:password@host:port")
}
