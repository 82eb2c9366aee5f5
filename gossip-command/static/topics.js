// The topics of all members. The agent asks the members for each response, so a hidden page doesn't poll.

import { request } from "./request.js";
import { arrange } from "./rows.js";
import { $, clock, el, foreign, say, trip, visible } from "./text.js";

const ROWS = 100;
const PERIOD = 2000; // milliseconds
const TIMEOUT = 60000;
const FAILURES = ["failed", "late", "not_taken"];

export class Topics {
  /** `choose` opens a member, and `changed` is called when there are new rows. */
  constructor(choose, changed) {
    this.choose = choose;
    this.changed = changed;
    this.pool = null;
    this.rows = [];
    this.poolOfRows = null;
    this.loaded = 0; // when the rows arrived
    this.drawn = new Map(); // the elements, by member and topic
    this.problem = "";
    this.turn = 0;
  }

  /** Polls the topics of this pool; with `null`, stops and keeps the last rows. */
  follow(pool) {
    if (pool === this.pool) return;
    this.pool = pool;
    this.turn++;
    if (pool === null) return;
    if (pool !== this.poolOfRows) Object.assign(this, { rows: [], problem: "" });
    this.poolOfRows = pool;
    this.poll(this.turn);
  }

  async poll(turn) {
    if (turn !== this.turn) return;
    if (!document.hidden) {
      const [isDone, answer] = await request(`topics.json?pool=${this.pool}`, { signal: AbortSignal.timeout(TIMEOUT) });
      if (turn !== this.turn) return;
      this.problem = isDone ? "" : `Cannot refresh the topics: ${visible(answer)}`;
      if (isDone) Object.assign(this, { rows: answer.topics, loaded: Date.now() });
      else if (this.rows.length) this.problem += `. These figures are of ${clock(this.loaded)}.`;
      this.changed();
    }
    setTimeout(() => this.poll(turn), PERIOD);
  }

  /** Whether the pool uses requests. Otherwise the table would only list members that can't answer. */
  get isUsed() {
    return this.rows.some((row) => row.state !== "unknown") || (this.rows.length > 0 && !$("topics").hidden);
  }

  /** `gone` has the names of former members, whose last reports are no longer true. */
  draw(gone) {
    this.rows = this.rows.filter((row) => !gone.has(row.member));
    $("topic-rows").classList.toggle("outdated", Boolean(this.problem));
    const isHidden = !this.isUsed && !this.problem;
    const troubled = this.rows.filter((row) => row.troubled).length;
    say($("topics-troubled"), troubled ? `${troubled} of ${this.rows.length} in trouble` : "");
    say($("topics-more"), this.problem || (this.rows.length > ROWS ? `${ROWS} of ${this.rows.length}; gossip topics lists all` : ""));
    const before = this.drawn;
    this.drawn = new Map();
    for (const topic of this.isUsed ? this.rows.slice(0, ROWS) : []) {
      const key = JSON.stringify([topic.member, topic.topic]);
      this.drawn.set(key, before.get(key) ?? this.emptyRow());
      fill(this.drawn.get(key), topic);
    }
    arrange($("topic-rows"), [...this.drawn.values()], $(isHidden ? "pool" : "topics"));
    $("topics").hidden = isHidden;
  }

  emptyRow() {
    const button = el("button", { type: "button", className: "name" }, foreign(""));
    const figures = [...$("topics").querySelectorAll("th.figure")].map((head) => {
      const cell = el("td", { className: "figure" });
      cell.dataset.label = head.textContent;
      return cell;
    });
    const row = el("tr", {}, el("td"), el("td", {}, button), el("td", { className: "topic" }, foreign("")), ...figures, el("td", { className: "note" }, foreign("")));
    button.addEventListener("click", () => this.choose(row.dataset.member));
    return row;
  }
}

function tone({ state, troubled }) {
  if (!troubled) return state === "ok" ? "good" : "calm";
  return state === "slow" || state === "unknown" ? "warn" : "bad";
}

function fill(row, topic) {
  const [state, member, name, ...figures] = row.children;
  const note = figures.pop();
  Object.assign(row.dataset, { member: topic.member, state: topic.state });
  state.className = `verdict ${tone(topic)}`;
  say(state, topic.state.replace("_", " "));
  say(member.querySelector("bdi"), visible(topic.member));
  say(name.firstChild, topic.topic === "" ? "(other topics)" : visible(topic.topic ?? "–"));
  say(note.firstChild, visible(topic.reason ?? ""));
  ["rate", "replied", ...FAILURES, "unfinished", "mean_ms", "longest_ms"].forEach((field, index) => {
    say(figures[index], figure(field, topic[field]));
    figures[index].classList.toggle("bad", FAILURES.includes(field) && topic[field] > 0);
  });
}

function figure(field, value) {
  if (value === null) return "–";
  if (field === "rate") return `${value.toFixed(value > 0 && value < 1 ? 2 : 1)}/s`;
  return field.endsWith("_ms") ? trip(value) : value.toLocaleString();
}
