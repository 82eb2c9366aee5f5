// The page: a snapshot and the events after it, from one stream.

import { asked, keep } from "./address.js";
import { Picture, glyph } from "./cluster.js";
import { Details } from "./details.js";
import { Events, KINDS, wordFor } from "./events.js";
import { Table, isNews, isOlder, isTroubled, matcher } from "./members.js";
import { Numbers, SECONDS } from "./numbers.js";
import { Publications } from "./publications.js";
import { request } from "./request.js";
import { guardFocus } from "./rows.js";
import { Stream } from "./stream.js";
import { $, FAILED, STATES, clock, el, foreign, notify, say, span, trip, visible } from "./text.js";
import { refusal, withToken } from "./token.js";
import { Topics } from "./topics.js";

const LARGE = 200;
const GONE = 256;
const NAMED = 16;
const OF_MEMBERS = ["join", "refuted", "leave", "fail", "suspect", "update", "restart"];
// Milliseconds of silence until the page is stale, and until it reconnects. The agent sends an event every second.
const QUIET = 5000;
const BROKEN = 15000;

const state = { pools: new Map(), chosen: null, only: null, skew: 0, node: null, heard: performance.now(), isStale: false, frozen: 0, refusal: null, isAsking: false };
const wishes = asked();
const local = (time) => Date.parse(time) + state.skew;
const light = (name) => {
  picture.lit(name);
  table.lit(name);
};
const picture = new Picture($("picture"), (name) => details.open(name ?? pool()?.own), light);
const table = new Table((name) => details.open(name), light);
const topics = new Topics((name) => details.open(name), later);
const numbers = new Numbers($("rates"), $("queues"), $("drops"));
const publications = new Publications();
const events = new Events(local);
const details = new Details({ find, events, local, changed: address });
const tiles = new Map();
const stream = new Stream(["snapshot", "numbers", "ping", "serving", ...Object.keys(KINDS)], (event, facts) => take({ event, ...facts }), broken);
let dirty = false;

const pool = () => state.pools.get(state.chosen);
const everyone = ({ members, gone, lost }) => [...members.values(), ...gone.values(), ...lost];
/** The agent's time; it stops while the agent doesn't respond. */
const now = () => (state.isStale ? state.frozen : Date.now() - state.skew);

function find(name) {
  const shown = pool();
  const member = shown?.members.get(name) ?? shown?.gone.get(name) ?? shown?.lost.find((one) => one.name === name);
  return member && { pool: shown.id, member, own: shown.own, started: state.started, isStale: state.isStale, isOlder: isOlder(member, shown) };
}

function take(event) {
  if (event.event === "snapshot") return takeSnapshot(event);
  heard();
  const shown = state.pools.get(event.pool);
  if (event.event === "numbers") return takeNumbers(event);
  if (event.event === "ping") {
    const member = shown?.members.get(event.name);
    if (member) member.rtt_ms = event.smooth_ms;
    if (event.pool === state.chosen) picture.pulse(event.name);
    return later();
  }
  if (shown && OF_MEMBERS.includes(event.event)) takeMember(shown, event);
  events.add(event);
  later();
}

function takeSnapshot(snapshot) {
  state.skew = Date.now() - Date.parse(snapshot.time);
  state.node = snapshot.node;
  state.started = snapshot.started;
  state.pools = new Map(snapshot.pools.map((one) => [one.id, {
    ...one,
    own: one.self,
    members: new Map(one.members.map((member) => [member.name, member])),
    gone: new Map(one.gone.map((member) => [member.name, member])),
  }]));
  const wished = Number(wishes.pool);
  if (!state.pools.has(state.chosen)) state.chosen = state.pools.has(wished) ? wished : state.pools.keys().next().value ?? null;
  events.reset([...snapshot.earlier ?? [], ...snapshot.events]);
  details.access = null;
  $("node").replaceChildren(foreign(snapshot.node.name));
  $("version").textContent = `gossip ${snapshot.version}`;
  drawTabs();
  numbers.reset(state.chosen, pool()?.history);
  publications.reset(pool()?.publication_history);
  takeNumbers({ time: snapshot.time, port: snapshot.port, pools: Object.fromEntries(snapshot.pools.map((one) => [one.id, one])) });
  state.heard = performance.now();
  showConnection("live", "live");
  if (wishes.member) {
    details.open(wishes.member);
    delete wishes.member;
  }
}

