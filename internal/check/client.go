package check

import (
	"time"

	"github.com/redispatterns/redispatterns/internal/topology"
)

// checkClient reports an unsafe kind of client, and options that differ from those of Connect.
func checkClient(client topology.Client) (findings []Finding) {
	report := func(problem, fix string) { findings = append(findings, Finding{Problem: problem, Fix: fix}) }
	settings, ok := topology.SettingsOf(client)
	if !ok {
		return []Finding{{
			Problem: "the settings of the client are unknown, and only one of its servers was checked: it has no Options method",
			Fix:     "pass the go-redis client itself, or embed its concrete type in your wrapper",
			Unknown: true,
		}}
	}
	if topology.IsRing(client) {
		report("a Ring moves the keys of a paused shard to another: a lock can have two holders, and an ended session can return",
			"replace the Ring by one server, Sentinel or Cluster")
	}
	if topology.ReadsReplicas(client) {
		report("the client reads from replicas, which can return stale data",
			"turn off ReadOnly, RouteByLatency and RouteRandomly")
	}
	if !settings.ContextTimeoutEnabled {
		report("the client ignores context deadlines, so each call needs an extra goroutine",
			"set ContextTimeoutEnabled: true")
	}
	if settings.NoDeadlines {
		report("the client sets no socket deadlines, so a silent server blocks its connections forever",
			"set ReadTimeout and WriteTimeout to values other than -2")
	}
	if settings.DialerRetries != 1 {
		report("the client retries each failed dial, so calls to a dead server fail slowly",
			"set DialerRetries: 1")
	}
	if settings.PipelinePoolSize >= 0 {
		report("pipelines have their own pool, so after a failover behind one address reads can stay on the old primary",
			"set PipelinePoolSize: -1")
	}
	if settings.ConnMaxIdleTime <= 0 || settings.ConnMaxIdleTime >= 5*time.Minute {
		report("ConnMaxIdleTime is not under five minutes; if the server closes an idle TLS connection first, a call fails",
			"set ConnMaxIdleTime: 30 * time.Second")
	}
	return findings
}
