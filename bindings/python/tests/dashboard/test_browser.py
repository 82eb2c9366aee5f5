"""The page of the agent, in a browser: what people see, and how soon."""

import importlib.util
import os
import shutil
import signal
import sys
from collections.abc import Iterator
from contextlib import closing
from datetime import datetime
from pathlib import Path
from typing import Any

import gossip
import pytest
from cli import COMMAND, FAST_POOL, AgentProcess, environment
from conftest import MakeNode
from rig.pausing import freeze
from rig.process import Drained
from support import DEADLINE, ROOT, eventually, pool_config

from .agents import OPEN, PATIENT, TOKEN, encoded, join, order, snapshot
from .agents import served as served
from .front import Front

pytestmark = pytest.mark.slow

# The headless shell has no user interface to draw, and needs much less CPU time.
BROWSERS = ("chromium-headless-shell", "chromium", "chromium-browser", "google-chrome")
CHROMIUM = next(filter(None, map(shutil.which, BROWSERS)), None)
FLAGS = [
    "--headless", "--no-sandbox", "--disable-gpu", "--disable-quic", "--no-first-run",
    "--disable-background-networking", "--disable-component-update", "--disable-sync",
]  # fmt: skip
PICTURES = Path(os.environ.get("CARGO_TARGET_DIR") or ROOT / "target") / "dashboard"
WAIT = DEADLINE * 1000
SOON = 5.0
"""Seconds in which the page shows what the agent was told; a loaded machine takes most of them."""
HOSTILE = '<img src=x onerror="alert(1)">'
SCRIPT = "</script><script>alert(2)</script>\u202e"

# Notes when each member was first shown in each state.
OBSERVE = """
window.shown = {};
const note = () => {
  for (const row of document.querySelectorAll("#rows tr"))
    window.shown[`${row.dataset.name} ${row.dataset.state}`] ??= Date.now();
};
new MutationObserver(note).observe(document, { subtree: true, childList: true, attributes: true });
"""

CONTRAST = """() => {
  const style = getComputedStyle(document.documentElement);
  const light = (name) => {
    const [r, g, b] = style.getPropertyValue(name).trim().slice(1).match(/../g)
      .map((hex) => parseInt(hex, 16) / 255).map((v) => (v <= 0.03928 ? v / 12.92 : ((v + 0.055) / 1.055) ** 2.4));
    return 0.2126 * r + 0.7152 * g + 0.0722 * b;
  };
  const ratio = (a, b) => (Math.max(a, b) + 0.05) / (Math.min(a, b) + 0.05);
  const names = ["--text", "--quiet", "--accent", "--alive", "--suspect", "--dead", "--left"];
  return Object.fromEntries(names.map((name) => [name, ratio(light(name), light("--card"))]));
}"""

# What reaches beyond the screen, and is in no part that scrolls by itself.
TOO_WIDE = """() => {
  const width = document.documentElement.clientWidth;
  const scrolls = (element) => element && (getComputedStyle(element).overflowX !== "visible" || scrolls(element.parentElement));
  return [...document.querySelectorAll("body *")]
    .filter((element) => element.getBoundingClientRect().right > width + 1 && !scrolls(element.parentElement))
    .map((element) => `${element.tagName} ${element.id} ${element.className}`);
}"""


@pytest.fixture(scope="module")
def browser() -> Iterator[Any]:
    there = importlib.util.find_spec("playwright") is not None
    missing = "playwright is not installed" if not there else "" if CHROMIUM else "there is no chromium"
    if missing:
        if os.environ.get("CI") == "true":
            pytest.fail(f"{missing}; the page cannot be tested")
        pytest.skip(f"{missing}; the page is not tested")
    from playwright.sync_api import sync_playwright

    with sync_playwright() as playwright:
        browser = playwright.chromium.launch(executable_path=CHROMIUM, args=FLAGS)
        yield browser
        browser.close()


@pytest.fixture
def start(tmp_path: Path) -> Iterator[Any]:
    agents: list[AgentProcess] = []

    def start(
        name: str, *arguments: str, pool: str = FAST_POOL, bind: str = "127.0.0.1:0", **variables: str
    ) -> AgentProcess:
        agents.append(AgentProcess(tmp_path, "--name", name, "--bind", bind, "--pool", pool, *arguments, **variables))
        return agents[-1]

    yield start
    for agent in agents:
        agent.close()


