package topology

import (
	"context"
	"time"

	"github.com/redis/go-redis/v9"
)

// Settings are the options that all kinds of go-redis client share and that this module depends on.
// As in go-redis, zero stands for the default.
type Settings struct {
	ContextTimeoutEnabled bool
	NoDeadlines           bool // ReadTimeout or WriteTimeout is -2, which overrides ContextTimeoutEnabled
	TLS                   bool
	DialerRetries         int
	PipelinePoolSize      int
	ConnMaxIdleTime       time.Duration
	ConnMaxLifetime       time.Duration
}

// SettingsOf returns the settings of c, or false if c hides its options.
func SettingsOf(c Client) (Settings, bool) {
	switch c := c.(type) {
	case single:
		o := c.Options()
		return Settings{
			ContextTimeoutEnabled: o.ContextTimeoutEnabled,
			NoDeadlines:           min(o.ReadTimeout, o.WriteTimeout) < 0, // NewClient turns -2 into -1, and -1 into 0
			TLS:                   o.TLSConfig != nil,
			DialerRetries:         o.DialerRetries,
			PipelinePoolSize:      o.PipelinePoolSize,
			ConnMaxIdleTime:       o.ConnMaxIdleTime,
			ConnMaxLifetime:       o.ConnMaxLifetime,
		}, true
	case cluster:
		o := c.Options()
		return Settings{
			ContextTimeoutEnabled: o.ContextTimeoutEnabled,
			NoDeadlines:           min(o.ReadTimeout, o.WriteTimeout) < -1,
			TLS:                   o.TLSConfig != nil,
			DialerRetries:         o.DialerRetries,
			PipelinePoolSize:      o.PipelinePoolSize,
			ConnMaxIdleTime:       o.ConnMaxIdleTime,
			ConnMaxLifetime:       o.ConnMaxLifetime,
		}, true
	case ring:
		o := c.Options()
		return Settings{
			ContextTimeoutEnabled: o.ContextTimeoutEnabled,
			NoDeadlines:           min(o.ReadTimeout, o.WriteTimeout) < -1,
			TLS:                   o.TLSConfig != nil,
			DialerRetries:         o.DialerRetries,
			PipelinePoolSize:      o.PipelinePoolSize,
			ConnMaxIdleTime:       o.ConnMaxIdleTime,
			ConnMaxLifetime:       o.ConnMaxLifetime,
		}, true
	}
	return Settings{}, false
}

// ObeysDeadlines reports whether c ends a call at the deadline of its context.
func ObeysDeadlines(c Client) bool {
	settings, _ := SettingsOf(c)
	return settings.ContextTimeoutEnabled && !settings.NoDeadlines
}

// IdleConns returns the number of idle connections to the server that has a key, or 0 if c cannot tell.
func IdleConns(ctx context.Context, c Client, key string) int {
	if find := ServerOf(c); find != nil {
		var err error
		if c, err = find(ctx, key); err != nil {
			return 0
		}
	}
	pooled, ok := c.(interface{ PoolStats() *redis.PoolStats })
	if !ok {
		return 0
	}
	stats := pooled.PoolStats()
	if stats.PipelineStats != nil {
		return int(stats.IdleConns + stats.PipelineStats.IdleConns)
	}
	return int(stats.IdleConns)
}
