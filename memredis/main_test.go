package memredis_test

import (
	"testing"
	"testing/synctest"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/memredis"
)

func TestMain(m *testing.M) { redistest.Main(m) }

// inBubble runs fn with a new server in virtual time. synctest fails the test if Close leaves a goroutine.
func inBubble(t *testing.T, fn func(t *testing.T, rdb *memredis.Client)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		rdb := memredis.New()
		defer rdb.Close()
		fn(t, rdb)
	})
}