@pytest.fixture
def read_token(tmp_path: Path) -> list[str]:
    """The options for a read token that survives a restart, and needs escapes in a URL."""
    file = tmp_path / "read-token"
    file.touch(0o600)
    file.write_text("a+token/with&signs==\n")
    return ["--read-token-file", str(file)]


def url_of(agent: AgentProcess) -> str:
    return str(order(agent, "dashboard")["url"])


class Watched:
    """The page of an agent, of a proxy or at a URL, and everything that must not happen on it."""

    def __init__(self, browser: Any, agent: AgentProcess | Front | str, query: str = "", **options: Any) -> None:
        # Without a GPU, each tab with an animation keeps the CPU busy. So only tests that ask for motion get it.
        options.setdefault("reduced_motion", "reduce")
        self.context = browser.new_context(viewport={"width": 1360, "height": 900}, **options)
        self.context.set_default_timeout(WAIT)
        self.page = self.context.new_page()
        self.wrong: list[str] = []
        url = agent if isinstance(agent, str) else agent.origin if isinstance(agent, Front) else url_of(agent)
        self.origin, _, token = url.partition("?")
        self.page.on("console", lambda message: self.wrong.append(message.text))
        self.page.on("pageerror", lambda error: self.wrong.append(str(error)))
        self.page.on("dialog", self._asked)
        self.page.on("request", self._requested)
        self.page.add_init_script(OBSERVE)
        self.page.clock.install()
        if token:
            query = f"?{token}{query.replace('?', '&')}"
        self.page.goto(self.origin + query)
        self.page.locator("#link[data-state=live]").wait_for()

    def _asked(self, dialog: Any) -> None:
        self.wrong.append(f"dialog {dialog.message}")
        dialog.dismiss()

    def _requested(self, request: Any) -> None:
        if not request.url.startswith(self.origin):
            self.wrong.append(f"request to {request.url}")

    def row(self, name: str, state: str) -> Any:
        """The row of a member in a state, which may be yet to come."""
        rows = self.page.locator(f"#rows tr[data-state={state}]")
        row = rows.filter(has=self.page.get_by_role("button", name=name, exact=True))
        row.wait_for()
        return row

    def has(self, count: int, selector: str) -> None:
        """Waits until so many elements are there."""
        from playwright.sync_api import expect

        expect(self.page.locator(selector)).to_have_count(count, timeout=WAIT)

    def shows_soon(self, event: dict[str, Any], state: str) -> None:
        """A member's new state is shown soon after the event."""
        self.row(event["name"], state)
        shown = self.page.evaluate("key => window.shown[key]", f"{event['name']} {state}") / 1000
        assert shown - datetime.fromisoformat(event["time"]).timestamp() < SOON

    def picture(self, name: str, full_page: bool = True) -> None:
        PICTURES.mkdir(parents=True, exist_ok=True)
        self.page.screenshot(path=PICTURES / f"{name}.png", full_page=full_page)

    def forgive(self, *parts: str) -> None:
        """Closes the page, which has logged the requests that failed on purpose."""
        self.context.close()
        self.wrong = [text for text in self.wrong if not any(part in text for part in parts)]

    def close(self) -> None:
        self.context.close()
        assert not self.wrong, self.wrong


@pytest.fixture
def watch(browser: Any, start: Any, agent: Any) -> Iterator[Any]:
    """Opens pages. They are closed before the agents end, so that they log no failed requests."""
    pages: list[Watched] = []

    def watch(agent: AgentProcess | Front | str, query: str = "", **options: Any) -> Watched:
        pages.append(Watched(browser, agent, query, **options))
        return pages[-1]

    yield watch
    for page in pages:
        page.close()


@pytest.fixture
def front(served: AgentProcess) -> Iterator[Front]:
    with closing(Front(served)) as front:
        yield front


@pytest.fixture
def two_pools(start: Any) -> Iterator[Front]:
    """A proxy for an agent with the pools 1 and 2, which has published its own joins."""
    a = start("a", *OPEN, "--pool", "2")
    eventually(lambda: all(pool["members"][0]["since"] for pool in snapshot(a)["pools"]))
    with closing(Front(a)) as front:
        yield front


