package memredis

import "time"

// Stored returns the keys that the server holds, without the clean-up that precedes a command.
func (c *Client) Stored() []string { return c.link.server.mini.Keys() }

// LastAgedAll returns when the server last went through all keys, or else when it started.
func (c *Client) LastAgedAll() time.Time {
	s := c.link.server
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.expiry.epoch
}
