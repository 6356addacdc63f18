import { $, el, listen, next, now, post, timeline } from "./page.js";

const past = 28_000, lanes = [1, 2, 3, 4].map(n => ({ n, runs: [], marks: [], state: "dead" }));
const words = { idle: "idle", holding: "holding", paused: "paused", lost: "lost the lock", dead: "dead" };
const places = ["next", "2nd", "3rd", "4th"];
const buttons = { dead: ["Start", "start"], paused: ["Resume", "resume"] };
let refused = 0, killed = false, ends = 0;

for (const lane of lanes) {
  lane.text = el("p");
  lane.button = el("button", { className: "small" });
  lane.canvas = el("canvas");
  lane.canvas.setAttribute("role", "img");
  const row = el("div", { className: "lane" },
    el("section", {}, el("h3", { textContent: `Worker ${lane.n}` }), lane.text), lane.canvas, lane.button);
  row.dataset.worker = lane.n;
  $("lanes").append(row);
  lane.button.addEventListener("click", () => post(`workers/${lane.n}/${(buttons[lane.state] || ["", "kill"])[1]}`));
  timeline(lane.canvas, past, 0, (...args) => draw(lane, ...args));
}

const among = state => lanes.filter(lane => lane.state === state);
const began = lane => lane.runs.at(-1)?.at ?? 0;

$("kill").addEventListener("click", () => {
  killed = true;
  among("holding").slice(0, 1).forEach(lane => post(`workers/${lane.n}/kill`));
});
$("pause").addEventListener("click", () => among("holding").slice(0, 1).forEach(lane => {
  post(`workers/${lane.n}/pause`);
  setTimeout(() => { if (lane.state === "paused") post(`workers/${lane.n}/resume`); }, 5000);
}));
$("kind").addEventListener("change", () => post("lock/kind", { kind: $("kind").value }));

// A fence is a time in microseconds. Its last digits distinguish it from others.
const short = fence => fence && "…" + fence.slice(-7);

listen("hello", () => lanes.forEach(lane => { lane.runs = []; lane.marks = []; }));
listen("lane", ({ worker, state, fence, at }) => {
  const lane = lanes[worker - 1], before = lane.runs.at(-1);
  if (before && before.at === at && before.state === state) return; // told twice
  lane.runs.push({ at, state, fence });
  while (lane.runs.length > 1 && lane.runs[1].at < now() - past - 2000) lane.runs.shift();
  lane.state = state;
  show();
});
listen("mark", ({ worker, kind, at }) => {
  const lane = lanes[worker - 1];
  lane.marks.push({ at, kind });
  lane.marks = lane.marks.filter(m => m.at > now() - past - 2000);
  if (kind === "refused") refused = at;
  show();
});

function show() {
  const queue = among("waiting").sort((a, b) => began(a) - began(b));
  for (const lane of lanes) {
    const text = lane.state === "waiting" ? `${places[queue.indexOf(lane)]} in line` : words[lane.state];
    if (lane.text.textContent === text && lane.text.dataset.state === lane.state) continue;
    lane.text.textContent = text;
    lane.text.dataset.state = lane.state;
    lane.button.textContent = (buttons[lane.state] || ["Kill"])[0];
    lane.button.setAttribute("aria-label", `${lane.button.textContent} worker ${lane.n}`);
    lane.canvas.setAttribute("aria-label", `Worker ${lane.n}: ${text}`);
  }
  advise(among("dead")[0], among("paused")[0], among("holding")[0]);
}

function advise(dead, paused, holder) {
  const wait = Math.max(0, ends - performance.now()) / 1000;
  if (dead && holder) next("locks", `Worker ${dead.n} died, and worker ${holder.n} has the lock now. Start worker ${dead.n} again.`, dead.button);
  else if (dead) next("locks", `Worker ${dead.n} died with the lock. It expires in ${wait.toFixed(0)} s, and the next worker gets it.`, dead.button);
  else if (paused) next("locks", `Worker ${paused.n} is paused, and its lock expires. It will resume without knowing that.`, paused.button);
  else if (now() - refused < 15_000) next("locks", "The paused worker wrote too late. The database rejected the write, because it had seen a newer fencing token.", $("kill"));
  else if (!killed) next("locks", "Kill the worker that holds the lock. Does the next one ever get it?", $("kill"));
  else next("locks", "Pause the holder for longer than its lock lasts. Can it still write?", $("pause"));
}