def test_a_node_joins_crashes_and_leaves(start: Any, watch: Any) -> None:
    # The agent polls for suspicions, so one must last for a while.
    patient = f"{FAST_POOL},suspicion_mult=15,crash_detection=false"
    a = start("a", pool=patient)
    page = watch(a)
    b = start("b", "--seed", a.address, "--meta", "role=web", pool=patient)
    page.shows_soon(a.event("join", name="b"), "alive")
    c = start("c", "--seed", a.address, pool=patient)
    page.shows_soon(a.event("join", name="c"), "alive")
    assert "role=web" in page.row("b", "alive").inner_text()
    page.page.locator("#rows tr", has_text="ms").first.wait_for()
    assert page.page.locator("#picture .node.alive").count() == 2

    b.process.send_signal(signal.SIGKILL)
    suspected = a.event("suspect", name="b")
    failed = a.event("fail", name="b")
    page.shows_soon(failed, "dead")
    assert suspected["time"] < failed["time"]
    assert c.stop() == 0
    page.shows_soon(a.event("leave", name="c"), "left")
    assert page.page.locator("#picture .node.dead").count() == 1
    # The last one has gone, and the first is looked for.
    a.event("isolated")
    page.page.locator("#events .kind", has_text="isolated").wait_for()
    # What the core logs stands between them.
    kinds = [kind for kind in page.page.locator("#events .kind").all_inner_texts() if kind != "log"]
    assert kinds[:3] == ["isolated", "left", "dead"] and "suspect" in kinds
    label = page.page.locator("#picture").get_attribute("aria-label")
    assert "1 alive, 0 suspect, 1 dead, 1 left" in label


def test_what_members_say_of_themselves_is_text(served: AgentProcess, watch: Any, make_node: MakeNode) -> None:
    page = watch(served)
    hostile = make_node(HOSTILE)
    pool = hostile.register_pool(pool_config(meta=SCRIPT.encode()))
    pool.join([served.endpoint], timeout=DEADLINE)
    pool.send(served.endpoint, b"<b onclick=alert(3)>bold</b>", reliable=True, timeout=DEADLINE)
    page.page.locator("#events", has_text="<b onclick=alert(3)>bold</b>").wait_for()

    row = page.row(HOSTILE, "alive")
    assert HOSTILE in row.inner_text() and "\u202e" not in row.inner_text()
    assert "</script><script>alert(2)</script>\\u{202e}" in row.inner_text()
    row.get_by_role("button", name=HOSTILE).click()
    assert page.page.locator("dialog h2").inner_text() == HOSTILE
    page.page.keyboard.press("Escape")
    assert page.page.locator("main img, main script, main b[onclick], dialog img").count() == 0


def test_it_is_used_with_a_keyboard(start: Any, watch: Any) -> None:
    page = watch(start("a", "--pool", "2,label=second")).page
    page.keyboard.press("Tab")
    assert page.evaluate("document.activeElement.className") == "skip"
    page.keyboard.press("Tab")
    assert page.evaluate("document.activeElement.id") == "tab-1"
    page.keyboard.press("ArrowRight")
    assert page.evaluate("document.activeElement.id") == "tab-2"
    assert page.locator("[role=tab][aria-selected=true]").inner_text() == "pool 2 · second"
    for _ in range(3):
        page.keyboard.press("Tab")
    page.keyboard.press("Space")
    page.get_by_text("no member matches").wait_for()
    assert page.locator("#tiles [aria-pressed=true]").inner_text().split() == ["dead", "0"]
    page.keyboard.press("Enter")
    page.locator("#rows tr").wait_for()
    page.keyboard.press("/")
    assert page.evaluate("document.activeElement.id") == "filter"
    page.keyboard.type("nobody")
    page.get_by_text("no member matches").wait_for()
    for _ in "nobody":
        page.keyboard.press("Backspace")
    page.locator("#rows tr").wait_for()
    page.keyboard.press("Tab")
    page.keyboard.press("Enter")
    assert page.locator("th[data-sort=state]").get_attribute("aria-sort") == "ascending"
    assert page.locator("th[data-sort=name]").get_attribute("aria-sort") is None
    for _ in range(4):
        page.keyboard.press("Tab")
    assert page.evaluate("document.activeElement.className") == "name"
    page.keyboard.press("Enter")
    page.locator("dialog[open]").wait_for()
    page.keyboard.press("Escape")
    assert page.locator("dialog[open]").count() == 0
    assert page.evaluate("document.activeElement.className") == "name"


