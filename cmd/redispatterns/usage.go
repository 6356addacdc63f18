package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/redispatterns/redispatterns/cmd/redispatterns/internal/inspect"
)

var usageCommand = command{
	name:    "usage",
	summary: "show what fills Redis, and keys that lack a TTL",
	details: `Counts the keys and estimates the memory of each package. Also lists the largest
prefixes and keys, and keys that should have a TTL but have none. Keys with a
prefix of your own count as "other".

With -prefix it goes one level deeper: -prefix session: shows each Store, and
-prefix lock: shows each Once.`,
	example: "-url redis://localhost:6379",
	flags:   []string{"namespace"},
	prefix:  prefixFlag{usage: "measure only the keys that begin with this `PREFIX`"},
	run: func(ctx context.Context, in *inspect.Inspector, r request) (report, error) {
		usage, err := in.Usage(ctx, r.prefix, r.namespace)
		return report{json: usage, text: func(p *page) { printUsage(p, usage, r.prefix) }}, err
	},
}

func printUsage(p *page, usage inspect.Usage, prefix string) {
	rows := [][]string{{"PACKAGE", "KEYS", "MEMORY", "MISSING TTL"}}
	for _, u := range usage.Packages {
		rows = append(rows, []string{u.Package, number(u.Keys), size(u.Bytes), number(u.WithoutTTL)})
	}
	p.table(rows)
	rows = [][]string{{"PREFIX", "KEYS", "MEMORY"}}
	for _, u := range usage.Prefixes {
		rows = append(rows, []string{u.Prefix, number(u.Keys), size(u.Bytes)})
	}
	p.table(rows)
	if usage.MorePrefixes > 0 {
		p.say("Smaller prefixes are not listed (%d): measure one with -prefix.", usage.MorePrefixes)
	}
	if prefix != "" && !slices.ContainsFunc(usage.Packages, func(u inspect.PackageUsage) bool { return u.Keys > 0 }) {
		p.say("No key begins with %q: omit -prefix to measure all keys.", prefix)
	}
	p.table(keyRows("LARGEST KEYS", usage.Largest))
	p.table(keyRows("MISSING TTL", usage.WithoutTTL))
	for _, db := range usage.OtherDatabases {
		p.say("Database %d has keys too, which are not counted here: end the URL with /%d.", db, db)
	}
	if usage.Unmeasured > 0 {
		p.say("The memory of %s is missing, because Redis refused MEMORY USAGE.", count(usage.Unmeasured, "key"))
	}
}

func keyRows(title string, keys []inspect.KeyUsage) [][]string {
	rows := [][]string{{"MEMORY", title}}
	for _, k := range keys {
		rows = append(rows, []string{size(k.Bytes), k.Key})
	}
	return rows
}

// size writes a number of bytes in the binary units that maxmemory uses.
func size(bytes int64) string {
	if bytes < 1024 {
		return number(bytes) + " B"
	}
	n, units := float64(bytes)/1024, "KMGTPE"
	for ; n >= 1024; n /= 1024 {
		units = units[1:]
	}
	return fmt.Sprintf("%.1f %ciB", n, units[0])
}
