import { $, el, listen, next, now, post, timeline } from "./page.js";

const events = 10, per = 10_000, past = 22_000, future = 6_000;
const ways = { fixed: "Fixed window", sliding: "Sliding window", bucket: "Token bucket" };
// The most that each algorithm can allow in 10 seconds. A full bucket refills while it is being emptied.
const worst = { fixed: 2 * events, sliding: events, bucket: 2 * events - 1 };
let edge = 0, started = false;

for (const [name, title] of Object.entries(ways)) {
  const way = ways[name] = { title, seen: [], fresh: 0, free: 0 };
  way.left = el("p", { className: "left" });
  way.most = el("p", { className: "most" });
  way.key = el("code", { textContent: " " });
  way.canvas = el("canvas");
  way.canvas.setAttribute("role", "img");
  const bound = el("p", { className: "worst", textContent: `worst case: ${worst[name]}` });
  const row = el("div", { className: "way" }, el("div", {}, el("h3", { textContent: title }), way.left, way.most, bound), way.canvas, way.key);
  row.dataset.way = name;
  $("ways").append(row);
  timeline(way.canvas, past, future, (...args) => draw(name, way, ...args));
}

$("hit").addEventListener("click", () => post("limits/hit", { times: 1 }));
$("burst").addEventListener("click", () => post("limits/hit", { times: 10 }));
$("reset").addEventListener("click", () => post("limits/reset"));
$("edge").addEventListener("click", burstAtEdge);
function burstAtEdge() { post("limits/edge", {}, [409]); } // 409: one is running

listen("hello", () => Object.values(ways).forEach(way => { way.seen = []; way.fresh = 0; }));
listen("reset", ({ at }) => Object.values(ways).forEach(way => { way.fresh = at; }));
listen("decision", ({ at, allowed }) => {
  for (const [name, way] of Object.entries(ways)) {
    way.seen.push({ at, allowed: allowed[name] });
    way.seen = way.seen.filter(s => at - s.at < 60_000).slice(-600);
  }
});
listen("edge", ({ at }) => { edge = at; $("edge").disabled = at > 0; show(); });
listen("limits", ({ at, ways: standings }) => {
  for (const [name, { left, retry, key }] of Object.entries(standings)) {
    Object.assign(ways[name], { remaining: left, free: at + retry });
    if (ways[name].key.textContent !== key) ways[name].key.textContent = ways[name].key.title = key;
  }
  if (!started && !most(ways.fixed)) { // a new page shows a burst
    post("limits/hit", { times: 10 });
    burstAtEdge();
  }
  started = true;
  show();
});

// most returns the maximum number of allowed requests in a window on the timeline, since the last reset.
function most(way) {
  const times = way.seen.filter(s => s.allowed && s.at > now() - past && s.at >= way.fresh).map(s => s.at);
  let best = 0;
  for (let from = 0, to = 0; to < times.length; to++) {
    while (times[to] - times[from] >= per) from++;
    best = Math.max(best, to - from + 1);
  }
  return best;
}

function show() {
  for (const way of Object.values(ways)) {
    const wait = Math.max(0, way.free - now()) / 1000;
    way.left.textContent = way.remaining === undefined ? "" : way.remaining || !wait ? `${way.remaining} of ${events} left` : `retry in ${Math.ceil(wait)} s`;
    way.most.textContent = `peak: ${most(way)} in 10 s`;
    way.most.classList.toggle("over", most(way) > events);
    way.canvas.setAttribute("aria-label",
      `${way.title}: ${way.seen.filter(s => s.allowed).length} allowed and ${way.seen.filter(s => !s.allowed).length} denied recently`);
  }
  const wait = (edge - 500 - now()) / 1000, n = most(ways.fixed);
  next("limits", edge ? `In ${Math.max(0, wait).toFixed(0)} s: a burst before the edge of the window, and one after it.`
    : n > events ? `The fixed window allowed ${n} requests around its edge, the sliding window ${most(ways.sliding)}. Try it again.`
    : "Send a burst around the edge of the window. Which algorithm allows too much?", $("edge"));
}
setInterval(show, 100);

function draw(name, way, c, w, h, color, x, t0) {
  const floor = h - 14;
  c.fillStyle = color.sunk;
  c.beginPath();
  c.roundRect(0, 0, w, floor, 8);
  c.fill();
  if (name === "sliding") { // the stretch that counts now
    c.fillStyle = color.shade;
    c.fillRect(x(t0 - per), 0, x(t0) - x(t0 - per), floor);
  }
  c.font = "10px " + getComputedStyle(document.body).fontFamily;
  c.textAlign = "center";
  for (let t = Math.ceil((t0 - past) / per) * per; t <= t0 + future; t += per) {
    c.strokeStyle = color.rule;
    c.lineWidth = name === "fixed" ? 1.5 : 1;
    c.globalAlpha = name === "fixed" ? 1 : .35;
    c.setLineDash([3, 3]);
    c.beginPath();
    c.moveTo(x(t), 0);
    c.lineTo(x(t), floor);
    c.stroke();
    c.globalAlpha = 1;
    c.fillStyle = color.soft;
    if (x(t) > 14 && x(t) < w - 14) c.fillText(":" + String(new Date(t).getUTCSeconds()).padStart(2, "0"), x(t), h - 2);
  }
  c.setLineDash([]);
  c.strokeStyle = color.ink;
  c.lineWidth = 1.5;
  c.beginPath();
  c.moveTo(x(t0), 0);
  c.lineTo(x(t0), floor);
  c.stroke();

  // Stack requests of about the same time.
  const size = 7, columns = new Map();
  for (const s of way.seen) {
    if (s.at < t0 - past - 500) continue;
    const key = Math.round(s.at / ((past + future) / w * size));
    if (!columns.has(key)) columns.set(key, []);
    columns.get(key).push(s);
  }
  for (const [key, column] of columns) {
    const at = x(key * ((past + future) / w * size)), step = Math.min(size, (floor - 6) / column.length);
    column.forEach((s, i) => {
      c.globalAlpha = s.at < way.fresh ? .3 : 1;
      c.beginPath();
      c.arc(at, floor - 5 - i * step, s.allowed ? 2.9 : 2.3, 0, 7);
      if (s.allowed) {
        c.fillStyle = color.ok;
        c.fill();
      } else {
        c.strokeStyle = color.no;
        c.lineWidth = 1.4;
        c.stroke();
      }
    });
    c.globalAlpha = 1;
  }
}
