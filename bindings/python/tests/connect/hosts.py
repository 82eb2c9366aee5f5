"""Imitates hosts with loopback addresses, and runs programs on them."""

import os
import secrets
import signal
import sys
import textwrap
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path

import pytest
from gossip._workers.lazy_worker import close_all
from rig.process import Process
from support import PACKAGE, eventually


def new_address() -> str:
    """A seed port that no other test uses. A developer's own workers may listen on the default ports of all addresses."""
    return "127.{}.{}.{}:18946".format(*(1 + secrets.randbelow(254) for _ in range(3)))


def never_ready() -> dict[str, str]:
    """The variables of a host that waits for a second one."""
    here, other = new_address(), new_address()
    return {"GOSSIP_BIND": here, "GOSSIP_SEEDS": f"{here},{other}", "GOSSIP_MIN_HOSTS": "2"}


class Program:
    """A Python process and its children, whose two output streams go to one log."""

    def __init__(self, *arguments: str) -> None:
        environment = {**os.environ, "PYTHONPATH": f"{PACKAGE / 'src'}:.", "PYTHONUNBUFFERED": "1"}
        self.process = Process(sys.executable, *arguments, stdout="log", env=environment, own_session=True)

    @property
    def output(self) -> str:
        return self.process.log()

    def says(self, text: str, times: int = 1) -> None:
        eventually(lambda: self.output.count(text) >= times or self.process.status() is not None, text)
        assert self.output.count(text) >= times

    def close_input(self) -> None:
        self.process.close_input()

    def end(self, number: int | None = None) -> int:
        if number is not None:
            # A terminal sends Ctrl-C to all processes.
            (os.killpg if number == signal.SIGINT else os.kill)(self.process.pid, number)
        return self.process.wait()

    def kill(self) -> None:
        self.process.kill()


class Host:
    """The test and its programs share its variables and its folder."""

    def __init__(self, stack: ExitStack, patch: pytest.MonkeyPatch) -> None:
        self.stack = stack
        self.patch = patch

    def set(self, **variables: str) -> None:
        for name, value in variables.items():
            self.patch.setenv(name, value)

    def start(self, *arguments: str) -> Program:
        program = Program(*arguments)
        self.stack.callback(program.kill)
        return program

    def script(self, code: str) -> Program:
        start = "import gossip, os, signal, sys, threading\npool = gossip.connect('shop')\n"
        return self.start("-W", "error::ResourceWarning", "-c", start + textwrap.dedent(code))


@pytest.fixture(autouse=True)
def host(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Iterator[Host]:
    for name in [name for name in os.environ if name.startswith("GOSSIP_")]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("GOSSIP_BIND", new_address())
    monkeypatch.chdir(tmp_path)
    with ExitStack() as stack:
        stack.callback(close_all)
        yield Host(stack, monkeypatch)
