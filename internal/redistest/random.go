package redistest

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
	"time"
)

// explore is the value of REDISPATTERNS_SEED that asks for other seeds in each run.
const explore = "random"

// FirstSeed returns 1, so that a failure can be blamed on a change of the code. With
// REDISPATTERNS_SEED=random it returns a random seed.
func FirstSeed() uint64 {
	if os.Getenv("REDISPATTERNS_SEED") == explore {
		return 1 + rand.Uint64N(1e9)
	}
	return 1
}

// Seeds runs a test with the seeds from FirstSeed on, in virtual time, until Long has passed or a run
// fails. The name of each subtest has its seed. REDISPATTERNS_SEED repeats a single one.
func Seeds(t *testing.T, run func(t *testing.T, s *Server, seed uint64)) {
	t.Helper()
	try := func(seed uint64) bool {
		return t.Run(fmt.Sprint("REDISPATTERNS_SEED=", seed), func(t *testing.T) {
			Virtual(t, func(t *testing.T, s *Server) { run(t, s, seed) })
		})
	}
	if text := os.Getenv("REDISPATTERNS_SEED"); text != "" && text != explore {
		seed, err := strconv.ParseUint(text, 10, 64)
		if err != nil {
			t.Fatal(err)
		}
		try(seed)
		return
	}
	const stride = 1000 // tests give their processes the seeds that follow
	for began, seed := time.Now(), FirstSeed(); time.Since(began) < Long() && try(seed); {
		seed += stride
	}
}
