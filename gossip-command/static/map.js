// The shared map, one page at a time. It polls, so that a busy map costs no more than an idle one.

import { asked, keep } from "./address.js";
import { request } from "./request.js";
import { enable, guardFocus, isEnabled } from "./rows.js";
import { $, agentOption, clock, el, foreign, notify, say, visible, visibleLines } from "./text.js";
import { hasToken, refusal } from "./token.js";

const PAGE = 100;
const PERIOD = 2000; // milliseconds
const TYPING = 200;
const TIMEOUT = 15000;

const { pool = "", prefix = "" } = asked();
const state = { start: 0, token: "", turn: 0, timer: null, loaded: null };

/** Loads the page after a delay. The response to an earlier request is then ignored. */
function schedule(delay) {
  const turn = ++state.turn;
  clearTimeout(state.timer);
  state.timer = setTimeout(() => (document.hidden ? schedule(PERIOD) : load(turn)), delay);
}

async function load(turn) {
  const query = new URLSearchParams({ pool, prefix: $("prefix").value, start: state.start, limit: PAGE });
  const headers = state.token ? { Authorization: `Bearer ${state.token}` } : {};
  const [isDone, page, status] = await request(`map.json?${query}`, { headers, signal: AbortSignal.timeout(TIMEOUT) });
  if (turn !== state.turn) return;
  if (state.token && (isDone ? !page.values : [401, 403].includes(status))) {
    state.token = "";
    say($("refused"), "This token does not allow reading values.");
    return schedule(0);
  }
  // The map has shrunk, or the user has clicked past the last page.
  if (isDone && state.start > 0 && !page.entries.length) return go(Math.floor((page.total - 1) / PAGE) * PAGE);
  const problem = !isDone ? refusal(status, page) ?? `Cannot load the map: ${visible(page)}` : page.complete ? "" : "The agent has not received the whole map yet.";
  if (isDone) state.loaded = Date.now();
  if (isDone || !state.loaded) notify($("problem"), problem);
  else notify($("problem"), `This page shows the entries of ${clock(state.loaded)}, which may have changed.`, problem);
  $("problem").hidden = !problem;
  document.body.classList.toggle("stale", !isDone);
  if (isDone) draw(page);
  // Without a token, the browser could ask for a password again and again.
  if (status !== 401 || hasToken()) schedule(PERIOD);
}

function draw({ pool: id, total, values, with_token, control, demo, entries }) {
  const end = state.start + entries.length;
  say($("about"), `pool ${id}`);
  $("back").href = `./?pool=${id}`;
  $("unlock").hidden = values || !with_token;
  $("no-token").hidden = values || with_token;
  $("token-option").hidden = Boolean(demo);
  for (const hint of ["unlock", "no-token"]) say($(hint).querySelector("code"), `gossip map --pool ${id}${agentOption(control)}`);
  enable($("previous"), state.start > 0);
  enable($("next"), end < total);
  const none = $("prefix").value ? "no key has this prefix" : "the map is empty";
  say($("range"), total ? `${(state.start + 1).toLocaleString()} to ${end.toLocaleString()} of ${total.toLocaleString()}` : none);
  // Rows are reused, so that selected text survives a refresh.
  const body = $("entries");
  while (body.children.length > entries.length) body.lastChild.remove();
  entries.forEach((entry, index) => {
    const row = body.children[index] ?? body.appendChild(emptyRow());
    cells(entry).forEach((text, column) => say(row.children[column].firstChild, visible(text)));
    // The cell shows only two lines.
    row.children[1].title = visibleLines(entry.text ?? "");
  });
}

function emptyRow() {
  const classes = ["key", "meta", "since", "since", "writer", "since", "since"];
  const row = el("tr", {}, ...classes.map((className) => el("td", { className }, foreign("", "span"))));
  document.querySelectorAll("th").forEach((head, column) => (row.children[column].dataset.label = head.textContent));
  return row;
}

function cells({ key, text, shortened, size, own, writer, written, expires }) {
  const date = (time) => (time ? new Date(time).toLocaleString([], { hourCycle: "h23" }) : "–");
  const value = (text?.replaceAll("\n", "\\n") ?? "•••") + (shortened ? "…" : "");
  return [key, value, size.toLocaleString(), own ? "own" : "shared", writer, date(written), date(expires)];
}

function go(start, delay = 0) {
  state.start = Math.max(start, 0);
  schedule(delay);
}

$("prefix").value = prefix;
$("prefix").addEventListener("input", () => {
  keep({ pool, prefix: $("prefix").value });
  go(0, TYPING);
});
$("previous").addEventListener("click", () => isEnabled($("previous")) && go(state.start - PAGE));
$("next").addEventListener("click", () => isEnabled($("next")) && go(state.start + PAGE));
$("unlock").addEventListener("submit", (event) => {
  event.preventDefault();
  state.token = $("secret").value.trim();
  $("secret").value = "";
  say($("refused"), "");
  schedule(0);
});
guardFocus();
schedule(0);
