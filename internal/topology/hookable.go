package topology

import (
	"runtime"
	"sync"
	"weak"

	"github.com/redis/go-redis/v9"
)

// A Hookable is a client that accepts hooks, as do the clients of its servers.
type Hookable interface {
	Client
	AddHook(redis.Hook)
}

// AsHookable returns c as a Hookable if it is or embeds a *redis.Client, a *redis.ClusterClient or
// a *redis.Ring.
func AsHookable(c Client) (Hookable, bool) {
	switch c.(type) {
	case single, cluster, ring:
		hookable, ok := c.(Hookable)
		return hookable, ok && ServerOf(c) != nil
	}
	return nil, false
}

// A HookableSet is a set of clients that does not keep them alive. A client and a struct that
// embeds it are the same element, because they share their options. The zero value is empty.
type HookableSet struct{ options sync.Map }

// Add adds c to the set, and reports whether c is new.
func (s *HookableSet) Add(c Hookable) bool {
	switch c := c.(type) {
	case single:
		return addWeak(&s.options, c.Options())
	case cluster:
		return addWeak(&s.options, c.Options())
	case ring:
		return addWeak(&s.options, c.Options())
	}
	return false
}

func addWeak[T any](set *sync.Map, element *T) bool {
	var key any = weak.Make(element)
	_, known := set.LoadOrStore(key, nil)
	if !known {
		runtime.AddCleanup(element, set.Delete, key)
	}
	return !known
}
