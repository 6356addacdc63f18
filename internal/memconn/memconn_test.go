package memconn_test

import (
	"io"
	"net"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/memconn"
)

const ping, pong = "*1\r\n$4\r\nPING\r\n", "+PONG\r\n"

func dial(t *testing.T, gate *memconn.Gate) net.Conn {
	m := miniredis.NewMiniRedis()
	t.Cleanup(m.Close)
	return memconn.Dial(memconn.Start(m), gate)
}

func requirePongs(t *testing.T, conn net.Conn, n int) {
	t.Helper()
	_, err := io.WriteString(conn, strings.Repeat(ping, n))
	require.NoError(t, err)
	replies := make([]byte, n*len(pong))
	_, err = io.ReadFull(conn, replies)
	require.NoError(t, err)
	require.Equal(t, strings.Repeat(pong, n), string(replies))
}

func TestWriteDoesNotWaitForTheReader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { requirePongs(t, dial(t, nil), 3000) })
}

func TestDeadlines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn, began := dial(t, nil), time.Now()
		require.NoError(t, conn.SetDeadline(began.Add(time.Hour)))
		time.AfterFunc(time.Second, func() { _ = conn.SetDeadline(began.Add(time.Minute)) })
		_, err := conn.Read(make([]byte, 1))
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)
		require.Equal(t, time.Minute, time.Since(began), "a new deadline applies to a read that waits")
		_, err = io.WriteString(conn, ping)
		require.ErrorIs(t, err, os.ErrDeadlineExceeded)

		require.NoError(t, conn.SetDeadline(time.Time{}))
		requirePongs(t, conn, 1)
	})
}

func TestReplyOutlivesTheServersClose(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		conn := dial(t, nil)
		_, err := io.WriteString(conn, "*1\r\n$4\r\nQUIT\r\n")
		require.NoError(t, err)
		synctest.Wait()
		reply, err := io.ReadAll(conn)
		require.NoError(t, err)
		require.Equal(t, "+OK\r\n", string(reply))
		_, err = io.WriteString(conn, ping)
		require.ErrorIs(t, err, io.ErrClosedPipe)
	})
}

func TestGateBreaksOnlyConnectionsThatWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var gate memconn.Gate
		idle, waiting, late := dial(t, &gate), dial(t, &gate), dial(t, &gate)
		time.AfterFunc(time.Second, func() { gate.SetShut(true) })
		for _, conn := range []net.Conn{waiting, late} {
			_, err := conn.Read(make([]byte, 1))
			require.ErrorIs(t, err, io.EOF)
		}
		gate.SetShut(false)
		requirePongs(t, idle, 1)
	})
}
