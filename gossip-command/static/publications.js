// The row for publish/subscribe. It stays hidden until this node publishes, or some member subscribes.

import { Curve, count, restart } from "./numbers.js";
import { $ } from "./text.js";

// In the order of the columns of `publication_history`.
const RATES = [
  ["received", "publications_received"], ["published", "publications_sent"],
];
const GAUGES = [
  ["subscriptions", "subscriptions"], ["subscribing members of the pool", "subscribers"],
  ["bytes in the publisher's log", "publication_log_bytes"],
];
const LOSSES = [
  ["dropped for a slow member", "publications_unsent"], ["dropped for a slow reader", "publications_unread"],
  ["“publications lost” events", "publications_lost_events"],
];

export class Publications {
  constructor() {
    this.curves = RATES.map(([title, key]) => new Curve($("publication-rates"), title, key));
  }

  /** Starts over for a pool; `history` is `[time, received, published]` of each second before. */
  reset(history = []) {
    restart(this.curves, history);
  }

  /** Shows the latest counters. */
  take(time, stats) {
    const value = (key) => stats[key] ?? 0;
    $("publications").hidden = ![...RATES, ...GAUGES, ...LOSSES].some(([, key]) => value(key));
    for (const curve of this.curves) curve.take(time, value(curve.key));
    $("publication-gauges").replaceChildren(...GAUGES.map(([title, key]) => count(title, value(key), "")));
    $("publication-losses").replaceChildren(...LOSSES.map(([title, key]) => count(title, value(key), value(key) ? "some" : "")));
  }
}