function takeNumbers(event) {
  for (const [id, news] of Object.entries(event.pools)) {
    const shown = state.pools.get(Number(id));
    if (!shown) continue;
    Object.assign(shown, { stats: news.stats, health_score: news.health_score, isolated: news.isolated, not_ready: news.not_ready, encrypted: news.encrypted, declared_dead: news.declared_dead });
    Object.assign(shown, { hosts_missing: news.hosts_missing ?? [], hosts_refusing: news.hosts_refusing, others_ended: news.others_ended, first_contact: news.first_contact });
    // Other members have reported these. Only their names and addresses are known.
    shown.lost = (news.lost ?? []).map(({ name, endpoint, since }) => ({ name, endpoint, since, state: "dead", meta: "", isLost: true }))
      .filter(({ name }) => !shown.members.has(name) && !shown.gone.has(name));
    // The curves start from this when the user switches to the pool.
    shown.history = [...shown.history.slice(1 - SECONDS), [event.time, news.stats.packets_received, news.stats.packets_sent]];
    shown.publication_history = [...(shown.publication_history ?? []).slice(1 - SECONDS), [event.time, news.stats.publications_received ?? 0, news.stats.publications_sent ?? 0]];
    const [blocked, withoutTcp] = [new Set(news.udp_blocked), new Set(news.tcp_blocked)];
    for (const member of shown.members.values()) {
      member.udp_blocked = blocked.has(member.name);
      member.tcp_blocked = withoutTcp.has(member.name);
      if (member.udp_blocked) member.rtt_ms = null;
    }
  }
  state.port = event.port;
  drawNumbers();
  later();
}

function drawNumbers() {
  const shown = pool();
  if (!shown) return;
  const time = Date.parse(shown.history.at(-1)[0]);
  numbers.take(shown.id, time, shown.stats, state.port);
  publications.take(time, shown.stats);
}

function takeMember(shown, event) {
  const { event: kind, ...member } = event;
  const isGone = kind === "leave" || kind === "fail";
  shown[isGone ? "members" : "gone"].delete(member.name);
  shown.lost = shown.lost.filter(({ name }) => name !== member.name);
  const to = shown[isGone ? "gone" : "members"];
  // The latest come last, and the first are forgotten, as the agent does.
  if (isGone) to.delete(member.name);
  to.set(member.name, member);
  if (shown.gone.size > GONE) shown.gone.delete(shown.gone.keys().next().value);
  if (event.pool === state.chosen) $("announcer").textContent = `${visible(member.name)} ${wordFor(event)}`;
}

/** Schedules one redraw for the next frame. Large pools are redrawn less often. */
function later() {
  if (dirty) return;
  dirty = true;
  setTimeout(() => requestAnimationFrame(() => {
    dirty = false;
    draw();
  }), (pool()?.members.size ?? 0) > LARGE ? 300 : 0);
}

function draw() {
  const shown = pool();
  if (!shown) return;
  $("isolated").hidden = !shown.isolated || shown.others_ended || state.isStale;
  $("alone").hidden = !shown.isolated || !shown.others_ended || state.isStale;
  $("not-ready").hidden = !shown.not_ready || state.isStale;
  if (shown.not_ready) say($("not-ready"), `This node is not ready: ${visible(shown.not_ready)}.`);
  drawAbsent(shown);
  $("to-map").hidden = !shown.map_size;
  $("to-map").href = `map.html?pool=${shown.id}`;
  const about = [`at ${state.node.addresses.join(", ")}`];
  if (!state.node.addresses.includes(state.node.advertise)) about.push(`advertised as ${state.node.advertise}`);
  about.push(shown.encrypted ? "encrypted" : "not encrypted");
  about.push(state.isStale ? `started ${clock(local(state.started))}` : `up ${span(now() - Date.parse(state.started))}`);
  if (shown.declared_dead) about.push(`declared dead ${shown.declared_dead === 1 ? "once" : `${shown.declared_dead} times`}`);
  say($("about"), about.join(" · "));
  const all = everyone(shown);
  const words = $("filter").value;
  const matches = matcher(state.only, words);
  drawTiles(shown, all);
  picture.draw(all.filter((member) => isNews(member, now())), shown.own, matches);
  const longest = Math.max(...all.map((member) => member.rtt_ms ?? 0), 0.001);
  table.draw(all.filter(matches), { pool: shown, now: now(), local: state.isStale ? local : null, longest, isFiltered: state.only || words.trim() });
  topics.follow(state.isStale ? null : shown.id);
  topics.draw(shown.gone);
  events.draw(state.chosen);
  details.draw();
  $("only").hidden = !state.only;
  say($("only"), `${state.only} only ×`);
  for (const tab of $("pools").children) {
    const other = state.pools.get(Number(tab.dataset.pool));
    say(tab.querySelector(".mark"), other.not_ready || everyone(other).some((member) => isTroubled(member, now())) ? "!" : "");
  }
}

