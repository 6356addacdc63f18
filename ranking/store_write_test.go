package ranking_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"strconv"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
	"github.com/stretchr/testify/require"

	"github.com/redispatterns/redispatterns/internal/redistest"
	"github.com/redispatterns/redispatterns/internal/script"
)

// plain.lua is only a shortcut: write.lua without it gives the same replies and stores the same.
func TestPlainScriptMatchesGeneralScript(t *testing.T) {
	t.Parallel()
	withShortcut, shortcut := script.Source(os.DirFS("."), "write"), string(must(os.ReadFile("lua/fast/plain.lua")))
	_, shortcut, _ = strings.Cut(shortcut, "\nif #ARGV")
	condition, _, _ := strings.Cut("if #ARGV"+shortcut, "\n")
	require.Equal(t, 1, strings.Count(withShortcut, condition))
	// The first script fails unless the shortcut ends it, and the second never takes the shortcut.
	fast := redis.NewScript(strings.Replace(withShortcut, condition, "if not ("+strings.TrimSuffix(condition[len("if "):], " then")+
		") then return redis.error_reply('no shortcut') end\n"+condition, 1))
	general := redis.NewScript(strings.Replace(withShortcut, condition, "if false then", 1))

	scores := []float64{0, 1, 1, 2, -1, 0.1, 0.2, -2.5, 1 << 31, 1<<53 - 1, 1e-9, math.MaxFloat64, -math.MaxFloat64}
	redistest.Run(t, func(t *testing.T, s *redistest.Server) {
		c, seed, writes := s.Client(t), redistest.FirstSeed(), 15
		if s.IsReal() {
			writes = 120
		}
		random := rand.New(rand.NewPCG(seed, 0))
		type outcome struct {
			reply   any
			err     string
			rows    []redis.Z
			expires bool
			keys    int64
		}
		run := func(sc *redis.Script, key string, args []any) outcome {
			keys := []string{key, key + ":scores", key + ":numbers", key + ":draft"}
			reply, err := sc.Run(background, c, keys, args...).Result()
			o := outcome{reply: reply, err: fmt.Sprint(err)}
			o.rows, o.expires = must(c.ZRangeWithScores(background, key, 0, -1).Result()), c.Persist(background, key).Val()
			o.keys = c.Exists(background, keys...).Val()
			return o
		}
		for _, order := range []string{"desc", "asc"} {
			for _, ties := range []string{"name", "equal"} {
				key := redistest.ID()
				for i := range writes {
					score := strconv.FormatFloat(scores[random.IntN(len(scores))], 'f', -1, 64)
					args := []any{order, ties, []string{"set", "best", "add"}[random.IntN(3)], score, fmt.Sprint("m", random.IntN(6))}
					if random.IntN(3) == 0 {
						args = append(args, 3_600_000)
					}
					require.Equal(t, run(general, key+"general", args), run(fast, key+"fast", args), "seed %d, write %d: %v", seed, i, args)
				}
			}
		}
	})
}