listen("lock", lock => {
  if (document.activeElement !== $("kind")) $("kind").value = lock.kind;
  $("lock-key").textContent = `GET ${lock.key}`;
  $("lock-owner").textContent = lock.holders > 1 ? `${lock.holders} workers` : lock.holders ? lock.owner : "none";
  $("lock-waiters").textContent = lock.waiters;
  ends = lock.holders ? performance.now() + lock.ttl : 0;
  left();
});
function left() {
  $("lock-ttl").textContent = ends ? `${(Math.max(0, ends - performance.now()) / 1000).toFixed(1)} s` : "–";
  show();
}
setInterval(left, 100);

listen("order", ({ fence, by, writes, refused }) => {
  $("order-by").textContent = by ? `worker ${by}` : "–";
  $("order-fence").textContent = fence === "0" ? "–" : fence;
  $("order-writes").textContent = writes;
  $("order-refused").textContent = refused;
});

function draw(lane, c, w, h, color, x, t0) {
  const top = 8, height = h - 16;
  c.fillStyle = color.sunk;
  c.beginPath();
  c.roundRect(0, 0, w, h, 8);
  c.fill();
  c.save();
  c.clip();
  lane.runs.forEach((run, i) => {
    const from = x(run.at), to = x(lane.runs[i + 1]?.at ?? t0), wide = Math.max(1, to - from);
    if (to < 0) return;
    c.beginPath();
    c.roundRect(from + .5, top, Math.max(1, wide - 1), height, Math.min(5, wide / 2));
    switch (run.state) {
      case "waiting":
        c.strokeStyle = color.wait;
        c.lineWidth = 1.5;
        c.stroke();
        break;
      case "holding":
        c.fillStyle = color.ok;
        c.fill();
        break;
      case "lost":
        c.fillStyle = color.no;
        c.fill();
        break;
      case "paused":
        c.strokeStyle = color.pause;
        c.lineWidth = 1.2;
        c.stroke();
        c.save();
        c.clip();
        c.beginPath();
        for (let s = from - height - ((from - x(0)) % 8); s < to; s += 8) {
          c.moveTo(s, top + height);
          c.lineTo(s + height, top);
        }
        c.lineWidth = 2.5;
        c.stroke();
        c.restore();
        break;
      case "dead":
        c.strokeStyle = color.no;
        c.lineWidth = 1.5;
        c.setLineDash([2, 4]);
        c.beginPath();
        c.moveTo(Math.max(0, from), h / 2);
        c.lineTo(to, h / 2);
        c.stroke();
        c.setLineDash([]);
        break;
      default:
        c.strokeStyle = color.rule;
        c.globalAlpha = .5;
        c.lineWidth = 1;
        c.beginPath();
        c.moveTo(from, h / 2);
        c.lineTo(to, h / 2);
        c.stroke();
        c.globalAlpha = 1;
    }
    if (run.state === "holding" && wide > 62) {
      c.fillStyle = color.card;
      c.font = "600 11px " + getComputedStyle(document.querySelector("code")).fontFamily;
      c.textBaseline = "middle";
      c.textAlign = "left";
      c.fillText(short(run.fence), Math.max(from, 0) + 6, h / 2 + .5);
    }
  });
  for (const m of lane.marks) {
    const at = x(m.at);
    c.lineWidth = 2;
    c.beginPath();
    if (m.kind === "renewed") {
      c.strokeStyle = color.ok;
      c.moveTo(at, 1);
      c.lineTo(at, top - 1);
      c.moveTo(at, h - top + 1);
      c.lineTo(at, h - 1);
    } else {
      for (const s of [1, -1]) {
        c.moveTo(at - 6, h / 2 - 6 * s);
        c.lineTo(at + 6, h / 2 + 6 * s);
      }
      c.strokeStyle = color.card; // a rim, to be seen on any ground
      c.lineWidth = 8;
      c.stroke();
      c.strokeStyle = color.no;
      c.lineWidth = 3.5;
    }
    c.stroke();
  }
  c.restore();
}