def test_it_is_stale_until_the_agent_answers_again(start: Any, watch: Any, read_token: list[str]) -> None:
    # No other test can take the port on this address.
    a = start("a", *read_token, bind="127.0.0.35:0" if sys.platform == "linux" else "127.0.0.1:0")
    page = watch(a)
    assert page.page.title() == "a · gossip"
    stale = page.page.get_by_role("alert")
    # An agent that says nothing is as good as none.
    freeze(a.process.pid)
    page.page.clock.fast_forward(6000)
    stale.get_by_text("The agent has not answered since").wait_for()
    a.process.send_signal(signal.SIGCONT)
    stale.wait_for(state="hidden")
    assert a.stop() == 0
    stale.wait_for()
    assert page.page.title() == "no answer: a · gossip"
    assert page.page.locator("body.stale #link[data-state=lost]").count() == 1
    start("again", *read_token, bind=a.address)
    page.page.locator("#link[data-state=live]").wait_for()
    page.row("again", "alive")
    assert stale.count() == 0
    # What happened before is still there: the new agent knows nothing of it.
    assert page.page.locator("#events .kind", has_text="leaving").count() == 1
    # The browser logs each request that met the agent's exit. The error depends on how far the request had come.
    cut_off = ("ERR_CONNECTION_REFUSED", "ERR_CONNECTION_RESET", "ERR_EMPTY_RESPONSE", "ERR_INCOMPLETE")
    page.wrong = [text for text in page.wrong if not any(error in text for error in cut_off)]


def test_more_tabs_than_a_browser_has_connections_for_follow_the_agent(served: AgentProcess, watch: Any) -> None:
    first = watch(served)
    tabs = [first.page, *(first.context.new_page() for _ in range(7))]
    for tab in tabs[1:]:
        tab.goto(first.origin)
    for tab in tabs:
        tab.locator("#link[data-state=live]").wait_for()
    order(served, "meta", data=encoded(b"to all tabs"))
    for tab in tabs:
        tab.locator("#events", has_text="to all tabs").wait_for()
    # The others go on after the first is closed.
    first.page.close()
    order(served, "meta", data=encoded(b"to the others"))
    tabs[-1].locator("#events", has_text="to the others").wait_for()


def test_an_isolated_node_says_so_above_everything_else(front: Front, watch: Any) -> None:
    page = watch(front).page
    banner = page.get_by_role("alert")
    assert banner.count() == 0
    front.numbers = {"isolated": True}
    banner.get_by_text("This node is isolated").wait_for()
    front.numbers = {}
    banner.wait_for(state="hidden")


def test_a_node_that_is_not_ready_says_why_until_it_is(start: Any, watch: Any) -> None:
    a = start("a", pool=f"{FAST_POOL},min_members=2")
    page = watch(a).page
    banner, tiles = page.get_by_role("alert"), page.locator("#tiles")
    banner.get_by_text("This node is not ready: min_members needs 1 more.").wait_for()
    tiles.get_by_text("not ready").wait_for()

    start("b", "--seed", a.address)

    banner.wait_for(state="hidden")
    tiles.get_by_text("not ready").wait_for(state="detached")


def test_a_node_that_was_declared_dead_says_so(start: Any, watch: Any, make_node: MakeNode) -> None:
    a = start("a", pool=PATIENT)
    page = watch(a).page
    pool = join(make_node("b"), a)
    freeze(a.process.pid)
    pool.wait_for(lambda pool: len(pool) == 1, timeout=DEADLINE)
    a.process.send_signal(signal.SIGCONT)
    page.locator("#events", has_text="other members had declared this node dead").wait_for()
    page.locator("#about", has_text="declared dead once").wait_for()


def test_a_blocked_protocol_replaces_the_round_trip(front: Front, watch: Any) -> None:
    page = watch(front)
    front.numbers = {"udp_blocked": ["a"]}
    page.row("a", "alive").get_by_text("UDP blocked").wait_for()
    front.numbers = {}
    page.has(0, "td.rtt .warn")

    front.numbers = {"tcp_blocked": ["a"]}
    page.row("a", "alive").get_by_text("TCP blocked").wait_for()
    front.numbers = {}
    page.has(0, "td.rtt .warn")


