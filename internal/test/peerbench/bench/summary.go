package bench

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// A result is a table that has been measured.
type result struct {
	what    string
	workers int
	rows    []row
}

// A handoffResult is a row of the main hand-over table.
type handoffResult struct {
	about
	handoffRow
	vsFloor float64 // of the median
}

// A headline selects a row of the summary from the first table whose title begins with table.
type headline struct {
	title, table, contender string
	charted                 bool
	sized                   bool // The number of keys, with which the table's title ends, is added to title.
	scripted                bool // The call runs a script, so Batch is compared with PipelinedScript and not with INCR.
}

var headlines = []headline{
	{title: "HTTP request", table: "http/saturated", contender: Ours, charted: true},
	{title: "lock and release", table: "lock/uncontended", contender: Ours, charted: true},
	{title: "fixed window", table: "ratelimit/window: allow", contender: Ours + " FixedWindow", charted: true},
	{title: "fixed window of a second", table: "ratelimit/window of a second: allow", contender: Ours + " FixedWindow"},
	{title: "fixed window", table: "ratelimit/window with many keys", contender: Ours + " FixedWindow", sized: true},
	{title: "anchored window", table: "ratelimit/window: allow", contender: Ours + " AnchoredWindow", scripted: true},
	{title: "sliding window", table: "ratelimit/window: allow", contender: Ours + " SlidingWindow", charted: true, scripted: true},
	{title: "sliding counter", table: "ratelimit/window: allow", contender: Ours + " SlidingCounter", scripted: true},
	{title: "token bucket", table: "ratelimit/bucket: allow", contender: Ours + " TokenBucket", charted: true},
	{title: "two rules", table: "ratelimit/bucket: allow", contender: Ours + " Rules"},
	{title: "session load", table: "session/read-only", contender: Ours, charted: true},
	{title: "session load and save", table: "session/request", contender: Ours},
	{title: "board increment", table: "ranking/add", contender: Ours, charted: true},
	{title: "board set", table: "ranking/set", contender: Ours},
	{title: "board rank", table: "ranking/rank", contender: Ours},
	{title: "board top 10", table: "ranking/top", contender: Ours},
}

// A comparison has the rows for a headline. Those that were not measured are zero.
type comparison struct {
	headline
	hand, pipelined           row   // written by hand, without and with go-redis's auto-pipelining
	plain, newClient, batched row   // this library
	peers                     []row // the best variant of each library, fastest first
}

// levels returns the numbers of goroutines that were measured.
func (p *Report) levels() (levels []int) {
	for _, r := range p.results {
		levels = append(levels, r.workers)
	}
	slices.Sort(levels)
	return slices.Compact(levels)
}

func (p *Report) comparisons(workers int) (all []comparison) {
	for _, h := range headlines {
		i := slices.IndexFunc(p.results, func(r result) bool { return r.workers == workers && strings.HasPrefix(r.what, h.table) })
		if i < 0 {
			continue
		}
		r := p.results[i]
		if h.sized {
			h.title += r.what[strings.LastIndex(r.what, ","):]
		}
		all = append(all, compare(h, r.rows))
	}
	return all
}

func compare(h headline, rows []row) comparison {
	c := comparison{headline: h, hand: rows[0]}
	fastestFirst := func(a, b row) int { return cmp.Compare(b.ratio, a.ratio) }
	for _, r := range slices.SortedFunc(slices.Values(rows), fastestFirst) {
		switch {
		case r.name == h.contender:
			c.plain = r
		case r.name == h.contender+WithBatch:
			c.batched = r
		case r.name == h.contender+WithNewClient:
			c.newClient = r
		case r.ref && r.merges && (r.name == PipelinedScript) == h.scripted:
			c.pipelined = r
		case r.ref || ours(r.name):
		case !slices.ContainsFunc(c.peers, func(peer row) bool { return library(peer.name) == library(r.name) }):
			c.peers = append(c.peers, r)
		}
	}
	return c
}

// library returns the name of a contender without its variant.
func library(name string) string {
	name, _, _ = strings.Cut(name, ",")
	return name
}

func goroutines(n int) string {
	if n == 1 {
		return "1 goroutine"
	}
	return fmt.Sprintf("%d goroutines", n)
}

// Summary writes the tables of throughput and hand-over as docs/performance.md has them, and one of costs.
func (p *Report) Summary() {
	p.Section("summary")
	for _, workers := range p.levels() {
		if all := p.comparisons(workers); len(all) > 0 {
			p.Title(goroutines(workers))
			p.throughput(all, workers)
			p.Text("")
			p.costs(all)
		}
	}
	if len(p.handoffs) == 0 {
		return
	}
	p.Title("Lock hand-over")
	var lines [][]string
	for _, h := range slices.SortedFunc(slices.Values(p.handoffs), func(a, b handoffResult) int { return cmp.Compare(a.p50, b.p50) }) {
		if strings.HasSuffix(h.fairness, "/0") {
			h.fairness = "one starved"
		}
		lines = append(lines, []string{label(h.name, h.ref), fmt.Sprintf("%.2f", h.p50), fmt.Sprintf("%.2f", h.p99), h.fairness})
	}
	p.Table([]string{"Lock", "p50 ms", "p99 ms", "most / fewest turns"}, lines)
}

func (p *Report) throughput(all []comparison, workers int) {
	head := []string{"Throughput", Ours, "without `ContextTimeoutEnabled`"}
	if workers > 1 { // one goroutine has no calls that could share a round trip
		head = append(head, "with `Batch`", "by hand, auto-pipelined")
	}
	var lines [][]string
	for _, c := range all {
		line := []string{c.title, orDash("%.2f", c.plain.ratio), orDash("%.2f", c.newClient.ratio)}
		if workers > 1 {
			line = append(line, orDash("%.1f", c.batched.ratio), orDash("%.1f", c.pipelined.ratio))
		}
		lines = append(lines, append(line, c.fastestPeers()))
	}
	p.Table(append(head, "fastest other library"), lines)
}

// fastestPeers names the fastest other library. If that one pipelines, as Batch does, the next follows,
// up to the first that does not.
func (c comparison) fastestPeers() string {
	var peers []string
	for _, peer := range c.peers {
		peers = append(peers, fmt.Sprintf("%s %.2f", library(peer.name), peer.ratio))
		if !peer.merges {
			break
		}
	}
	return cmp.Or(strings.Join(peers, ", "), "-")
}

func (p *Report) costs(all []comparison) {
	cpu := func(r row) string { return orDash("%.1f", r.med.clientCPU+r.med.serverCPU) }
	var lines [][]string
	for _, c := range all {
		lines = append(lines, []string{
			c.title, cpu(c.hand), cpu(c.plain), cpu(c.batched), orDash("%.2f", c.batched.cpuRatio),
			orDash("%.2f", c.plain.med.reads), orDash("%.2f", c.batched.med.reads), fmt.Sprintf("%.0f", c.hand.med.rate),
		})
	}
	p.Table([]string{"CPU µs per call", "by hand", Ours, "with Batch", "Batch / by hand", "round trips", "with Batch", "calls/s by hand"}, lines)
}