/** Names the missing hosts, and the lost members that died before the agent started. */
function drawAbsent({ hosts_missing: hosts, hosts_refusing: refusing = [], lost }) {
  const list = (texts) => texts.slice(0, NAMED).join(", ") + (texts.length > NAMED ? ` and ${texts.length - NAMED} more` : "");
  $("hosts-missing").hidden = !hosts.length || state.isStale;
  const silent = hosts.filter((host) => !refusing.includes(host));
  say($("hosts-missing"), [
    refusing.length && `These seed hosts respond, but do not accept this node: ${list(refusing)}. Run gossip doctor to find the cause.`,
    silent.length && `No worker runs on these seed hosts: ${list(silent)}. Start their workers, or remove them from the seeds.`,
  ].filter(Boolean).join(" "));
  $("lost").hidden = !lost.length || state.isStale;
  const names = list(lost.map((member) => `${visible(member.name)} at ${member.endpoint}`));
  say($("lost"), `These members were lost before this node started: ${names}. If they will not return, run gossip forget.`);
}

function drawTiles(shown, all) {
  const trips = [...shown.members.values()].map((member) => member.rtt_ms).filter((rtt) => rtt > 0).sort((a, b) => a - b);
  for (const one of STATES) {
    const count = all.filter((member) => member.state === one).length;
    drawTile(one, one, count, count && one !== "left" ? one : "");
  }
  drawTile("trip", "round trip", trips.length && !state.isStale ? trip(trips[trips.length >> 1]) : "–", "");
  if (state.isStale) drawTile("self", "this node", $("link").textContent, "");
  else if (shown.isolated) drawTile("self", "this node", shown.others_ended ? "alone" : "isolated", "dead");
  else if (shown.not_ready) drawTile("self", "this node", "not ready", "suspect");
  else if (shown.health_score) drawTile("self", "this node", `degraded (${shown.health_score})`, "suspect");
  else drawTile("self", "this node", "healthy", "");
}

/** Draws a tile. A state's tile is a button that filters the members. */
function drawTile(key, name, value, tone) {
  let tile = tiles.get(key);
  if (!tile) {
    const isState = STATES.includes(key);
    tile = el(isState ? "button" : "div", {}, el("span", { textContent: name }), el("b"));
    if (isState) {
      tile.type = "button";
      tile.addEventListener("click", () => only(state.only === key ? null : key));
    }
    tiles.set(key, tile);
    $("tiles").append(tile);
  }
  tile.dataset.tone = tone;
  if (STATES.includes(key)) tile.setAttribute("aria-pressed", state.only === key);
  say(tile.lastChild, String(value));
}

function only(wanted) {
  state.only = wanted;
  address();
  later();
}

function address() {
  const { by, down } = table.sort;
  keep({
    pool: state.pools.size > 1 ? state.chosen : wishes.pool,
    state: state.only,
    filter: $("filter").value.trim(),
    sort: by === "name" && !down ? "" : (down ? "-" : "") + by,
    events: $("kinds").value,
    member: details.name ?? wishes.member,
  });
}

function drawTabs() {
  const tabs = $("pools");
  const hadFocus = tabs.contains(document.activeElement);
  tabs.hidden = state.pools.size < 2;
  tabs.replaceChildren(...[...state.pools.values()].map((one) => {
    const name = one.label ? `pool ${one.id} · ${visible(one.label)}` : `pool ${one.id}`;
    const tab = el("button", { type: "button", role: "tab", id: `tab-${one.id}` }, name, el("span", { className: "mark" }));
    tab.setAttribute("aria-controls", "pool");
    tab.dataset.pool = one.id;
    tab.addEventListener("click", () => choose(one.id));
    return tab;
  }));
  markTab();
  if (hadFocus) $(tabs.hidden ? "pool" : `tab-${state.chosen}`).focus({ preventScroll: true });
}

function markTab() {
  for (const tab of $("pools").children) {
    const isChosen = Number(tab.dataset.pool) === state.chosen;
    tab.setAttribute("aria-selected", isChosen);
    tab.tabIndex = isChosen ? 0 : -1;
  }
}

