// Traffic of the last minute, queues and drops.

import { make } from "./cluster.js";

export const SECONDS = 60;
const RATES = [
  ["datagrams in", "packets_received"], ["datagrams out", "packets_sent"],
];
// Title, counter of the length, and counter of the limit if the core reports one.
const QUEUES = [
  ["datagrams for the pool", "inbox", null], ["membership updates to gossip", "broadcasts_queued", null],
  ["messages to gossip", "broadcasts_user", "broadcasts_limit"], ["events for the application", "delegate", null],
  ["streams open", "streams_inbound", null],
];
// Of the pool, then of the port.
const DROPS = [
  ["datagrams dropped: inbox full", "inbox_dropped"], ["datagrams not sent: socket full", "send_dropped"],
  ["refused: malformed, wrong key or label", "refused"], ["refused: address not allowed", "sources_refused"],
  ["messages dropped: event queue full", "messages_dropped"], ["broadcasts refused", "broadcasts_refused"],
  ["streams failed", "streams_failed"], ["unanswered probes", "probes_failed"],
  ["probes that only TCP answered", "probes_saved_by_stream"], ["name conflicts", "conflicts"],
  ["callback errors", "callback_errors"], ["stalls of this process", "stalls"],
];
const PORT_DROPS = [
  ["port: unknown pool", "packets_unknown_pool"], ["port: no receiver for datagrams", "packets_no_receiver"],
  ["port: connections over the limit", "connections_over_limit"], ["port: backlog of a listener full", "connections_listener_full"],
  ["port: send errors", "send_errors"],
];

export class Numbers {
  constructor(rates, queues, drops) {
    this.lists = { queues, drops };
    this.curves = RATES.map(([title, key]) => new Curve(rates, title, key));
    this.pool = null;
  }

  /** Starts over for a pool; `history` is `[time, packets received, packets sent]` of each second before. */
  reset(pool, history = []) {
    this.pool = pool;
    restart(this.curves, history);
  }

  /** Shows the latest counters. */
  take(pool, time, stats, port) {
    if (pool !== this.pool) return;
    for (const curve of this.curves) curve.take(time, stats[curve.key]);
    this.lists.queues.replaceChildren(...QUEUES.map(([title, key, limit]) => meter(title, stats[key] ?? 0, limit && stats[limit])));
    const drops = [...DROPS.map(([title, key]) => [title, stats[key]]), ...PORT_DROPS.map(([title, key]) => [title, port[key]])];
    const known = drops.filter(([, value]) => value !== undefined);
    this.lists.drops.replaceChildren(...known.filter(([, value]) => value > 0).map(([title, value]) => count(title, value)));
    const none = known.filter(([, value]) => value === 0).length;
    if (none) this.lists.drops.append(item("", `${none === known.length ? "nothing" : "nothing else"} so far`));
  }
}

/** Redraws curves from a history, whose rows have a time and then one total for each curve. */
export function restart(curves, history) {
  curves.forEach((curve, index) => {
    curve.reset();
    for (const moment of history) curve.add(Date.parse(moment[0]), moment[index + 1]);
    curve.draw();
  });
}

/** A counter's rate over the last minute. */
export class Curve {
  constructor(parent, title, key) {
    this.key = key;
    this.value = document.createElement("b");
    const caption = document.createElement("figcaption");
    caption.append(title, this.value);
    this.area = make("path", { class: "area" });
    this.line = make("path", { class: "line" });
    const svg = make("svg", { viewBox: `0 0 ${SECONDS - 1} 30`, preserveAspectRatio: "none", "aria-hidden": "true" }, this.area, this.line);
    const figure = document.createElement("figure");
    figure.append(caption, svg);
    parent.append(figure);
    this.reset();
  }

  reset() {
    this.before = null;
    this.rates = [];
  }

  take(time, total) {
    this.add(time, total);
    this.draw();
  }

  add(time, total) {
    const seconds = this.before && (time - this.before.time) / 1000;
    if (seconds >= 0.2) {
      this.rates.push(Math.max(0, (total - this.before.total) / seconds));
      this.rates = this.rates.slice(-SECONDS);
    }
    if (!this.before || seconds >= 0.2) this.before = { time, total };
  }

  draw() {
    const last = this.rates.at(-1);
    this.value.textContent = last === undefined ? "–" : `${last < 10 ? last.toFixed(1) : Math.round(last)}/s`;
    const top = Math.max(...this.rates, 1);
    // The samples fill the whole width, also during the first minute. A single one is a level line.
    const rates = this.rates.length === 1 ? [last, last] : this.rates;
    const step = (SECONDS - 1) / Math.max(rates.length - 1, 1);
    const points = rates.map((rate, index) => `${(index * step).toFixed(2)} ${(28 - (26 * rate) / top).toFixed(2)}`);
    this.line.setAttribute("d", points.length > 1 ? `M${points.join("L")}` : "");
    this.area.setAttribute("d", points.length > 1 ? `M0 30L${points.join("L")}L${SECONDS - 1} 30Z` : "");
  }
}

function meter(title, value, limit) {
  const row = item("", title);
  const bar = document.createElement("span");
  bar.className = "bar";
  const filled = document.createElement("i");
  // Without a known limit, a bar that is full at a thousand.
  filled.style.width = `${Math.min(100, (100 * value) / (limit || 1000))}%`;
  bar.append(filled);
  bar.ariaHidden = "true";
  const shown = document.createElement("b");
  shown.textContent = limit ? `${value} of ${limit}` : value.toLocaleString();
  row.append(bar, shown);
  return row;
}

/** A row of a list of counts. The class `some` marks it as trouble. */
export function count(title, value, className = "some") {
  const row = item(className, title);
  const shown = document.createElement("b");
  shown.textContent = value.toLocaleString();
  row.append(shown);
  return row;
}

function item(className, title) {
  const row = document.createElement("li");
  row.className = className;
  const name = document.createElement("span");
  name.textContent = title;
  row.append(name);
  return row;
}
