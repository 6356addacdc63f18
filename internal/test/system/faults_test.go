package system_test

import "testing"

// faults are the rows of docs/guarantees.md, in its order.
var faults = []fault{
	restart, readOnly, loading, outOfMemory, eviction, fullPool, storm,
	sentinelKill, sentinelStale, sentinelFailover,
	clusterKill, clusterFailover, clusterMigration,
	ringPause,
}

// quickFaults names the faults that take little time. The others need REDISPATTERNS_SLOW=1.
var quickFaults = []string{restart.name, outOfMemory.name, eviction.name, ringPause.name}

// A fault is a failure of Redis, and its effect on each package.
type fault struct {
	name  string // the heading; with _ for spaces, also the name of the test
	story string // what happens to Redis
	// start starts the servers.
	start func(t *testing.T) *world
	cells map[string]cell // by package
}

// A cell describes the effect of a fault on a package, and checks it.
type cell struct {
	loss  string // what is lost, in about three words, or "" if nothing is
	text  string // what callers see
	check func(c *check)
}

var patterns = []string{"session", "ratelimit", "ranking", "lock"}
