package inspect_test

import (
	"testing"

	"github.com/redispatterns/redispatterns/cmd/redispatterns/internal/inspect"
	"github.com/redispatterns/redispatterns/internal/redistest"
)

func TestMain(m *testing.M) {
	inspect.HintTime = redistest.Patience // A pause of the machine must not cut a hint short.
	redistest.Main(m)
}
