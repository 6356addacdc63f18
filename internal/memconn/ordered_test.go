package memconn_test

import (
	"fmt"
	"io"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/alicebob/miniredis/v2"
	"github.com/alicebob/miniredis/v2/server"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/memconn"
)

const subscribe = "*2\r\n$9\r\nSUBSCRIBE\r\n$4\r\nnews\r\n"

func TestOrderedWriteWaitsOnlyForAWholeSubscription(t *testing.T) {
	set := fmt.Sprintf("*3\r\n$3\r\nSET\r\n$1\r\nk\r\n$%d\r\n%s\r\n", len(subscribe), subscribe)
	for size := 1; size <= len(set); size++ {
		synctest.Test(t, func(t *testing.T) {
			m := miniredis.NewMiniRedis()
			defer m.Close()
			commands := memconn.Start(m)
			commands.SetPreHook(func(_ *server.Peer, name string, _ ...string) bool {
				if name == "SUBSCRIBE" {
					time.Sleep(time.Second)
				}
				return false
			})
			conn, began := memconn.DialOrdered(commands, nil), time.Now()
			for part := range slices.Chunk([]byte(set+subscribe), size) {
				require.Zero(t, time.Since(began))
				_, err := conn.Write(part)
				require.NoError(t, err)
			}
			require.Equal(t, map[string]int{"news": 1}, m.PubSubNumSub("news"))
			m.CheckGet(t, "k", subscribe)
		})
	}
}

func TestOrderedWriteEndsWithItsConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := miniredis.NewMiniRedis()
		defer m.Close()
		conn := memconn.DialOrdered(memconn.Start(m), nil)
		time.AfterFunc(time.Second, func() { _ = conn.Close() })
		began := time.Now()
		_, err := io.WriteString(conn, "*3\r\n$5\r\nBLPOP\r\n$1\r\nk\r\n$1\r\n0\r\n"+subscribe)
		require.NoError(t, err)
		require.Equal(t, time.Second, time.Since(began))
	})
}