def test_old_links_to_failed_members_still_work(served: AgentProcess, watch: Any) -> None:
    watch(served, "?state=failed").page.get_by_role("button", name="dead only").wait_for()


def test_the_map_page_shows_who_wrote_what(start: Any, watch: Any, make_node: MakeNode, tmp_path: Path) -> None:
    b = make_node("web-2")
    pool = b.register_pool(pool_config(map_size=16 << 20, suspicion_mult=1000))
    pool.map.update({f"user/{number:03}": b"plan=free" for number in range(120)})
    pool.map.update({HOSTILE: SCRIPT.encode(), "large": b"x" * (1 << 20)})
    pool.map.own.put("service/web", b"10.0.0.7:8080", ttl=3600)
    token = tmp_path / "token"
    token.touch(0o600)
    token.write_text("t" * 16)
    options = ["--seed", "{}:{}".format(*b.address), "--token-file", str(token)]
    watched = watch(start("a", *options, pool=f"{FAST_POOL},map_size=16MiB,suspicion_mult=1000"))
    page = watched.page
    page.get_by_role("link", name="Shared map").click()
    page.get_by_text("1 to 100 of 123").wait_for()
    first = page.locator("#entries tr").first.locator("td").all_inner_texts()
    assert first[:5] == [HOSTILE, "•••", str(len(SCRIPT.encode())), "shared", "web-2"]

    for name, text, result in (("hidden", "wrong", "does not allow"), ("shown", "t" * 16, "10.0.0.7:8080")):
        page.get_by_label("Token").fill(text)
        page.get_by_role("button", name="Show values").click()
        page.get_by_text(result).wait_for()
        watched.picture(f"map-{name}")
    # A double click goes past the last page.
    page.get_by_role("button", name="Next").evaluate("button => { button.click(); button.click(); }")
    watched.has(23, "#entries tr")
    page.get_by_label("Key prefix").fill("user/00")
    watched.has(10, "#entries tr")
    pool.map["user/001"] = b"plan=paid\nseats=2"
    page.get_by_text("plan=paid").wait_for()
    value = page.locator("#entries td.meta").nth(1)
    assert (value.inner_text(), value.get_attribute("title")) == (r"plan=paid\nseats=2", "plan=paid\nseats=2")
    page.set_viewport_size({"width": 360, "height": 700})
    assert page.evaluate(TOO_WIDE) == []


def test_the_map_page_asks_for_no_token_that_the_agent_lacks(start: Any, watch: Any) -> None:
    page = watch(start("a", *OPEN, "--pool", "2,map_size=16MiB"), "?pool=2").page
    page.get_by_role("link", name="Shared map").click()
    page.get_by_text("--token-file").wait_for()
    assert page.get_by_label("Token").is_hidden()


def test_details_and_curves_do_not_show_what_was_selected_before(two_pools: Front, watch: Any) -> None:
    # As in a large pool, where the agent no longer has every join.
    two_pools.edit_snapshot = lambda told: told.update(events=[], earlier=[])
    watched = watch(two_pools)
    page = watched.page
    two_pools.publish("conflict", 1, name="a", endpoint="127.0.0.1:1", other="127.0.0.1:2")
    page.locator("#rows .name").click()
    watched.has(1, "#lately li")
    page.keyboard.press("Escape")
    for second in range(60):
        pools = {"2": {"stats": {"packets_received": second, "packets_sent": second}}}
        numbers: dict[str, Any] = {"time": f"2100-01-01T00:00:{second:02}Z", "pools": pools, "port": {}}
        two_pools.publish("numbers", **numbers)
    two_pools.publish("log", level="warning", text="all sent")
    page.get_by_text("all sent").wait_for()

    page.get_by_role("tab", name="pool 2").click()

    assert page.locator("#rates path.line").first.get_attribute("d").count("L") > 30
    page.locator("#rows .name").click()
    page.locator("#details[open]").wait_for()
    watched.has(0, "#lately li")


