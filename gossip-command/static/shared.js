// Runs once for all tabs of a browser, and passes the agent's events on to them.

const tabs = new Set();
let source = null;

function tell(kind, data) {
  for (const tab of tabs) tab.postMessage([kind, data]);
}

/** Reconnects, so that a new tab gets a snapshot; the others get it, too. */
function follow({ url, kinds }) {
  source?.close();
  const own = new EventSource(url);
  source = own;
  for (const kind of kinds) own.addEventListener(kind, ({ data }) => tell(kind, data));
  own.onerror = () => tell("error", own.readyState);
}

self.onconnect = ({ ports: [tab] }) => {
  tab.onmessage = ({ data: wish }) => {
    if (!wish) return tabs.delete(tab);
    tabs.add(tab);
    follow(wish);
  };
};
