// The list of events: filtered by kind, with bursts of one kind merged into one line.

import { $, clock, el, foreign, shorten, visible } from "./text.js";

const LINES = 200;
const KEPT = 200; // of each kind
const KEPT_JOINS = 1000;
const FEW = 4; // a burst of up to this many events is not merged
const PAUSE = 2000; // milliseconds of silence that end a burst
const NAMED = 6;
const LONGEST = 40;

export const KINDS = {
  join: ["joined", "good"], refuted: ["refuted", "good"], leave: ["left", "calm"], fail: ["dead", "bad"],
  suspect: ["suspect", "warn"], update: ["updated", "news"], restart: ["restarted", "warn"], conflict: ["conflict", "bad"],
  isolated: ["isolated", "bad"], healed: ["healed", "good"], migrated: ["migrated", "news"], message: ["message", "news"],
  declared_dead: ["was dead", "bad"], log: ["log", "calm"], starting: ["starting", "warn"], ready: ["ready", "good"],
  leaving: ["leaving", "warn"], reloaded: ["reloaded", "news"],
};
/** The word for an event. A dead member that is forgotten counts as left, but it has not left. */
export const wordFor = (event) => (event.forgotten ? "forgotten" : KINDS[event.event]?.[0] ?? event.event);
const most = (kind) => (kind === "join" ? KEPT_JOINS : KEPT);
const RUNS = ["join", "refuted", "leave", "fail", "suspect", "restart"];
const TROUBLE = ["fail", "suspect", "refuted", "restart", "conflict", "isolated", "healed", "declared_dead"];
const LEVELS = { warning: "warn", error: "bad", critical: "bad" };
const GROUPS = {
  "": ["all", () => true],
  "no-messages": ["all except messages", ({ event }) => event !== "message"],
  trouble: ["trouble", ({ event, level }) => TROUBLE.includes(event) || (event === "log" && level in LEVELS)],
};

/** An agent's first event is always `ready`. If it has to wait, `serving` marks the moment when it really is. */
function renamed(event) {
  if (event.event === "serving") return { ...event, event: "ready" };
  return event.serving === false ? { ...event, event: "starting" } : event;
}

export class Events {
  /** `local` turns the agent's time into this machine's. */
  constructor(local) {
    this.local = local;
    this.all = []; // the newest first
    this.lines = new WeakMap(); // the line of an event, or of the run that it began
    this.isLive = false;
    this.choice = $("kinds");
    const options = Object.entries(KINDS).map(([kind, [name]]) => new Option(name, kind));
    this.choice.append(
      ...Object.entries(GROUPS).map(([group, [name]]) => new Option(name, group)),
      el("optgroup", { label: "only" }, ...options),
    );
  }

  /** Shows only some kinds; an unknown kind shows all. */
  choose(kinds) {
    this.choice.value = kinds ?? "";
    if (this.choice.selectedIndex < 0) this.choice.value = "";
  }

  /** Replaces the events with a snapshot's, but keeps older ones, which a restarted agent no longer has. */
  reset(events) {
    const oldest = events[0]?.time;
    const counts = {};
    const isKept = ({ event }) => (counts[event] = (counts[event] ?? 0) + 1) <= most(event);
    this.all = [...events.reverse().map(renamed), ...this.all.filter((event) => !oldest || event.time < oldest)].filter(isKept);
    this.isLive = false;
  }

  add(given) {
    const event = renamed(given);
    this.all.unshift(event);
    let count = 0;
    const last = this.all.findIndex((one) => one.event === event.event && ++count > most(event.event));
    if (last > 0) this.all.splice(last, 1);
  }

  /** The last events of one member. */
  of(pool, name, most) {
    return this.all.filter((event) => event.pool === pool && event.name === name).slice(0, most);
  }

  draw(pool) {
    const kinds = this.choice.value;
    const isWanted = GROUPS[kinds]?.[1] ?? (({ event }) => event === kinds);
    const shown = this.all.filter((event) => (event.pool === undefined || event.pool === pool) && isWanted(event));
    const list = $("events");
    // A line that was made yesterday has no date.
    const day = new Date().toDateString();
    const lines = runs(shown).slice(0, LINES).map((events) => {
      const first = events.at(-1);
      const known = this.lines.get(first);
      if (known?.count === events.length && known.day === day) return known.line;
      const line = this.line(events);
      line.classList.toggle("new", this.isLive && events.length === 1);
      this.lines.set(first, { line, day, count: events.length });
      return line;
    });
    this.isLive = true;
    if (!lines.length) lines.push(el("li", { className: "empty", textContent: kinds ? "none of these yet" : "nothing has happened yet" }));
    const kept = new Set(lines);
    for (const line of [...list.children]) if (!kept.has(line)) line.remove();
    lines.forEach((line, index) => {
      if (list.children[index] !== line) list.insertBefore(line, list.children[index] ?? null);
    });
  }

  /** One line for events of one kind. */
  line(events) {
    const [latest] = events;
    const tone = LEVELS[latest.level] ?? KINDS[latest.event]?.[1] ?? "";
    const at = this.local(latest.time);
    const time = el("time", { dateTime: latest.time, title: new Date(at).toLocaleString(), textContent: clock(at) });
    const what = events.length > 1 ? together(events) : said(latest);
    return el("li", {}, time, el("span", { className: `kind ${tone}`, textContent: visible(wordFor(latest)) }), el("span", { className: "what foreign" }, ...what));
  }
}

/** Groups the events into lines. A burst of more than `FEW` events of one kind shares a line. */
function runs(events) {
  const open = new Map();
  const runOf = new Map();
  for (const event of events.filter((one) => RUNS.includes(one.event))) {
    const key = `${wordFor(event)} ${event.pool}`;
    const time = Date.parse(event.time);
    const run = open.get(key);
    const isNext = run && run.time - time <= PAUSE;
    const now = isNext ? run : { events: [] };
    now.time = time;
    now.events.push(event);
    open.set(key, now);
    runOf.set(event, now.events);
  }
  const lines = [];
  for (const event of events) {
    const run = runOf.get(event) ?? [event];
    if (run.length <= FEW) lines.push([event]);
    else if (run[0] === event) lines.push(run);
  }
  return lines;
}

function together(events) {
  const names = events.slice(-NAMED).reverse().map((event) => foreign(shorten(event.name, LONGEST)));
  const more = events.length - names.length;
  const list = names.flatMap((name, index) => (index ? [", ", name] : [name]));
  return [el("b", { textContent: `${events.length} members` }), ": ", ...list, ...(more ? [` and ${more} more`] : [])];
}

function said(event) {
  const bold = (text) => foreign(text, "b");
  const who = () => bold(shorten(event.name, 2 * LONGEST));
  switch (event.event) {
    case "message": return [bold(event.text + (event.size > 256 ? "…" : "")), " from ", foreign(event.sender ?? event.source)];
    case "conflict": return [who(), ` is also claimed by ${visible(event.other)}, which was refused`];
    case "isolated": return ["no other member is reachable"];
    case "declared_dead": return ["other members had declared this node dead"];
    case "healed": return [`members back: ${event.returned}, still missing: ${event.missing}`];
    case "migrated": return [`${event.kind}: ${event.step}, requested by ${visible(event.by)}`];
    case "log": return [visible(event.level ? `${event.level}: ${event.text}` : event.text)];
    case "update": return [who(), ` ${visible(event.meta)}`];
    default: return event.name === undefined ? [] : [who(), ` ${visible(event.endpoint ?? "")}`];
  }
}
