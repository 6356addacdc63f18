package check

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redispatterns/redispatterns/internal/rediscall"
	"github.com/redispatterns/redispatterns/internal/topology"
)

// An inspection collects the findings about one server.
type inspection struct {
	client   topology.Client   // client that was passed to Run
	server   topology.Client   // client of the inspected server
	calls    *rediscall.Client // server, with timeouts and retries
	findings []Finding
	err      error // first failure that says nothing about the configuration
}

func (in *inspection) run(ctx context.Context) ([]Finding, error) {
	identity, err := rediscall.Retry(ctx, in.calls, "", func(ctx context.Context) (topology.Identity, error) {
		return topology.Identify(ctx, in.server)
	})
	if err != nil {
		return nil, err
	}
	if identity.Mode == topology.ModeSentinel {
		in.report("the server is a Sentinel, which stores no data", "add master_name to the URL, or use redis.NewFailoverClient")
		return in.findings, nil
	}
	in.checkIdentity(identity)
	info, _ := in.query(ctx, "info") // hosted services often allow INFO, but not CONFIG
	in.checkConfig(ctx, info)
	in.checkMemory(info)
	in.checkIdleTimeout(ctx)
	in.checkScripts(ctx, identity)
	return in.findings, in.err
}

func (in *inspection) report(problem, fix string) {
	in.findings = append(in.findings, Finding{Problem: problem, Fix: fix})
}

// reportUnknown reports a setting that the server hides. The problem contains the word "unknown".
func (in *inspection) reportUnknown(problem, fix string) {
	in.findings = append(in.findings, Finding{Problem: problem, Fix: fix, Unknown: true})
}

// query runs a command, and returns the fields of its reply or the server's error reply. Any other failure
// ends the inspection.
func (in *inspection) query(ctx context.Context, args ...any) (fields map[string]string, refusal error) {
	if in.err != nil {
		return nil, nil
	}
	type answer struct {
		fields  map[string]string
		refusal error // error reply; hidden from Retry, which would retry NOREPLICAS or MOVED
	}
	var a answer
	a, in.err = rediscall.Retry(ctx, in.calls, "", func(ctx context.Context) (answer, error) {
		fields, err := topology.Fields(ctx, in.server, args...)
		unavailable := redis.IsLoadingError(err) || redis.HasErrorPrefix(err, "BUSY")
		if rediscall.IsServerError(err) && !unavailable {
			return answer{refusal: err}, nil
		}
		return answer{fields: fields}, err
	})
	return a.fields, a.refusal
}

// config returns the value of a setting, or "" if the server hides it.
func (in *inspection) config(ctx context.Context, name string) string {
	fields, _ := in.query(ctx, "config", "get", name)
	return fields[name]
}

func (in *inspection) checkIdentity(server topology.Identity) {
	const upgrade = "run version 7.0 or newer of Redis, or 7.2 or newer of Valkey"
	switch {
	case server.Version == "":
		in.reportUnknown("the version and the role of the server are unknown", upgrade)
	case server.TooOld():
		in.report("version "+server.Version+" lacks commands that rate limits need", upgrade)
	}
	if server.Replica {
		in.report("the server is a replica: writes fail, and reads can be stale",
			"use the address of the primary, and turn off ReplicaOnly")
	}
	if server.Mode == topology.ModeCluster && (topology.IsSingle(in.client) || topology.IsRing(in.client)) {
		in.report("a plain client is connected to a cluster node, so keys of other nodes fail with MOVED",
			"use redispatterns.Connect or redis.NewClusterClient")
	}
}

func (in *inspection) checkConfig(ctx context.Context, info map[string]string) {
	for _, setting := range []struct{ name, fromInfo, want, risk, fix, caution string }{
		{
			name: "maxmemory-policy", fromInfo: info["maxmemory_policy"], want: "noeviction",
			risk: "eviction logs users out, resets limits and gives a lock two holders",
			fix:  "move any cache that relies on eviction to another server; " + howToSet("maxmemory-policy", "noeviction"),
		},
		{
			name: "appendonly", fromInfo: map[string]string{"0": "no", "1": "yes"}[info["aof_enabled"]], want: "yes",
			risk:    "without AOF persistence, a crash loses all sessions and scores that no snapshot holds",
			fix:     turnOnAOF,
			caution: "; turn it on only while the server is running, because a restart that turns it on loses all data",
		},
		{
			name: "lazyfree-lazy-expire", want: "yes",
			risk: "without lazy freeing, the server stalls when a large leaderboard expires",
			fix:  howToSet("lazyfree-lazy-expire", "yes"),
		},
	} {
		switch value := cmp.Or(in.config(ctx, setting.name), setting.fromInfo); value {
		case setting.want:
		case "":
			in.reportUnknown(setting.name+" is unknown: the server does not reveal it",
				fmt.Sprintf("confirm in the server's settings that %s is %s, or allow CONFIG GET with +config|get in the ACL%s", setting.name, setting.want, setting.caution))
		default:
			in.report(fmt.Sprintf("%s is %s: %s", setting.name, value, setting.risk), setting.fix)
		}
	}
}

const (
	// keepSetting makes a change survive a restart. Start-up options override the configuration file.
	keepSetting = "then make it permanent with CONFIG REWRITE, or in the start-up options if they name it or there is no config file"

	// A server that starts with appendonly yes ignores its snapshot, and reads only the AOF. So that
	// file must be complete before the setting becomes permanent.
	turnOnAOF = "run CONFIG SET appendonly yes on the running server, " +
		"wait until INFO shows aof_rewrite_in_progress:0, aof_rewrite_scheduled:0 and aof_last_bgrewrite_status:ok, " +
		keepSetting + "; a server that is restarted with this setting any earlier comes up empty"
)

// howToSet describes a change that needs no restart, and survives one.
func howToSet(name, value string) string {
	return fmt.Sprintf("run CONFIG SET %s %s on the running server, %s", name, value, keepSetting)
}

// moreMemory names no number, because only the operator knows how much the machine can spare.
var moreMemory = "if the machine has memory to spare, " + howToSet("maxmemory", "BYTES") + "; otherwise move to a larger machine"

// checkMemory counts as Redis does: the buffers of replicas and of the AOF are outside the limit.
func (in *inspection) checkMemory(info map[string]string) {
	bytes := func(name string) float64 {
		n, _ := strconv.ParseFloat(info[name], 64)
		return n
	}
	if limit := bytes("maxmemory"); limit > 0 && bytes("used_memory")-bytes("mem_not_counted_for_evict") > 0.9*limit {
		in.report("over 90% of maxmemory is in use: at the limit, the server refuses writes or evicts keys", moreMemory)
	}
}

// checkIdleTimeout applies only to TLS. Without it, go-redis detects a closed connection before using it.
func (in *inspection) checkIdleTimeout(ctx context.Context) {
	settings, _ := topology.SettingsOf(in.server)
	if !settings.TLS {
		return
	}
	fix := "keep ConnMaxIdleTime below the server's timeout, or " + howToSet("timeout", "0")
	switch timeout, err := time.ParseDuration(in.config(ctx, "timeout") + "s"); {
	case err != nil:
		in.reportUnknown("the idle timeout is unknown: the server does not reveal it", fix)
	case timeout > 0 && timeout <= settings.ConnMaxIdleTime:
		in.report(fmt.Sprintf("the server closes idle TLS connections after %v, before the client does, so calls fail", timeout), fix)
	}
}
