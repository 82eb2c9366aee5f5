// The read token. It arrives in the URL, and moves to the browser's storage, so that an address can be shared without it.
// A cookie would also go to the servers of other users on this host, because cookies ignore the port (RFC 6265, 8.5).

import { visible } from "./text.js";

const NAME = `token of ${new URL(".", location).pathname}`; // a proxy may serve several agents under one origin
let unsaved = null; // the token, if the user has blocked the storage

function token() {
  try {
    return unsaved ?? localStorage.getItem(NAME);
  } catch {
    return null;
  }
}

const add = (path, secret) => `${path}${path.includes("?") ? "&" : "?"}token=${encodeURIComponent(secret)}`;

export const hasToken = () => Boolean(token());

export const withToken = (path) => (hasToken() ? add(path, token()) : path);

/** What to tell the user if the agent has refused to let this page read, and otherwise `null`. */
export function refusal(status, answer) {
  if (status === 403 || status === 421) return `The agent refuses this page: ${visible(answer)}.`;
  if (status !== 401) return null;
  const cause = hasToken() ? "The agent no longer accepts this page's token, so the page needs the new URL." : "This page needs the agent's current token.";
  return `${cause} Run gossip dashboard on the agent's machine, and open the URL that it prints.`;
}

async function takeFromAddress() {
  const address = new URL(location);
  const given = address.searchParams.get("token");
  if (!given) return;
  address.searchParams.delete("token");
  history.replaceState(null, "", address);
  // An outdated link must not replace the token that the other tabs are using.
  const response = await fetch(add("doctor", given)).catch(() => null);
  if (response?.status === 401) return;
  try {
    localStorage.setItem(NAME, given);
  } catch {
    unsaved = given;
  }
}

await takeFromAddress();
