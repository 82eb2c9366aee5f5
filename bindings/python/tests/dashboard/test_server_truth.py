"""The agent and the demo give true reasons, and report only what has happened."""

import json
import os
import signal
import subprocess
from contextlib import suppress
from pathlib import Path
from typing import Any

import pytest
from cli import StartAgent, start_command
from rig.pausing import freeze
from rig.process import Process
from support import eventually

from .agents import OPEN, PATIENT, control, pool_of
from .test_browser import browser as browser
from .test_browser import start as start
from .test_browser import watch as watch
from .test_browser_present import crashable
from .test_browser_truth import worker as worker
from .wire import ask, get, request

pytestmark = pytest.mark.slow


def test_a_crashed_worker_that_is_forgotten_has_not_left(worker: StartAgent, watch: Any) -> None:
    a, b = worker("a"), worker("b")
    name = b.ready["name"]
    watched = watch(a)
    watched.row(name, "alive").get_by_role("button").click()
    why = watched.page.locator("#why")
    b.stop(signal.SIGKILL)
    why.get_by_text("no longer tries to reconnect").wait_for()
    conclusion = why.inner_text().rpartition("conclusion: ")[2]

    a.tell("forget", name).check_returncode()

    explained = a.tell("explain", name).stdout
    assert "left" not in explained and "was dead, and has been forgotten" in explained and conclusion in explained
    assert a.event("leave", name=name)["forgotten"] is True
    assert [(gone["state"], gone["forgotten"]) for gone in pool_of(a)["gone"]] == [("left", True)]
    why.get_by_text("has been forgotten").wait_for()
    assert "left" not in watched.page.get_by_role("dialog").inner_text()


def test_a_member_that_was_lost_before_the_start_is_not_called_unknown(start: Any) -> None:
    witness = start("witness", pool=PATIENT)
    beta = crashable(start, witness)
    beta.stop(signal.SIGKILL)
    witness.event("fail", name="beta")
    a = start("a", *OPEN, "--seed", witness.address, pool=PATIENT)
    eventually(lambda: pool_of(a)["lost"])

    reason = f"beta ({beta.address}) was lost before this node started"
    answer = get(a.endpoint, "/explain?pool=1&to=beta")
    assert answer.status == 404 and reason in answer.body.decode()
    assert reason in a.tell("explain", "beta").stderr
    found = ask(control(a), request("POST", "/doctor", body=json.dumps({"pool": 1, "to": "beta"}).encode())).json()
    assert (found["address"], found["healthy"]) == (beta.address, False)


def start_demo(folder: Path) -> Process:
    return start_command(folder, "demo", "--nodes", "2", stdout="log", stderr="lines", own_group=True)


def test_the_demo_narrates_no_steps_of_a_frozen_member(tmp_path: Path) -> None:
    demo = start_demo(tmp_path)
    demo.says("-- ben sends a message.*")
    ben = int(subprocess.check_output(["pgrep", "-P", str(demo.pid)]))
    freeze(ben)
    try:
        # On a busy machine, further steps may have come before the freeze.
        while demo.has_line():
            demo.line()

        assert demo.line().startswith("-- ben does not respond")
        assert demo.line() == "-- ben comes back"
        demo.says("-- ben sends a message.*")
    finally:
        with suppress(ProcessLookupError):
            os.kill(ben, signal.SIGCONT)
        demo.send_signal(signal.SIGINT)
    assert demo.wait() == 0


def test_the_page_of_the_demo_advises_no_option_that_it_lacks(tmp_path: Path, watch: Any) -> None:
    demo = start_demo(tmp_path)
    watched = watch(demo.says("-- dashboard: .*").split()[2])
    page = watched.page

    page.get_by_role("link", name="Shared map").click()

    page.get_by_text("flags/dark-mode").wait_for()
    text = page.inner_text("body")
    watched.forgive()
    demo.send_signal(signal.SIGINT)
    assert demo.wait() == 0
    assert "gossip map" in text and "--token-file" not in text
