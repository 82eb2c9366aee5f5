// Keeps the selection in the URL, so that a filtered page can be bookmarked and shared.

const PAUSE = 300; // milliseconds; browsers refuse an address that changes too often

let waiting = null;

/** The selection in the URL, each part as text: `pool`, `state`, `filter`, `sort`, `events`, `member`. */
export const asked = () => Object.fromEntries(new URLSearchParams(location.search));

/** Writes the selection to the URL; parts without a value are left out. */
export function keep(parts) {
  const query = new URLSearchParams(Object.entries(parts).filter(([, value]) => value)).toString();
  const wanted = query ? `?${query}` : location.pathname;
  clearTimeout(waiting);
  if (wanted === (location.search || location.pathname)) return;
  waiting = setTimeout(() => history.replaceState(null, "", wanted), PAUSE);
}
