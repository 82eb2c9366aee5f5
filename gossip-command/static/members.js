// The table of members: unhealthy members first, filtered by state and by words.

import { glyph } from "./cluster.js";
import { arrange } from "./rows.js";
import { $, FAILED, clock, el, foreign, say, span, trip, visible } from "./text.js";

const ROWS = 300;
// Seconds for which former members stay in the diagram.
const NEWS = { dead: 86400, left: 120 };
const JOINING = 2000; // milliseconds in which a node that has found the pool learns all its members
const ORDER = { dead: 0, suspect: 1, alive: 2, left: 3 };
const VALUES = {
  name: (member) => member.name, state: (member) => ORDER[member.state], rtt: (member) => member.rtt_ms ?? Infinity,
  since: (member) => member.since ?? "",
};

const compare = (a, b) => (a < b ? -1 : a > b ? 1 : 0);

/** Whether a member is live, or has gone recently. */
export const isNews = (member, now) => !(now - Date.parse(member.since) > NEWS[member.state] * 1000);

/** Whether the member may have had its state for longer, because the agent only found it so. */
export function isOlder(member, pool) {
  if (member.name === pool.own) return false;
  if (member.isLost) return true;
  return member.state === "alive" && !(Date.parse(member.since) > Date.parse(pool.first_contact) + JOINING);
}

/** The word for a member's state. */
export const stateOf = (member) => (member.forgotten ? "forgotten" : member.state);

/** Which protocol doesn't reach the member, or an empty text. */
export const blockage = (member) => (member.udp_blocked ? "UDP blocked" : member.tcp_blocked ? "TCP blocked" : "");

export const isTroubled = (member, now) => blockage(member) !== "" || member.state === "suspect" || (member.state === "dead" && isNews(member, now));

/** A filter for members: the state `only`, if given, and all of the words. */
export function matcher(only, words) {
  const wanted = words.toLowerCase().split(/\s+/).filter(Boolean);
  return (member) => {
    if (only && member.state !== only) return false;
    if (!wanted.length) return true;
    const { name, endpoint, meta, state } = member;
    const text = `${name} ${visible(name)} ${endpoint} ${meta} ${state} ${stateOf(member)} ${state === "dead" ? FAILED : ""} ${blockage(member)}`.toLowerCase();
    return wanted.every((word) => text.includes(word));
  };
}

export class Table {
  constructor(choose, light) {
    this.choose = choose;
    this.light = light;
    this.rows = new Map();
    this.sort = { by: "name", down: false };
  }

  /** Sorts by a column. Unless that is the state, unhealthy members stay first and former members last. */
  sortBy(by, down) {
    if (!Object.hasOwn(VALUES, by)) return;
    this.sort = { by, down };
    for (const head of document.querySelectorAll("th[data-sort]")) {
      if (head.dataset.sort === by) head.setAttribute("aria-sort", down ? "descending" : "ascending");
      else head.removeAttribute("aria-sort");
    }
  }

  clear() {
    arrange($("rows"), [], $("members"));
    this.rows.clear();
  }

  /** Highlights only this member. */
  lit(name) {
    for (const [key, row] of this.rows) row.classList.toggle("lit", key === name);
  }

  /** Shows the members that match; `longest` is the round trip that fills a bar. Without `local`, times are shown as ages. */
  draw(members, { pool, now, local, longest, isFiltered }) {
    const value = VALUES[this.sort.by];
    const sign = this.sort.down ? -1 : 1;
    const place = (member) => {
      if (this.sort.by === "state") return 0;
      if (blockage(member)) return ORDER.suspect;
      return member.state === "dead" && !isNews(member, now) ? ORDER.left : ORDER[member.state];
    };
    members.sort((a, b) => place(a) - place(b) || sign * (compare(value(a), value(b)) || compare(a.name, b.name)));
    const drawn = members.slice(0, ROWS);
    this.rows = new Map(drawn.map(({ name }) => [name, this.rows.get(name) ?? this.add(name)]));
    for (const member of drawn) fill(this.rows.get(member.name), member, { pool, now, local, longest });
    arrange($("rows"), [...this.rows.values()], $("members"));
    say($("more"), members.length > ROWS ? `${ROWS} of ${members.length}; filter to see others`
      : isFiltered && !members.length ? "no member matches" : "");
  }

  add(name) {
    const cells = ["how", "who", "rtt", "meta wide", "since wide"].map((className) => el("td", { className }));
    const [, who, rtt, meta] = cells;
    const button = el("button", { type: "button", className: "name" }, foreign(name));
    button.addEventListener("click", () => this.choose(name));
    who.append(button, el("span", { className: "you", hidden: true, textContent: "this node" }), el("span", { className: "address" }));
    rtt.append(el("span"), el("span", { className: "bar", ariaHidden: "true" }, el("i")));
    meta.append(foreign("", "span"));
    const row = el("tr", {}, ...cells);
    row.dataset.name = name;
    row.addEventListener("pointerenter", () => this.light(name));
    row.addEventListener("pointerleave", () => this.light(null));
    return row;
  }
}

function fill(row, member, { pool, now, local, longest }) {
  const [state, who, rtt, meta, since] = row.children;
  if (state.textContent !== stateOf(member)) {
    row.dataset.state = member.state;
    state.replaceChildren(el("span", { className: "state" }, glyph(member.state), stateOf(member)));
  }
  who.querySelector(".you").hidden = member.name !== pool.own;
  say(who.querySelector(".address"), visible(member.endpoint));
  rtt.firstChild.className = blockage(member) ? "warn" : "";
  say(rtt.firstChild, blockage(member) || (member.rtt_ms > 0 ? trip(member.rtt_ms) : "–"));
  rtt.lastChild.hidden = !(member.rtt_ms > 0);
  rtt.lastChild.firstChild.style.width = `${Math.max(3, (100 * (member.rtt_ms ?? 0)) / longest)}%`;
  say(meta.firstChild, visible(member.meta));
  const isBound = isOlder(member, pool);
  if (!member.since) say(since, "");
  else if (local) say(since, `${clock(local(member.since))}${isBound ? " or earlier" : ""}`);
  else say(since, `${isBound ? "at least " : ""}${span(now - Date.parse(member.since))} ago`);
  since.title = isBound ? "The member already had this state when the agent first learnt of it." : "";
}
