// The details of one member: its record, why it is in its state, and what the doctor finds.

import { blockage } from "./members.js";
import { request } from "./request.js";
import { $, agentOption, el, say, shellWord, trip, visible, visibleLines } from "./text.js";

const PERIOD = 3000; // milliseconds between requests for the explanation
const EVENTS = 6;
const MARKS = { ok: "✓", failed: "✗", unknown: "?" };

export class Details {
  /** `find` gives `{pool, member, own, isStale, isOlder}` for a name; `changed` is called when another member is shown, or none. */
  constructor({ find, events, local, changed }) {
    Object.assign(this, { find, events, local, changed });
    this.dialog = $("details");
    this.name = null;
    this.asking = 0; // counts members that were opened: an answer for an earlier one is dropped
    this.askedAt = -Infinity;
    this.access = null;
    this.token = "";
    // The dialog is also the target of clicks on its padding, and at the end of a selection.
    this.dialog.addEventListener("pointerdown", ({ clientX: x, clientY: y }) => {
      const { left, right, top, bottom } = this.dialog.getBoundingClientRect();
      this.isPressedOutside = x < left || x > right || y < top || y > bottom;
    });
    this.dialog.addEventListener("click", (event) => event.target === this.dialog && this.isPressedOutside && this.dialog.close());
    this.dialog.addEventListener("close", () => {
      this.show(null);
      // The row that opened the dialog may be gone.
      if (document.activeElement === document.body || this.dialog.contains(document.activeElement)) $("members").focus({ preventScroll: true });
    });
    $("doctor").addEventListener("submit", (event) => {
      event.preventDefault();
      this.examine();
    });
  }

  /** Opens the details of a member, if there is one of that name. */
  open(name) {
    if (name === null || !this.find(name)) return;
    this.show(name);
    if (!this.dialog.open) this.dialog.showModal();
  }

  show(name) {
    if (name === this.name) return;
    this.name = name;
    this.asking++;
    this.askedAt = -Infinity;
    this.latest = null;
    $("why").textContent = "";
    $("found").replaceChildren();
    $("examine").disabled = false;
    this.draw();
    this.changed(name);
  }

  /** Updates the dialog. */
  draw() {
    if (this.name === null) return;
    const found = this.find(this.name);
    if (!found) return this.drawUnknown();
    const { pool, member, own, isStale, isOlder } = found;
    say($("details-title").firstChild, visible(member.name));
    drawFacts({
      state: member.state + (member.name === own ? ", this node" : "") + (isStale ? ", when the agent last answered" : ""),
      since: member.since ? new Date(this.local(member.since)).toLocaleString() + (isOlder ? " or earlier" : "") : "not known",
      address: member.endpoint,
      "round trip": blockage(member) || (member.rtt_ms > 0 ? trip(member.rtt_ms) : "not measured"),
      metadata: member.meta || "none",
      incarnation: member.incarnation,
      protocol: `uses ${member.protocol[2]}, supports ${member.protocol[0]} to ${member.protocol[1]}`,
    });
    const lately = this.events.of(pool, member.name, EVENTS);
    if (lately[0] !== this.latest) {
      this.latest = lately[0];
      this.askedAt = -Infinity;
      $("lately").replaceChildren(...lately.map((event) => this.events.line([event])));
    }
    $("lately-title").hidden = !lately.length;
    $("doctor").hidden = member.name === own;
    const target = member.name.startsWith("-") ? "NAME" : shellWord(member.name, "NAME");
    say($("no-doctor").lastElementChild, `gossip doctor ${target} --pool ${pool}${agentOption(this.access?.control)}`);
    if (!isStale && performance.now() - this.askedAt > PERIOD) this.explain(pool, member.name);
    if (!this.access) this.ask();
  }

  /** A restarted agent knows nothing of the members that ended while it was down. */
  drawUnknown() {
    this.asking++;
    this.askedAt = -Infinity;
    drawFacts({ state: "unknown" });
    say($("why"), "The agent does not list this member any more. It may have ended while the agent was not running.");
    $("doctor").hidden = true;
    $("examine").disabled = false;
  }

  async explain(pool, name) {
    const asking = this.asking;
    this.askedAt = performance.now();
    const [isDone, answer] = await request(`explain?pool=${pool}&to=${encode(name)}`);
    // Don't replace text that the user has selected.
    const selection = getSelection();
    const isCopied = !selection.isCollapsed && selection.containsNode($("why"), true);
    if (asking !== this.asking || isCopied) return;
    say($("why"), visibleLines(isDone ? answer.text : answer));
  }

  /** Whether this reader may run the doctor; checked again after a reconnect. */
  async ask() {
    this.access = { allowed: false, with_token: false };
    const [isDone, access] = await request("doctor");
    if (isDone) this.access = access;
    const { allowed, with_token, control } = this.access;
    $("examine").hidden = !allowed && !with_token;
    $("token-field").hidden = allowed || !with_token;
    $("no-doctor").hidden = allowed || with_token || !control;
    $("no-commands").hidden = allowed || with_token || Boolean(control) || !isDone;
    this.draw();
  }

  async examine() {
    const found = this.find(this.name);
    if (!found) return;
    const { pool, member } = found;
    const asking = this.asking;
    this.token = $("token").value || this.token;
    const headers = { "Content-Type": "application/json", ...(this.token && { Authorization: `Bearer ${this.token}` }) };
    $("examine").disabled = true;
    $("found").replaceChildren(el("p", { className: "quiet", textContent: "Checking the connection. This takes a few seconds." }));
    const [isDone, answer, status] = await request("doctor", { method: "POST", headers, body: JSON.stringify({ pool, to: member.name }) });
    if (status === 401) {
      this.token = "";
      $("token-field").hidden = false;
      $("token").focus();
    }
    if (asking !== this.asking) return;
    $("examine").disabled = false;
    $("found").replaceChildren(...(isDone ? findings(answer) : [el("p", { className: "bad", textContent: visible(answer) })]));
  }
}

/** Shows these facts, and hides the others. */
function drawFacts(facts) {
  const list = $("details-facts");
  for (const [key, value] of Object.entries(facts)) {
    let fact = list.querySelector(`[data-fact="${key}"]`);
    if (!fact) {
      fact = el("dd", { className: `foreign ${["address", "metadata"].includes(key) ? "mono" : ""}` });
      fact.dataset.fact = key;
      list.append(el("dt", { textContent: key }), fact);
    }
    say(fact, visible(value));
  }
  for (const fact of list.querySelectorAll("dd")) fact.hidden = fact.previousSibling.hidden = !(fact.dataset.fact in facts);
}

function findings({ healthy, findings, warnings, checks }) {
  const tone = healthy ? "good" : "bad";
  const check = ({ kind, result, detail }) => el("li", { className: result }, el("span", { className: "mark", textContent: MARKS[result] ?? "?" }),
    el("b", { textContent: kind.replaceAll("_", " ") }), el("span", { className: "foreign", textContent: visible(detail) }));
  return [
    ...Object.values(findings).map((meaning) => el("p", { className: tone, textContent: visible(meaning) })),
    ...warnings.map((warning) => el("p", { className: "warn", textContent: visible(warning) })),
    el("ul", { className: "checks" }, ...checks.map(check)),
  ];
}

/** Encodes a name for a URL. Lone surrogates stand for bytes that aren't UTF-8. */
const encode = (name) =>
  [...name].map((c) => (/^[\udc80-\udcff]$/.test(c) ? `%${(c.charCodeAt(0) & 0xff).toString(16)}` : encodeURIComponent(c))).join("");
