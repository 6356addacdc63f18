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
	client   topology.Client // as passed to Check
	server   topology.Client
	findings []Finding
	err      error // the first failure that says nothing about the configuration
}

func (in *inspection) run(ctx context.Context) ([]Finding, error) {
	identity, err := topology.Identify(ctx, in.server)
	if err != nil {
		return nil, err
	}
	if identity.Mode == topology.ModeSentinel {
		in.report("the server is a Sentinel, which stores no data", "add master_name to the URL, or use redis.NewFailoverClient")
		return in.findings, nil
	}
	in.checkIdentity(identity)
	info, _ := in.ask(ctx, "info") // hosted services often allow INFO, but not CONFIG
	in.checkConfig(ctx, info)
	in.checkMemory(info)
	in.checkIdleTimeout(ctx)
	in.checkScripts(ctx, identity)
	return in.findings, in.err
}

func (in *inspection) report(problem, fix string) {
	in.findings = append(in.findings, Finding{Problem: problem, Fix: fix})
}

// ask runs a command, and returns the fields of its reply or the server's refusal. Any other failure
// ends the inspection.
func (in *inspection) ask(ctx context.Context, args ...any) (fields map[string]string, refusal error) {
	if in.err != nil {
		return nil, nil
	}
	fields, err := topology.Fields(ctx, in.server, args...)
	unavailable := redis.IsLoadingError(err) || redis.HasErrorPrefix(err, "BUSY")
	if rediscall.IsReply(err) && !unavailable {
		return nil, err
	}
	in.err = err
	return fields, nil
}

// config returns the value of a setting, or "" if the server hides it.
func (in *inspection) config(ctx context.Context, name string) string {
	fields, _ := in.ask(ctx, "config", "get", name)
	return fields[name]
}

func (in *inspection) checkIdentity(server topology.Identity) {
	const upgrade = "run version 7.0 or newer of Redis, or 7.2 or newer of Valkey"
	switch {
	case server.Version == "":
		in.report("the version and the role of the server are unknown", upgrade)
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
	for _, setting := range []struct{ name, fromInfo, want, risk string }{
		{
			"maxmemory-policy", info["maxmemory_policy"], "noeviction",
			"eviction logs users out, resets limits and gives a lock two holders",
		},
		{
			"appendonly", map[string]string{"0": "no", "1": "yes"}[info["aof_enabled"]], "yes",
			"without AOF persistence, a crash loses all sessions and scores that no snapshot holds",
		},
		{
			"lazyfree-lazy-expire", "", "yes",
			"without lazy freeing, the server stalls when a large leaderboard expires",
		},
	} {
		switch value := cmp.Or(in.config(ctx, setting.name), setting.fromInfo); value {
		case setting.want:
		case "":
			fix := fmt.Sprintf("confirm in the server's settings that %s is %s, or allow CONFIG GET", setting.name, setting.want)
			if setting.name == "appendonly" {
				fix += "; turn it on only while the server is running, because a restart that turns it on loses all data"
			}
			in.report(setting.name+" is unknown: the server does not reveal it", fix)
		default:
			in.report(fmt.Sprintf("%s is %s: %s", setting.name, value, setting.risk), howToSet(setting.name, setting.want))
		}
	}
}

// howToSet describes a change that needs no restart, and survives one.
func howToSet(name, value string) string {
	const keep = "then run CONFIG REWRITE, or add the setting to the server's start-up options"
	set := fmt.Sprintf("run CONFIG SET %s %s on the running server, ", name, value)
	if name != "appendonly" {
		return set + keep
	}
	return set + "wait until INFO shows aof_rewrite_in_progress:0, aof_rewrite_scheduled:0 and aof_last_bgrewrite_status:ok, " +
		keep + "; a server that is restarted with this setting any earlier comes up empty"
}

const moreMemory = "raise maxmemory if the machine has the memory to spare, or move to a larger one"

func (in *inspection) checkMemory(info map[string]string) {
	used, _ := strconv.ParseFloat(info["used_memory"], 64)
	if limit, _ := strconv.ParseFloat(info["maxmemory"], 64); limit > 0 && used > 0.9*limit {
		in.report("over 90% of maxmemory is in use: at the limit, the server refuses writes or evicts keys", moreMemory)
	}
}

// checkIdleTimeout applies only to TLS. Without it, go-redis detects a closed connection before using it.
func (in *inspection) checkIdleTimeout(ctx context.Context) {
	settings, _ := topology.SettingsOf(in.server)
	if !settings.TLS {
		return
	}
	const fix = "keep ConnMaxIdleTime below the server's timeout, or set timeout 0"
	switch timeout, err := time.ParseDuration(in.config(ctx, "timeout") + "s"); {
	case err != nil:
		in.report("the idle timeout is unknown: the server does not reveal it", fix)
	case timeout > 0 && timeout <= settings.ConnMaxIdleTime:
		in.report(fmt.Sprintf("the server closes idle TLS connections after %v, before the client does, so calls fail", timeout), fix)
	}
}
