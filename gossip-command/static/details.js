// The details of one member: its record, why it is in its state, and what the doctor finds.

import { blockage, stateOf } from "./members.js";
import { request } from "./request.js";
import { enable, isEnabled } from "./rows.js";
import { $, agentOption, clock, el, say, shellWord, trip, visible, visibleLines } from "./text.js";

const PERIOD = 3000; // milliseconds between requests for the explanation
const EVENTS = 6;
const UNKNOWN = "not known";
const MARKS = { ok: "✓", failed: "✗", unknown: "?" };

export class Details {
  /** `find` gives `{pool, member, own, started, isStale, isOlder}` for a name; `changed` is called when another member is shown, or none. */
  constructor({ find, events, local, changed }) {
    Object.assign(this, { find, events, local, changed });
    this.dialog = $("details");
    this.name = null;
    // What the explanation and the diagnosis describe. When that changes, they go, and late answers are dropped.
    this.explained = null;
    this.examined = null;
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
      if (isEnabled($("examine"))) this.examine();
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
    this.latest = null;
    this.dropExplanation(null);
    this.dropDiagnosis(null);
    this.draw();
    this.changed(name);
  }

  dropExplanation(subject) {
    this.explained = { subject };
    this.askedAt = -Infinity;
    drawWhy("");
  }

  dropDiagnosis(subject) {
    this.examined = { subject, state: null };
    $("found").replaceChildren();
    enable($("examine"), true);
  }

  /** Updates the dialog. */
  draw() {
    if (this.name === null) return;
    const found = this.find(this.name);
    if (!found) return this.drawUnknown();
    const { pool, member, own, started, isStale, isOlder } = found;
    const restart = this.events.of(pool, member.name, Infinity).find(({ event }) => ["join", "restart"].includes(event));
    const life = [started, pool, member.endpoint, restart?.time, ["dead", "left"].includes(member.state)].join();
    const condition = [life, stateOf(member), member.isLost].join();
    if (condition !== this.explained.subject) this.dropExplanation(condition);
    // A diagnosis is most useful while suspicions come and go, so these only grey it out.
    if (life !== this.examined.subject) this.dropDiagnosis(life);
    $("found").classList.toggle("outdated", (this.examined.state ?? member.state) !== member.state);
    say($("details-title").firstChild, visible(member.name));
    drawFacts({
      state: stateOf(member) + (member.name === own ? ", this node" : "") + (isStale ? ", when the agent last answered" : ""),
      since: member.since ? new Date(this.local(member.since)).toLocaleString() + (isOlder ? " or earlier" : "") : UNKNOWN,
      address: member.endpoint,
      "round trip": blockage(member) || (member.rtt_ms > 0 ? trip(member.rtt_ms) : "not measured"),
      ...(member.isLost ? { "round trip": UNKNOWN, metadata: UNKNOWN, incarnation: UNKNOWN, protocol: UNKNOWN } : {
        metadata: member.meta || "none",
        incarnation: member.incarnation,
        protocol: `uses ${member.protocol[2]}, supports ${member.protocol[0]} to ${member.protocol[1]}`,
      }),
    });
    const lately = this.events.of(pool, member.name, EVENTS);
    if (lately[0] !== this.latest) {
      this.latest = lately[0];
      this.askedAt = -Infinity;
      $("lately").replaceChildren(...lately.map((event) => this.events.line([event])));
    }
    $("lately-title").hidden = !lately.length;
    $("doctor").hidden = member.name === own;
    // The doctor cannot look up the name of a lost member.
    const known = member.isLost ? member.endpoint : member.name;
    const target = known.startsWith("-") ? "NAME" : shellWord(known, "NAME");
    say($("no-doctor").lastElementChild, `gossip doctor ${target} --pool ${pool}${agentOption(this.access?.control)}`);
    if (member.isLost) drawWhy("This member was lost before this node started. Other members have reported only its name and address.");
    else if (!isStale && performance.now() - this.askedAt > PERIOD) this.explain(pool, member.name);
    if (!this.access) this.ask();
  }

  /** A restarted agent knows nothing of the members that ended while it was down. */
  drawUnknown() {
    if (this.explained.subject !== null) this.dropExplanation(null);
    this.dropDiagnosis(null);
    say($("details-title").firstChild, visible(this.name));
    drawFacts({ state: "unknown" });
    drawWhy("The agent does not list this member any more. It may have ended while the agent was not running.");
    $("doctor").hidden = true;
  }

  async explain(pool, name) {
    const { explained } = this;
    this.askedAt = performance.now();
    const [isDone, answer] = await request(`explain?pool=${pool}&to=${encode(name)}`);
    // Text that the user has selected stays until the state changes. The heading shows its time.
    const selection = getSelection();
    const isCopied = $("why").textContent !== "" && !selection.isCollapsed && selection.containsNode($("why"), true);
    if (explained !== this.explained || isCopied) return;
    drawWhy(visibleLines(isDone ? answer.text : answer), isDone && this.local(answer.time));
  }

  /** Whether this reader may run the doctor; checked again after a reconnect. */
  async ask() {
    this.access = { allowed: false, with_token: false };
    const [isDone, access] = await request("doctor");
    if (isDone) this.access = access;
    const { allowed, with_token, control, demo } = this.access;
    $("examine").hidden = !allowed && !with_token;
    $("token-field").hidden = allowed || !with_token;
    $("no-doctor").hidden = allowed || with_token || !control;
    $("no-commands").hidden = allowed || with_token || Boolean(control || demo) || !isDone;
    this.draw();
  }

  async examine() {
    const found = this.find(this.name);
    if (!found) return;
    const { pool, member } = found;
    const { examined } = this;
    const begun = Date.now();
    examined.state = null;
    this.token = $("token").value || this.token;
    const headers = { "Content-Type": "application/json", ...(this.token && { Authorization: `Bearer ${this.token}` }) };
    enable($("examine"), false);
    $("found").replaceChildren(el("p", { className: "quiet", textContent: "Checking the connection. This takes a few seconds." }));
    const [isDone, answer, status] = await request("doctor", { method: "POST", headers, body: JSON.stringify({ pool, to: member.name }) });
    if (status === 401) {
      this.token = "";
      $("token-field").hidden = false;
      $("token").focus();
    }
    if (examined !== this.examined) return;
    enable($("examine"), true);
    if (!isDone) return $("found").replaceChildren(el("p", { className: "bad", textContent: visible(answer) }));
    examined.state = member.state;
    const when = `Checked at ${clock(begun)}, when the member's state was ${stateOf(member)}.`;
    $("found").replaceChildren(el("p", { className: "quiet", textContent: when }), ...findings(answer));
    this.draw();
  }
}

function drawWhy(text, time) {
  say($("why"), text);
  say($("why-time"), time ? `, as of ${clock(time)}` : "");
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