function choose(id) {
  state.chosen = id;
  table.clear();
  markTab();
  numbers.reset(id, pool().history);
  publications.reset(pool().publication_history);
  drawNumbers();
  address();
  later();
}

/** Called for every event from the agent. */
function heard() {
  state.heard = performance.now();
  if (state.isStale || $("link").dataset.state !== "live") showConnection("live", "live");
}

/** A stream does not tell why it has ended. An ordinary request does, and lets the browser ask for a password. */
async function broken() {
  if (!stream.isClosed) state.refusal = null;
  else if (state.isAsking) return;
  else if (!state.refusal) {
    state.isAsking = true;
    const [isDone, answer, status] = await request("doctor");
    state.isAsking = false;
    // A later attempt may have succeeded meanwhile.
    if (!stream.isClosed) return;
    state.refusal = refusal(status, answer);
    if (isDone && !state.node) return;
  }
  showConnection("lost", state.refusal ? "no access" : "no answer");
}

/** The two parts of the notice: what has happened, and what to do. */
function whyLost() {
  if (!state.node) return [state.refusal ?? "The agent does not answer. This page keeps trying to connect."];
  if (state.refusal) return [`This page has no access, and shows the state of ${clock(state.silent)}.`, state.refusal];
  return [
    `The agent has not answered since ${clock(state.silent)}. This page shows the last known state.`,
    "The page keeps trying to reconnect. If the agent has restarted on another port, this page needs the new URL, which gossip dashboard prints.",
  ];
}

/** Shows the state of the connection, and greys out the page while it is down. */
function showConnection(name, shown) {
  const isStale = name === "lost" && state.node !== null;
  if (isStale && !state.isStale) {
    const quiet = performance.now() - state.heard;
    state.frozen = now() - quiet;
    state.silent = Date.now() - quiet;
  }
  state.isStale = isStale;
  if (name === "live") state.refusal = null;
  else notify($("stale"), ...whyLost());
  $("stale").hidden = name === "live";
  $("pool").hidden = name === "lost" && !state.node;
  document.body.classList.toggle("stale", isStale);
  $("link").dataset.state = name;
  say($("link"), shown);
  if (state.node) document.title = `${isStale ? `${shown}: ` : ""}${visible(state.node.name)} · gossip`;
  later();
}

function follow() {
  for (const link of document.querySelectorAll("a[data-route]")) link.href = withToken(link.dataset.route);
  state.heard = performance.now();
  stream.follow();
}

/** Detects a silent agent, and reconnects after a refused or broken connection. */
function look() {
  const quiet = performance.now() - state.heard;
  if (quiet > QUIET && $("link").dataset.state === "live") showConnection("lost", "no answer");
  if (quiet > BROKEN || (stream.isClosed && quiet > 3000)) follow();
  later();
}

$("legend").append(...["self", ...STATES].map((kind) => el("li", {}, glyph(kind), kind === "self" ? "this node" : kind)));
for (const head of document.querySelectorAll("th[data-sort]")) {
  head.firstElementChild.addEventListener("click", () => {
    const { by, down } = table.sort;
    table.sortBy(head.dataset.sort, by === head.dataset.sort && !down);
    address();
    later();
  });
}
$("pools").addEventListener("keydown", (event) => {
  const ids = [...state.pools.keys()];
  const at = ids.indexOf(state.chosen);
  const to = { ArrowRight: at + 1, ArrowLeft: at - 1, Home: 0, End: ids.length - 1 }[event.key];
  if (to === undefined) return;
  event.preventDefault();
  choose(ids[(to + ids.length) % ids.length]);
  $(`tab-${state.chosen}`).focus();
});
for (const [id, kind] of [["filter", "input"], ["kinds", "change"]]) {
  $(id).addEventListener(kind, () => {
    address();
    later();
  });
}
$("only").addEventListener("click", () => {
  only(null);
  $("filter").focus();
});
document.addEventListener("keydown", (event) => {
  if (event.key !== "/" || event.target.matches("input, select") || event.ctrlKey || event.metaKey || event.altKey || details.name !== null) return;
  event.preventDefault();
  $("filter").focus();
});

// Apply the selection in the URL.
$("filter").value = wishes.filter ?? "";
state.only = wishes.state === FAILED ? "dead" : STATES.find((one) => one === wishes.state) ?? null;
events.choose(wishes.events);
if (wishes.sort) table.sortBy(wishes.sort.replace("-", ""), wishes.sort.startsWith("-"));
guardFocus();
setInterval(look, 1000);
follow();
