package script

import (
	"context"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/rediscall"
)

// Words runs the script and splits the string it returns at spaces. That costs both sides less than
// an array of short values.
func (s *Script) Words(ctx context.Context, c *rediscall.Client, keys Keys, args ...any) ([]string, error) {
	cmd, err := run(ctx, c, s, redis.NewStringCmd, keys, args)
	if err != nil {
		return nil, err
	}
	return strings.Fields(cmd.Val()), nil
}