def test_another_pool_shows_its_own_drops_while_the_agent_is_silent(two_pools: Front, watch: Any) -> None:
    page = watch(two_pools).page
    two_pools.mute()
    packets = {"packets_received": 0, "packets_sent": 0}
    pools = {"1": {"stats": {**packets, "conflicts": 3}}, "2": {"stats": {**packets, "stalls": 5}}}
    two_pools.publish("numbers", pools=pools, port={"send_errors": 7})
    page.get_by_text("name conflicts").wait_for()

    page.get_by_role("tab", name="pool 2").click()

    assert page.locator("#drops b").all_inner_texts() == ["5", "7"]


def test_only_a_click_outside_closes_the_details(served: AgentProcess, watch: Any) -> None:
    page = watch(served).page
    page.locator("#rows .name").click()
    dialog = page.locator("#details")
    dialog.get_by_text("conclusion: ").wait_for()
    dialog.click(position={"x": 8, "y": 80})
    assert dialog.is_visible()
    # Selects text, and releases the button outside.
    page.locator("#why").hover()
    page.mouse.down()
    page.mouse.move(5, 5)
    page.mouse.up()
    assert dialog.is_visible()
    page.mouse.click(5, 5)
    dialog.wait_for(state="hidden")


@pytest.mark.skipif(sys.platform != "linux", reason="needs more loopback addresses")
def test_a_quick_restart_is_printed_and_shown(start: Any, watch: Any, tmp_path: Path) -> None:
    # The old process must not be declared dead, and no other test can take the port on this address.
    patient = f"{PATIENT},crash_detection=false"
    a = start("a", pool=patient)
    b = start("b", "--seed", a.address, pool=patient, bind="127.0.0.34:0")
    a.event("join", name="b")
    page = watch(a).page
    options = ["--name", "c", "--bind", "127.0.0.1:0", "--pool", patient, "--seed", a.address]
    printing = Drained(*COMMAND, "agent", *options, env=environment(tmp_path))
    printing.says(".* join +pool 1 +b .*")
    b.stop(signal.SIGKILL)
    start("b", "--seed", a.address, pool=patient, bind=b.address)

    assert printing.says(".* ~ restart .*").split()[3:] == ["restart", "pool", "1", "b", b.address]
    page.locator("#events").get_by_text("restarted", exact=True).wait_for()


def test_old_events_have_their_date_and_do_not_pile_up(served: AgentProcess, watch: Any) -> None:
    page = watch(served).page
    shown = page.evaluate("""async () => {
      const { Events } = await import("./events.js");
      const events = new Events(Date.parse);
      const at = (ms) => new Date(ms).toISOString();
      for (let start = 0; start < 20; start++) {
        const joins = Array.from({ length: 500 }, (_, n) => ({ time: at(start * 60000 + n), event: "join", pool: 1, name: `n${n}` }));
        events.reset(joins);
      }
      const kept = events.all.length;
      events.reset([{ time: new Date().toISOString(), event: "fail", pool: 1, name: "b", endpoint: "" }]);
      events.choose("fail");
      const time = () => { events.draw(1); return document.querySelector("#events time").textContent; };
      const today = time();
      const real = Date.now;
      const Then = Date;
      globalThis.Date = class extends Then { constructor(...given) { super(...(given.length ? given : [real() + 864e5])); } };
      const tomorrow = time();
      globalThis.Date = Then;
      return { kept, today, tomorrow };
    }""")
    assert shown["kept"] == 1000
    assert len(shown["tomorrow"]) > len(shown["today"]) == len("23:59:59")


def test_an_open_page_shows_that_encryption_was_turned_on(start: Any, watch: Any) -> None:
    a = start("a", "--allow-unencrypted")
    about = watch(a).page.locator("#about")
    about.filter(has_text="· not encrypted").wait_for()
    order(a, "keys", action="install", key=encoded(bytes(16)))
    about.filter(has_text="· encrypted").wait_for()


