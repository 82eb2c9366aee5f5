"""Runs the manual's programs as a reader does, each in its own terminal."""

import os
import re
import secrets
import signal
import sys
from collections.abc import Mapping
from contextlib import closing, suppress
from http.client import HTTPConnection
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from rig.paths import ROOT
from rig.process import Process
from rig.waiting import eventually

# Seconds to wait for a line. A shorter time helps while you write a page.
PATIENCE = int(os.environ.get("PATIENCE", "60"))


def new_host(variables: Mapping[str, str] = os.environ) -> dict[str, str]:
    """An environment in which `connect` meets neither another test nor the user's own programs."""
    kept = {name: value for name, value in variables.items() if not name.startswith("GOSSIP_")}
    address = "127.{}.{}.{}:18946".format(*(1 + secrets.randbelow(254) for _ in range(3)))
    return kept | {"GOSSIP_BIND": address, "GOSSIP_NAME": "ada"}


def allow_ctrl_c() -> None:
    """A shell's background jobs ignore Ctrl-C, and their children would inherit that. Only the main thread can change it."""
    if signal.getsignal(signal.SIGINT) == signal.SIG_IGN:
        signal.signal(signal.SIGINT, signal.default_int_handler)


class Terminal(Process):
    """A running command, whose output includes its errors."""

    def __init__(self, command: list[str], folder: Path, variables: Mapping[str, str]) -> None:
        allow_ctrl_c()
        super().__init__(*command, cwd=folder, env=variables, stderr="lines", own_session=True, deadline=PATIENCE)

    def press_ctrl_c(self) -> None:
        os.killpg(self.pid, signal.SIGINT)
        self.wait()


def readme_programs() -> dict[str, str]:
    """The README's programs, by their paths in the clone."""
    text = (ROOT / "README.md").read_text(encoding="utf-8")
    programs = dict(re.findall(r"<!-- tested: (?:program )?(examples/\S+) -->\n```\w+\n(.*?)```", text, re.DOTALL))
    assert list(programs) == ["examples/hello.c", "examples/hello.py"], f"the README has the programs {list(programs)}"
    assert all(f"make run FILE={name}" in text for name in programs), "the README should say how to run them"
    return programs


def run_first_program(suffix: str, command: list[str], folder: Path, variables: Mapping[str, str] = os.environ) -> str:
    """Checks the first program of a language, and returns its output. Those of the README are started twice."""
    host = new_host(variables)
    with Terminal(command, folder, host) as ada:
        if suffix == ".cpp":
            ada.says(r"ada-\S+ says hi")
            ada.finish()
            return ada.output()
        if suffix == ".c":
            ada.says("listening")
        else:
            ada.send("tea")
            ada.says(r"1 running: TEA from ada-\S+")
        with Terminal(command, folder, host | {"GOSSIP_NAME": "bob"}) as bob:
            if suffix == ".c":
                count_over_http(ada, bob, host["GOSSIP_BIND"])
            else:
                eventually(lambda: is_answered_by_ada(bob), "ada answers a call of bob", PATIENCE)
                ada.finish()
                bob.finish()
    output = ada.output() + bob.output()
    assert "Traceback" not in output, output
    return output


def count_over_http(first: Terminal, second: Terminal, address: str) -> None:
    """The first copy has the seed port, so the second one must take that over."""

    def answer() -> bytes:
        with suppress(ConnectionError), closing(HTTPConnection(address, timeout=PATIENCE)) as connection:
            connection.request("GET", "/")
            return connection.getresponse().read()
        return b""

    second.says("listening")
    eventually(lambda: answer() == b"2 running\n", "both copies are counted", PATIENCE)
    first.press_ctrl_c()
    eventually(lambda: answer() == b"1 running\n", "only the second copy is counted", PATIENCE)
    second.press_ctrl_c()


def is_answered_by_ada(caller: Terminal) -> bool:
    caller.send("milk")
    return "from ada-" in caller.says(r"2 running: MILK from \S+")
