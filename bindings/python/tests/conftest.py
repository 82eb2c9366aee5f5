"""Fixtures: nodes and processes that end when their test ends."""

import signal
import sys
import tempfile
from collections.abc import Callable, Generator, Iterator
from contextlib import ExitStack
from importlib.util import find_spec
from pathlib import Path
from typing import Any

import pytest

if (package := find_spec("gossip")) is None or not any(Path(package.origin or "").parent.glob("_core*.so")):
    # Any other exception would come with a traceback.
    sys.exit(f"gossip._core is not built; first run: python3 {Path(__file__).parents[1] / 'dev_build.py'}")

import gossip
import tiers
from cli import agent
from leaks import frozen_heap, no_leaks
from loops import run, silent
from rig.process import supervised, supervised_logs
from support import DEADLINE, config, eventually, pool_config

__all__ = ["agent", "frozen_heap", "no_leaks", "run", "silent"]

MakeNode = Callable[..., gossip.Gossip]


# A shell that runs the tests in the background lets their processes ignore Ctrl-C, which is what some of them test.
signal.signal(signal.SIGINT, signal.default_int_handler)
# The same for a terminal that is closed, and `nohup`. What has a handler here has none in the programs that tests start.
signal.signal(signal.SIGHUP, lambda *_: None)


def pytest_addoption(pluginmanager: pytest.PytestPluginManager) -> None:
    pluginmanager.register(tiers)


@pytest.fixture(autouse=True)
def no_processes_left(no_leaks: None) -> Iterator[None]:
    """Kills each `Process` that the test has started."""
    with supervised():
        yield


@pytest.hookimpl(wrapper=True)
def pytest_runtest_makereport() -> Generator[None, pytest.TestReport, pytest.TestReport]:
    report = yield
    if report.failed and (logs := supervised_logs()):
        report.sections.append(("Logs of the processes", logs))
    return report


@pytest.fixture
def public_path() -> Iterator[Path]:
    """A folder that all users can enter. In `tmp_path`, even a file with mode 0644 is private."""
    with tempfile.TemporaryDirectory(dir="/tmp") as folder:
        Path(folder).chmod(0o755)
        yield Path(folder)


@pytest.fixture
def make_node() -> Iterator[MakeNode]:
    """Makes started nodes."""
    with ExitStack() as stack:

        def make(name: str, **changes: Any) -> gossip.Gossip:
            node = gossip.Gossip(config(name, **changes))
            stack.callback(node.close)
            return node.start()

        yield make


@pytest.fixture
def node(make_node: MakeNode) -> gossip.Gossip:
    """One started node."""
    return make_node("a")


@pytest.fixture
def gossiping(make_node: MakeNode) -> Iterator[gossip.Gossip]:
    """A node that gossips with another one, before a server runs and after."""
    a, b = make_node("a"), make_node("b")
    at_a, at_b = a.register_pool(pool_config()), b.register_pool(pool_config())
    messages = at_a.messages()
    at_b.join([a.address], timeout=DEADLINE)
    eventually(lambda: len(at_a) == 2)
    yield a
    assert at_b.ping(at_b.member("a"), timeout=DEADLINE) > 0
    # Also the part of gossip that goes over the same TCP port.
    at_b.send(at_b.member("a"), b"by tcp", reliable=True, timeout=DEADLINE)
    assert messages.get(timeout=DEADLINE).data == b"by tcp"
    assert len(at_a) == len(at_b) == 2
