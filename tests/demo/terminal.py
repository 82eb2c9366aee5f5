"""Runs the manual's programs as a reader does, each in its own terminal."""

from __future__ import annotations

import os
import secrets
import signal
import sys
from collections.abc import Mapping
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1]))

from rig.process import Process

PATIENCE = 60


def new_host(variables: Mapping[str, str] = os.environ) -> dict[str, str]:
    """An environment in which `connect` meets neither another test nor the user's own programs."""
    kept = {name: value for name, value in variables.items() if not name.startswith("GOSSIP_")}
    address = "127.{}.{}.{}:18946".format(*(1 + secrets.randbelow(254) for _ in range(3)))
    return kept | {"GOSSIP_BIND": address, "GOSSIP_NAME": "ada"}


class Terminal(Process):
    """A running command, whose output includes its errors."""

    def __init__(self, command: list[str], folder: Path, variables: Mapping[str, str]) -> None:
        # A shell's background jobs ignore Ctrl-C, and their children would inherit that.
        signal.signal(signal.SIGINT, signal.default_int_handler)
        super().__init__(*command, cwd=folder, env=variables, stderr="lines", own_session=True, deadline=PATIENCE)

    def press_ctrl_c(self) -> None:
        os.killpg(self.pid, signal.SIGINT)
        self.wait()


def run_first_program(suffix: str, command: list[str], folder: Path, variables: Mapping[str, str] = os.environ) -> str:
    """Checks the first program of a language, and returns its output. The one in Python is started twice."""
    host = new_host(variables)
    with Terminal(command, folder, host) as ada:
        if suffix != ".py":
            ada.says({".c": r"hello from ada-\S+", ".cpp": r"ada-\S+ says hi"}[suffix])
            ada.finish()
            return ada.output()
        ada.says(r"1 running: HELLO from ada-\S+")
        with Terminal(command, folder, host | {"GOSSIP_NAME": "bob"}) as bob:
            ada.says(r"2 running: HELLO from bob-\S+")
            bob.says(r"2 running: HELLO from ada-\S+")
            ada.press_ctrl_c()
            bob.says(r"1 running: HELLO from bob-\S+")
            bob.press_ctrl_c()
    if "Traceback" in (output := ada.output() + bob.output()):
        sys.exit(output)
    return output
