package bench

import (
	"bytes"
	"cmp"
	"fmt"
	"html"
	"slices"
)

// A panel has groups of bars with one scale, on which the reference is 1.
type panel struct {
	title  string
	groups []group
}

// A group has the bars for one kind of work.
type group struct {
	title string
	bars  []bar
}

// A bar is a speed relative to the reference, and its text begins with that ratio. A bar of 0 is left out.
type bar struct {
	class, text string
	ratio       float64
}

const (
	chartWidth = 760
	chartLeft  = 170 // of the bars
	longestBar = 340
	barHeight  = 15 // with its gap
)

func (p *Report) throughputPanel(workers int) panel {
	of := func(class, name string, r row) bar { return bar{class, fmt.Sprintf("%.2f %s", r.ratio, name), r.ratio} }
	out := panel{title: goroutines(workers) + ": throughput relative to hand-written go-redis (dashed)"}
	for _, c := range p.comparisons(workers) {
		if !c.charted {
			continue
		}
		bars := []bar{of("ours", Ours, c.plain), of("default", "without ContextTimeoutEnabled", c.newClient)}
		if workers > 1 {
			bars = append(bars, of("batch", "with Batch", c.batched), of("peer", "by hand, auto-pipelined", c.pipelined))
		}
		if len(c.peers) > 0 {
			bars = append(bars, of("peer", library(c.peers[0].name), c.peers[0]))
		}
		out.groups = append(out.groups, group{c.title, bars})
	}
	return out
}

// handoffPanel has the fastest variant of each other library.
func (p *Report) handoffPanel() panel {
	g, drawn := group{title: "to the next holder"}, map[string]bool{}
	fastestFirst := func(a, b handoffResult) int { return cmp.Compare(a.p50, b.p50) }
	for _, h := range slices.SortedFunc(slices.Values(p.handoffs), fastestFirst) {
		name, class := library(h.name), "peer"
		if h.ref || h.vsFloor == 0 || drawn[name] || (name == Ours && h.name != Ours) {
			continue
		}
		if name == Ours {
			class = "ours"
		}
		drawn[name] = true
		g.bars = append(g.bars, bar{class, fmt.Sprintf("%.2f %s", 1/h.vsFloor, h.name), 1 / h.vsFloor})
	}
	return panel{"Lock hand-over: median speed relative to BLPOP (dashed)", []group{g}}
}

// draw draws the panel below top, and returns where it ends.
func (p panel) draw(b *bytes.Buffer, top int) int {
	largest := 1.0
	for _, g := range p.groups {
		for _, bar := range g.bars {
			largest = max(largest, bar.ratio)
		}
	}
	unit := longestBar / largest
	fmt.Fprintf(b, `<text x="16" y="%d" font-weight="600">%s</text>`+"\n", top+24, html.EscapeString(p.title))
	y := top + 40
	for _, g := range p.groups {
		fmt.Fprintf(b, `<text x="%d" y="%d" text-anchor="end">%s</text>`+"\n", chartLeft-12, y+11, html.EscapeString(g.title))
		for _, bar := range g.bars {
			if bar.ratio == 0 {
				continue
			}
			fmt.Fprintf(b, `<rect class="%s" x="%d" y="%d" width="%.1f" height="12" rx="2"/>`+"\n", bar.class, chartLeft, y, bar.ratio*unit)
			fmt.Fprintf(b, `<text class="small" x="%d" y="%d">%s</text>`+"\n", chartLeft+longestBar+16, y+11, html.EscapeString(bar.text))
			y += barHeight
		}
		y += 10
	}
	fmt.Fprintf(b, `<path class="one" d="M%.1f %dV%d"/>`+"\n", chartLeft+unit, top+34, y-6)
	return y
}

// Chart draws the speed of this library and of the fastest other one as an SVG picture.
func (p *Report) Chart() []byte {
	var b bytes.Buffer
	height := 0
	for _, workers := range p.levels() {
		height = p.throughputPanel(workers).draw(&b, height)
	}
	if len(p.handoffs) > 0 {
		height = p.handoffPanel().draw(&b, height)
	}
	return fmt.Appendf(nil, `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 %[1]d %[2]d" font-family="system-ui, sans-serif" font-size="14" role="img">
<title>Speed relative to hand-written go-redis; a longer bar is faster</title>
<style>
text { fill: #24292f } .small { font-size: 12px } .back { fill: #fff } .one { stroke: #57606a; stroke-dasharray: 4 3 }
.ours { fill: #0969da } .default { fill: #80b6f4 } .batch { fill: #1a7f37 } .peer { fill: #c4cbd3 }
@media (prefers-color-scheme: dark) {
  text { fill: #e6edf3 } .back { fill: #0d1117 } .one { stroke: #9198a1 }
  .ours { fill: #4493f8 } .default { fill: #27548f } .batch { fill: #3fb950 } .peer { fill: #59636e }
}
</style>
<rect class="back" width="%[1]d" height="%[2]d"/>
%[3]s</svg>
`, chartWidth, height, b.Bytes())
}
