// Formatting. Text from the network is put into the page as text, never as markup.

export const $ = (id) => document.getElementById(id);

export const STATES = ["alive", "suspect", "dead", "left"];

/** Links from earlier versions, and users of Serf and Consul, say "failed" for "dead". */
export const FAILED = "failed";

export function el(name, properties = {}, ...children) {
  const element = Object.assign(document.createElement(name), properties);
  element.append(...children);
  return element;
}

const code = (c) => `\\u{${c.codePointAt(0).toString(16)}}`;

/** Joiners after other letters than ASCII, and the tags of a region's flag, are part of the text. */
const HIDDEN = /(\u{1f3f4}[\u{e0061}-\u{e007a}]{4,6}\u{e007f}|(?<=[^\p{ASCII}\p{C}])[\u200c\u200d])|[\p{C}\u2028\u2029]/gu;

/** Escapes control characters, so that text from the network cannot hide or reverse anything. */
export const visible = (text) =>
  String(text).replace(HIDDEN, (found, text) => text ?? code(found))
    // Marks that pile up would cover the lines above and below.
    .replace(/(\p{M}{4})(\p{M}+)/gu, (_, few, more) => few + [...more].map(code).join(""));

/** The beginning of a text. */
export function shorten(text, most) {
  const letters = [...text];
  return letters.length > most ? `${letters.slice(0, most - 1).join("")}…` : text;
}

/** The same for several lines. */
export const visibleLines = (text) => text.split("\n").map(visible).join("\n");

export const foreign = (text, kind = "bdi") => el(kind, { className: "foreign", textContent: visible(text) });

/** Changes an element's text only if it differs: that keeps a selection, and costs nothing. */
export function say(element, value) {
  if (element.textContent !== value) element.textContent = value;
}

/** Fills a notice. `brief` stays in view when the page scrolls, so it must be short; the `advice` scrolls away. */
export function notify(notice, brief, advice = "") {
  say(notice.firstElementChild, brief);
  say(notice.lastElementChild, advice);
}

export function span(milliseconds) {
  const seconds = Math.max(0, Math.floor(milliseconds / 1000));
  for (const [unit, size] of [["d", 86400], ["h", 3600], ["min", 60]]) {
    if (seconds >= size) return `${Math.floor(seconds / size)} ${unit}`;
  }
  return `${seconds} s`;
}

export function trip(milliseconds) {
  if (milliseconds >= 1000) return `${(milliseconds / 1000).toFixed(2)} s`;
  return `${milliseconds.toFixed(milliseconds < 10 ? 2 : milliseconds < 100 ? 1 : 0)} ms`;
}

/** The time of day, and the date unless it is today's. */
export function clock(milliseconds) {
  const at = new Date(milliseconds);
  if (at.toDateString() === new Date().toDateString()) return at.toLocaleTimeString([], { hourCycle: "h23" });
  return at.toLocaleString([], { month: "short", day: "numeric", hour: "2-digit", minute: "2-digit", hourCycle: "h23" });
}

/** The text as one word of a command line, or the placeholder if shells would not agree on its quotes. */
export function shellWord(text, placeholder) {
  if (/^[\w./:@-]+$/.test(text)) return text;
  return /['\\]| {2}/.test(text) || visible(text) !== text ? placeholder : `'${text}'`;
}

/** The option with which a command finds this agent among those of its host. */
export const agentOption = (control) => (control ? ` --agent ${shellWord(control, "SOCKET")}` : "");
