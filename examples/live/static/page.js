// Functions for all panels: elements, requests, events, the server's time, and timelines.

export const $ = id => document.getElementById(id);

// el creates an element. Text is never parsed as HTML.
export function el(tag, props = {}, ...children) {
  const e = Object.assign(document.createElement(tag), props);
  e.append(...children);
  return e;
}

// next shows what to do next in a panel, and marks the button for it.
export function next(panel, text, button) {
  const line = $(panel).querySelector(".next");
  if (line.textContent !== text) line.textContent = text;
  for (const b of $(panel).querySelectorAll("button")) b.classList.toggle("accent", b === button);
}

// report shows what came of a click, and how long ago that was.
export function report(line, text, good = true) {
  line.textContent = text;
  line.parentElement.classList.toggle("bad", !good);
  line.nextElementSibling.dataset.at = Date.now();
  age(line.nextElementSibling);
}
function age(e) {
  const s = Math.round((Date.now() - e.dataset.at) / 1000);
  e.textContent = s < 2 ? "just now" : s < 60 ? `${s} s ago` : `${Math.floor(s / 60)} min ago`;
}
setInterval(() => document.querySelectorAll(".result [data-at]").forEach(age), 1000);

const toast = $("toast");
let toasted;

// say shows a message for a while.
export function say(text) {
  toast.textContent = text;
  toast.hidden = false;
  clearTimeout(toasted);
  toasted = setTimeout(() => { toast.hidden = true; }, 4000);
}

// post sends a request and returns the status and the JSON of the response. It shows errors.
export async function post(path, body = {}, expected = []) {
  let status = 0, json = {};
  try {
    const result = await fetch("/api/" + path, {
      method: "POST", headers: { "Content-Type": "application/json" }, body: JSON.stringify(body),
    });
    status = result.status;
    const text = await result.text();
    json = text ? JSON.parse(text) : {};
  } catch {
    json = { error: "this page’s server does not respond" };
  }
  if ((status < 200 || status > 299) && !expected.includes(status)) say(json.error || `the status is ${status}`);
  return { status, json };
}

const listeners = {};

// listen calls fn with each event of a name.
export function listen(name, fn) { (listeners[name] ??= []).push(fn); }
function tell(name, value) { (listeners[name] || []).forEach(fn => fn(value)); }

let source, player = "", ahead = 0;

// now is the server's time, in milliseconds.
export const now = () => Date.now() + ahead;

// connect opens the stream of events. Call it again after the session or the player has changed.
export function connect(newPlayer = player) {
  player = newPlayer;
  source?.close();
  source = new EventSource("/events" + (player ? "?player=" + encodeURIComponent(player) : ""));
  const mine = source;
  mine.addEventListener("error", () => {
    if (mine !== source) return;
    tell("link", false);
    if (mine.readyState === EventSource.CLOSED) setTimeout(() => { if (mine === source) connect(); }, 2000);
  });
  mine.addEventListener("hello", e => {
    ahead = JSON.parse(e.data).now - Date.now();
    tell("hello");
    tell("link", true);
  });
  for (const name of ["servers", "session", "redis", "limits", "decision", "reset", "edge", "ranking", "around",
    "lane", "lane1", "lane2", "lane3", "lane4", "mark", "lock", "order"]) {
    mine.addEventListener(name, e => tell(name.replace(/\d$/, ""), JSON.parse(e.data)));
  }
}

export const still = matchMedia("(prefers-reduced-motion: reduce)");

const drawings = new Set();
let colors = {};
function readColors() {
  const style = getComputedStyle(document.documentElement);
  colors = Object.fromEntries(["card", "sunk", "line", "rule", "ink", "soft", "ok", "no", "wait", "pause", "shade"]
    .map(name => [name, style.getPropertyValue("--" + name).trim()]));
}
readColors();
matchMedia("(prefers-color-scheme: dark)").addEventListener("change", readColors);

// timeline redraws a canvas with draw(context, width, height, colors, x, now). x(t) is the position of a time.
// It shows the time from past before now to future after it, in milliseconds.
export function timeline(canvas, past, future, draw) {
  const paint = () => {
    const ratio = devicePixelRatio || 1, width = canvas.clientWidth, height = canvas.clientHeight;
    if (!width) return;
    if (canvas.width !== Math.round(width * ratio) || canvas.height !== Math.round(height * ratio)) {
      canvas.width = Math.round(width * ratio);
      canvas.height = Math.round(height * ratio);
    }
    const c = canvas.getContext("2d");
    c.setTransform(ratio, 0, 0, ratio, 0, 0);
    c.clearRect(0, 0, width, height);
    const t0 = now();
    draw(c, width, height, colors, t => (t - t0 + past) / (past + future) * width, t0);
  };
  drawings.add(paint);
}

let painted = 0;
function frame(t) {
  // A timeline moves ten pixels a second. With prefers-reduced-motion, redraw it once a second.
  if (t - painted >= (still.matches ? 1000 : 100)) {
    painted = t;
    drawings.forEach(paint => paint());
  }
  requestAnimationFrame(frame);
}
requestAnimationFrame(frame);
