"""The page stays true when members crash and agents restart."""

import json
import re
import shlex
import signal
import socket
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import pytest
from cli import FAST_POOL, AgentProcess, StartAgent, run
from connect.hosts import new_address
from rig.pausing import freeze
from support import eventually

from .front import Front
from .test_browser import browser as browser
from .test_browser import front as front
from .test_browser import read_token as read_token
from .test_browser import served as served
from .test_browser import start as start
from .test_browser import watch as watch

pytestmark = pytest.mark.slow


@pytest.fixture
def worker(tmp_path: Path) -> Iterator[StartAgent]:
    """Starts agents as the workers of one host."""
    bind = new_address()
    with ExitStack() as stack:

        def start(name: str, *options: str) -> AgentProcess:
            process = AgentProcess(tmp_path, "--app", "shop", *options, GOSSIP_BIND=bind, GOSSIP_NAME=name)
            stack.callback(process.close)
            process.event("serving")
            return process

        yield start


@pytest.mark.parametrize("fate", ["killed", "frozen"])
def test_a_dead_worker_stays_dead_after_the_pool_has_forgotten_it(worker: StartAgent, watch: Any, fate: str) -> None:
    a, b = worker("a"), worker("b")
    name = b.ready["name"]
    watched = watch(a)
    page = watched.page
    watched.row(name, "alive").get_by_role("button").click()

    b.stop(signal.SIGKILL) if fate == "killed" else freeze(b.process.pid)

    a.event("fail", name=name)
    page.locator("#why", has_text="no longer tries to reconnect").wait_for()
    why = page.locator("#why").inner_text()
    assert "left" not in why and ("its process has ended" in why) == (fate == "killed")
    assert "is dead" in a.tell("explain", name).stdout
    # The agent reviews its dead members once a second.
    uptime = page.locator("#about")
    for _ in range(2):
        uptime.filter(has_not_text=uptime.inner_text()).wait_for()
    page.keyboard.press("Escape")
    watched.row(name, "dead")
    page.get_by_role("button", name="dead 1").wait_for()
    assert "left" not in page.locator("#events .kind").all_inner_texts()

    a.tell("forget", name).check_returncode()
    watched.row(name, "left")


def test_a_page_with_a_fixed_port_and_token_recovers(worker: StartAgent, watch: Any, read_token: list[str]) -> None:
    first = worker("first")
    with socket.create_server((first.endpoint[0], 0)) as probe:
        options = [*read_token, "--http-port", str(probe.getsockname()[1])]
    a = worker("a", *options)
    watched = watch(a)
    url = a.url
    assert first.stop() == a.stop() == 0
    watched.page.get_by_role("alert").get_by_text("this page needs the new URL").wait_for()

    again = worker("again", *options)

    assert again.address != a.address and again.url == url
    watched.row(again.ready["name"], "alive")
    watched.forgive("net::ERR_")


def test_the_dialog_of_a_member_that_the_new_agent_lacks_is_not_alive(
    start: Any, watch: Any, read_token: list[str]
) -> None:
    a = start("a", *read_token, bind=new_address())
    b = start("b", "--seed", a.address)
    watched = watch(a)
    watched.row("b", "alive").get_by_role("button").click()
    dialog = watched.page.get_by_role("dialog")
    dialog.get_by_text("conclusion: ").wait_for()

    assert a.stop() == 0
    dialog.get_by_text("alive, when the agent last answered").wait_for()
    b.stop(signal.SIGKILL)
    start("a", *read_token, bind=a.address)

    dialog.get_by_text("does not list this member any more").wait_for()
    assert dialog.locator("dl").inner_text().split() == ["state", "unknown"]
    watched.page.keyboard.press("Escape")
    watched.page.locator("#members:focus").wait_for()
    watched.forgive("net::ERR_", "404")


def test_the_events_say_ready_only_when_the_agent_is(start: Any, watch: Any) -> None:
    a = start("a", pool=f"{FAST_POOL},min_members=2")
    kinds = watch(a).page.locator("#events .kind")
    kinds.get_by_text("starting").wait_for()
    assert "ready" not in kinds.all_inner_texts()

    start("b", "--seed", a.address)

    kinds.get_by_text("ready").wait_for()


def test_a_crash_is_not_blamed_on_the_network(start: Any, watch: Any) -> None:
    patient = f"{FAST_POOL},suspicion_mult=1000"
    a = start("a", pool=patient)
    b = start("b", "--seed", a.address, pool=patient)
    page = watch(a).page
    eventually(lambda: json.loads(a.get("/members.json")[2])["pools"][0]["stats"]["watches"])

    b.stop(signal.SIGKILL)

    page.get_by_role("alert").get_by_text("the processes of the other members have ended").wait_for()
    assert page.locator("#isolated").is_hidden() and "network" not in a.tell("members").stderr


def test_silence_is_still_blamed_on_the_network(start: Any, watch: Any) -> None:
    a = start("a")
    b = start("b", "--seed", a.address)
    a.event("join", name="b")
    watched = watch(a)

    freeze(b.process.pid)

    watched.row("b", "dead")
    watched.page.get_by_role("alert").get_by_text("Check its network").wait_for()


def test_since_is_a_lower_bound_for_members_that_the_agent_found(start: Any, watch: Any) -> None:
    old = start("old")
    watched = watch(start("a", "--seed", old.address))
    watched.row("old", "alive").get_by_text(re.compile(r"^at least ([3-9]|\d\d+) s ago$")).wait_for()

    start("new", "--seed", old.address)

    for name in ("a", "new"):
        watched.row(name, "alive").get_by_text(re.compile(r"^\d+ (s|min) ago$")).wait_for()


def test_trouble_includes_warnings_and_errors(front: Front, watch: Any) -> None:
    page = watch(front, "?events=trouble").page
    for level in ("info", "warning", "error"):
        front.publish("log", level=level, text="look")

    page.get_by_text("error: look").wait_for()

    assert page.locator("#events .what", has_text="look").all_inner_texts() == ["error: look", "warning: look"]


def test_the_suggested_command_works_beside_other_agents(start: Any, watch: Any, tmp_path: Path) -> None:
    a = start("a")
    start("b $HOME", "--seed", a.address)
    watched = watch(a)
    watched.row("b $HOME", "alive").get_by_role("button").click()
    code = watched.page.locator("#no-doctor code", has_text="--agent")

    _, *words = shlex.split(code.inner_text())

    done = run(tmp_path, *words)
    assert done.stderr == "" and "b $HOME" in done.stdout
