import { $, connect, el, listen, next, post, report } from "./page.js";

const boxes = {}, result = $("result"), logout = $("logout");
let last = "A", shown = {}, user, marked = false, greeted = false;

// notes explain the fields of the library.
const notes = {
  _c: "start, last renewal and timeouts", _t: "a hash of the secret in the cookie",
  _v: "changes with each write", _u: "the user, for “log out everywhere”",
  _p: "the hash before the last Rotate", _g: "how long the old hash stays valid",
};

for (const name of ["A", "B"]) {
  const state = el("small"), ask = el("button", { textContent: `Ask ${name}` }), power = el("button", { className: "quiet", textContent: "Stop" });
  const box = el("article", { className: "server down" }, el("h3", {}, `Server ${name} `, state), el("div", {}, ask, power));
  box.dataset.server = name;
  boxes[name] = { box, state, ask, power, up: false };
  $("servers").append(box);
  ask.addEventListener("click", () => request(name, "me"));
  power.addEventListener("click", () => post(`servers/${name}/${boxes[name].up ? "stop" : "start"}`));
}

$("login").addEventListener("submit", e => {
  e.preventDefault();
  request(e.submitter?.value || "A", "login", { username: $("username").value.trim() });
});
logout.addEventListener("click", () => request(boxes[last].up ? last : last === "A" ? "B" : "A", "logout"));

async function request(name, what, body) {
  const { status, json } = await post(`servers/${name}/ask/${what}`, body, [400, 401, 502, 503]);
  const good = status === 200;
  report(result, status === 401 ? `Server ${name}: you are not logged in.`
    : !good ? `${json.error[0].toUpperCase()}${json.error.slice(1)}.`
    : what === "logout" ? `Server ${name}: you are logged out.`
    : `Server ${name}: you are ${json.username}, visit ${json.visits}.`, good);
  if (good) {
    last = name;
    for (const [other, { box }] of Object.entries(boxes)) box.classList.toggle("just", other === name);
    if (what !== "me") connect(); // with the new cookie
    advise();
  }
}

function advise() {
  const other = last === "A" ? "B" : "A", here = boxes[last], there = boxes[other];
  if (!here.up && !there.up) next("sessions", "Both servers are down. Start one.", here.power);
  else if (!user) next("sessions", "You are not logged in. Log in at one of the servers.", $("login").querySelector(`[value=${here.up ? last : other}]`));
  else if (!here.up) next("sessions", `You are logged in, and server ${last} is down. Ask server ${other}.`, there.ask);
  else if (!there.up) next("sessions", `Server ${last} knows you, because your session is in Redis. Start server ${other} again.`, there.power);
  else next("sessions", `You are logged in. Stop server ${last}, and see what server ${other} says.`, here.power);
}

listen("servers", servers => {
  for (const [name, s] of Object.entries(servers)) {
    const b = boxes[name];
    b.up = s.up;
    b.box.classList.toggle("down", !s.up);
    b.state.textContent = s.up ? `${s.answered} request${s.answered === 1 ? "" : "s"}` : "stopped";
    b.power.textContent = s.up ? "Stop" : "Start";
    b.power.setAttribute("aria-label", `${b.power.textContent} server ${name}`);
  }
  advise();
});

listen("session", s => {
  if (!greeted) { // the page begins with a request
    const name = boxes.A.up || !boxes.B.up ? "A" : "B";
    s.key ? request(name, "me") : request(name, "login", { username: $("username").value });
  }
  greeted = true;
  logout.disabled = !s.key;
  $("session-key").textContent = s.key ? `HGETALL ${s.key}` : "no session";
  $("session-ttl").textContent = s.key ? `TTL ${s.ttl}` : "";
  const fields = s.fields || [], before = shown;
  shown = Object.fromEntries(fields.map(f => [f.name, f.value]));
  const changed = user === s.key ? fields.filter(f => before[f.name] !== f.value) : [];
  if (user === s.key && !changed.length && !marked) return; // as it stands there
  user = s.key;
  advise();
  marked = changed.length > 0;
  $("session-fields").replaceChildren(...fields.map(f => el("tr", { className: (f.name.startsWith("_") ? "own " : "") + (changed.includes(f) ? "new" : "") },
    el("td", { textContent: f.name }), el("td", { textContent: notes[f.name] || f.value, title: f.value }))));
});
