// Keeps the focus while the page changes. An element loses it when it is moved, hidden or disabled.

/** Makes `rows` the children of `body`, and moves them around the row with the focus. If that row goes, `fallback` gets the focus. */
export function arrange(body, rows, fallback) {
  const hasFocus = (row) => row.contains(document.activeElement);
  const wanted = new Set(rows);
  for (const row of [...body.children].filter((one) => !wanted.has(one))) {
    if (hasFocus(row)) fallback.focus({ preventScroll: true });
    row.remove();
  }
  let next = body.firstElementChild;
  for (const row of rows) {
    // The rows that this skips come later in the order, and move behind it when their turn comes.
    if (row === next || hasFocus(row)) next = row.nextElementSibling;
    else body.insertBefore(row, next);
  }
}

/** Unlike the attribute `disabled`, this lets a button keep the focus. Its listener must check `isEnabled`. */
export const enable = (button, isOn) => button.setAttribute("aria-disabled", !isOn);

export const isEnabled = (button) => button.getAttribute("aria-disabled") !== "true";

/** From now on, if the element with the focus is hidden, the heading of its dialog or its section gets the focus. */
export function guardFocus() {
  new MutationObserver(() => {
    const hidden = document.activeElement?.closest("[hidden]");
    if (!hidden) return;
    const section = hidden.closest('[tabindex="-1"]:not([hidden], [hidden] *)') ?? document.querySelector("main");
    (hidden.closest("dialog")?.querySelector("h2") ?? section).focus({ preventScroll: true });
  }).observe(document.body, { subtree: true, attributeFilter: ["hidden"] });
}
