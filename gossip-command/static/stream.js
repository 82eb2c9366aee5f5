// The agent's events. Browsers allow six connections to one host, so the tabs of a browser share one.

import { withToken } from "./token.js";

export class Stream {
  /** Calls `take` with the kind and the data of each event, and `lost` when the agent does not answer. */
  constructor(kinds, take, lost) {
    this.kinds = kinds;
    this.take = take;
    this.lost = lost;
    this.isClosed = false;
    if (typeof SharedWorker === "undefined") return;
    const worker = new SharedWorker("shared.js");
    this.tab = worker.port;
    this.tab.onmessage = ({ data: [kind, data] }) => this.heard(kind, data);
    worker.onerror = () => {
      this.tab = null;
      this.follow();
    };
    addEventListener("pagehide", () => this.tab?.postMessage(null));
    addEventListener("pageshow", (event) => event.persisted && this.follow());
  }

  /** Reconnects: the agent sends a snapshot, then events. */
  follow() {
    this.isClosed = false;
    const url = withToken("events");
    if (this.tab) return this.tab.postMessage({ url, kinds: this.kinds });
    this.source?.close();
    this.source = new EventSource(url);
    for (const kind of this.kinds) this.source.addEventListener(kind, ({ data }) => this.heard(kind, data));
    this.source.onerror = () => this.heard("error", this.source.readyState);
  }

  heard(kind, data) {
    if (kind !== "error") return this.take(kind, JSON.parse(data));
    // The browser reconnects by itself after a broken connection, but not after an error status.
    this.isClosed = data === EventSource.CLOSED;
    this.lost();
  }
}
