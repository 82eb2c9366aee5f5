"""The page names missing hosts, and members that were lost before the agent started."""

from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from cli import AgentProcess
from connect.hosts import new_address

from .test_browser import HOSTILE, Watched
from .test_browser import browser as browser

pytestmark = pytest.mark.slow


def test_a_host_that_died_earlier_is_named_until_it_is_forgotten(browser: Any, tmp_path: Path) -> None:
    here, there = new_address(), new_address()

    def worker(bind: str, name: str) -> AgentProcess:
        variables = {"GOSSIP_BIND": bind, "GOSSIP_SEEDS": f"{here},{there}", "GOSSIP_NAME": name}
        return AgentProcess(tmp_path, "--app", "shop", **variables)

    with closing(worker(here, "first")) as first:
        with closing(worker(there, HOSTILE)) as dead:
            dead.event("serving")
            first.event("serving")
        first.event("fail")
        with closing(worker(here, "late")) as late, closing(Watched(browser, late)) as watched:
            address = there.partition(":")[0]

            watched.page.locator("#hosts-missing", has_text=address).wait_for()
            watched.page.locator("#lost", has_text=HOSTILE).wait_for()

            late.tell("forget", address).check_returncode()
            watched.page.locator("#lost").wait_for(state="hidden")
            assert watched.page.locator("#hosts-missing").is_visible()