def crowd(front: Front, size: int, odd: dict[int, dict[str, Any]]) -> Any:
    """Shows a pool of members that have just joined; every 20th has failed, the one after it is suspect.

    `odd` says what is different about some of them. Returns the pool.
    """
    told = snapshot(front.agent)
    [pool] = told["pools"]
    [own] = pool["members"]
    states = {0: "dead", 1: "suspect"}
    members = [
        {**own, "name": f"web-{n:03}", "endpoint": f"10.0.0.{n}:7946", "state": states.get(n % 20, "alive")}
        for n in range(1, size)
    ]
    for number, facts in odd.items():
        members[number].update(facts)
    pool["members"] += [member for member in members if member["state"] != "dead"]
    pool["gone"] = [member for member in members if member["state"] == "dead"]
    joins = [{**member, "event": "join", "pool": 1, "time": told["time"]} for member in [own, *members]]
    told["earlier"], told["events"] = joins[:50], [*joins[50:], {**joins[size // 2], "event": "fail"}]
    front.edit_snapshot = lambda real: real.update(told)
    return pool


def test_members_in_trouble_come_first_and_a_filtered_page_has_an_address(front: Front, watch: Any) -> None:
    long_ago = {"since": "2020-01-01T00:00:00.000Z"}
    crowd(front, 60, {39: long_ago})
    page = watch(front)
    page.has(60, "#rows tr")

    names = page.page.locator("#rows .name").all_text_contents()
    failed = ["web-020"]
    suspect = ["web-001", "web-021", "web-041"]
    assert names[:5] == [*failed, *suspect, "a"] and names[-1] == "web-040"
    labels = page.page.locator("#picture .names text:not(:empty)").all_text_contents()
    assert sorted(labels) == sorted(["a", *failed, *suspect])
    page.page.get_by_text("60 members: a, web-001").wait_for()
    assert page.page.locator("#events .kind").all_inner_texts() == ["dead", "joined"]

    page.page.get_by_role("button", name="dead 2").click()
    page.has(2, "#rows tr")
    page.page.locator("#filter").fill("Dead web")
    page.page.locator("#kinds").select_option("fail")
    page.has(1, "#events li")
    page.page.clock.fast_forward(1000)
    query = page.page.evaluate("location.search")
    assert query == "?state=dead&filter=Dead+web&events=fail"
    other = watch(front, query)
    other.has(2, "#rows tr")
    other.has(1, "#events li")
    other.page.get_by_role("button", name="dead only").click()
    other.page.locator("#filter").fill("failed")
    other.has(2, "#rows tr")


@pytest.mark.parametrize("read", ["open", "token"])
def test_details_say_why_and_who_has_the_token_runs_the_doctor(
    start: Any, watch: Any, make_node: MakeNode, read: str
) -> None:
    a = start("a", "--http", read, pool=PATIENT, GOSSIP_TOKEN=TOKEN)
    join(make_node(HOSTILE), a, suspicion_mult=1000)
    # A browser that was asked for the token sends it by itself.
    options = {"http_credentials": {"username": "anyone", "password": TOKEN}} if read == "token" else {}
    page = watch(a.ready["dashboard"], **options)
    page.row(HOSTILE, "alive").get_by_role("button").click()
    dialog = page.page.get_by_role("dialog")
    dialog.get_by_text("conclusion: ").wait_for()
    assert f"{HOSTILE} (127.0.0.1:" in dialog.locator("#why").inner_text()
    dialog.get_by_role("button", name="Diagnose").click()
    if read == "open":
        dialog.get_by_text("the token is missing or wrong").wait_for()
        # A browser cannot send this, and the page must not blame the agent.
        dialog.locator("#token").fill("ключ")
        assert dialog.locator("#token:invalid").count() == 1
        dialog.locator("#token").fill("")
        page.page.keyboard.type(TOKEN)
        page.page.keyboard.press("Enter")
    dialog.get_by_text("everything that can be tried from here works").wait_for()
    assert dialog.locator(".checks .ok").count() > 5
    page.forgive("401")


def test_it_is_readable_everywhere(served: AgentProcess, watch: Any, make_node: MakeNode) -> None:
    nodes = [make_node(name) for name in ("ben", "cleo", "dora", "emil", "finn")]
    for number, node in enumerate(nodes):
        meta = f"role={['web', 'db', 'cache'][number % 3]} zone={'abc'[number % 3]}".encode()
        node.register_pool(pool_config(meta=meta)).join([served.endpoint], timeout=DEADLINE)
    watched = watch(served, reduced_motion="no-preference")
    page = watched.page
    for node in nodes:
        watched.row(node.node_name, "alive")
    nodes[1].leave(DEADLINE)
    watched.row("cleo", "left")
    nodes[2].shutdown()
    watched.row("dora", "dead")
    page.locator("#rows .rtt .bar:not([hidden])").nth(2).wait_for()
    for scheme in ("light", "dark"):
        page.emulate_media(color_scheme=scheme)
        assert all(ratio >= 4.5 for ratio in page.evaluate(CONTRAST).values()), page.evaluate(CONTRAST)
        for device, width in (("desktop", 1360), ("phone", 360)):
            page.set_viewport_size({"width": width, "height": 844})
            # Nothing is wider than the screen.
            assert page.evaluate("document.documentElement.scrollWidth") <= width
            watched.picture(f"{device}-{scheme}")
    # With reduced motion, nothing is animated.
    page.emulate_media(reduced_motion="reduce")
    watched.has(0, "#picture .pulse")
    nodes[3].shutdown()
    watched.row("emil", "dead")
    assert page.evaluate("document.getAnimations().length") == 0
    assert page.locator("#picture .pulse").count() == 0


@pytest.mark.parametrize("size", [3, 150])
def test_few_and_many_members_with_odd_names_are_read_on_a_phone_by_keyboard(
    front: Front, watch: Any, size: int
) -> None:
    odd = {0: {"name": HOSTILE, "meta": SCRIPT}, 1: {"name": "w" * 200, "meta": "m" * 512, "state": "dead"}}
    crowd(front, size, odd)
    watched = watch(front, color_scheme="light")
    page = watched.page
    watched.has(size, "#rows tr")
    watched.has(size, "#picture .node")
    assert page.locator("main img, main script").count() == 0
    for scheme in ("light", "dark"):
        page.emulate_media(color_scheme=scheme)
        for width in (360, 1360):
            page.set_viewport_size({"width": width, "height": 844})
            assert page.evaluate(TOO_WIDE) == []

    page.set_viewport_size({"width": 360, "height": 844})
    page.keyboard.press("/")
    page.keyboard.type("onerror")
    watched.has(1, "#rows tr")
    for _ in range(4):
        page.keyboard.press("Tab")
        assert page.evaluate("getComputedStyle(document.activeElement).outlineStyle") != "none"
    page.keyboard.press("Enter")
    dialog = page.get_by_role("dialog")
    assert dialog.locator("h2").inner_text() == HOSTILE
    dialog.get_by_text("</script><script>alert(2)</script>\\u{202e}").wait_for()
    assert page.evaluate(TOO_WIDE) == []
    page.keyboard.press("Escape")
    dialog.wait_for(state="hidden")
    assert page.evaluate("document.activeElement.textContent") == HOSTILE
    # The pool itself does not know the members of this picture, and so has no explanation.
    watched.wrong = [text for text in watched.wrong if "404" not in text]


def test_a_troubled_topic_comes_first_and_stays_text(start: Any, watch: Any, make_node: MakeNode) -> None:
    def crash(request: gossip.Message) -> bytes:
        raise ValueError

    a = start("a", pool="1,suspicion_mult=100")
    watched = watch(a)
    page = watched.page
    assert page.locator("#topics").is_hidden()
    pool = make_node(SCRIPT).register_pool(gossip.PoolConfig.lan(1, suspicion_mult=100))
    pool.serve("1st", lambda _: b"")
    pool.serve(HOSTILE, crash)
    pool.join([a.address], timeout=DEADLINE)
    watched.has(2, "#topic-rows tr[data-state=ok]")

    for _ in range(3):
        a.tell("request", SCRIPT, HOSTILE)

    watched.has(1, "#topic-rows tr:first-child[data-state=failing]")
    _, member, topic, _, _, failed, *_ = page.locator("#topic-rows tr:first-child td").all_inner_texts()
    assert (member.strip(), topic, failed) == (SCRIPT.replace("\u202e", r"\u{202e}"), HOSTILE, "3")
    assert page.locator("#topics-troubled").inner_text() == "1 of 2 in trouble"
    watched.picture("topics")
    page.set_viewport_size({"width": 360, "height": 700})
    assert page.evaluate(TOO_WIDE) == []
    page.locator("#topic-rows button").first.click()
    page.locator("#why", has_text="calls keep failing").wait_for()
