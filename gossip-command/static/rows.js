// Puts the rows of a table in order. An element loses the focus when it is moved, so the others move around it.

/** Makes `rows` the children of `body`. If the row with the focus is not among them, `fallback` gets the focus. */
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
