"""Runs the manual's programs as a reader does, each in its own terminal."""

from __future__ import annotations

import os
import queue
import re
import secrets
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

PATIENCE = 60


def new_host(variables: Mapping[str, str] = os.environ) -> dict[str, str]:
    """An environment in which `connect` meets neither another test nor the user's own programs."""
    kept = {name: value for name, value in variables.items() if not name.startswith("GOSSIP_")}
    address = "127.{}.{}.{}:18946".format(*(1 + secrets.randbelow(254) for _ in range(3)))
    return kept | {"GOSSIP_BIND": address, "GOSSIP_NAME": "ada"}


class Terminal:
    """A running command, and what it prints. The end of the `with` block kills it."""

    def __init__(self, command: list[str], folder: Path, variables: Mapping[str, str]) -> None:
        # A shell's background jobs ignore Ctrl-C, and their children would inherit that.
        signal.signal(signal.SIGINT, signal.default_int_handler)
        self.process = subprocess.Popen(
            command, cwd=folder, env=variables, process_group=0, text=True, bufsize=1,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
        )  # fmt: skip
        self.output = ""
        self._lines: queue.Queue[str] = queue.Queue()
        self._reader = threading.Thread(target=self._read, daemon=True)
        self._reader.start()

    def __enter__(self) -> Terminal:
        return self

    def __exit__(self, *error: object) -> None:
        with self.process:
            if self.process.returncode is None:
                self.send(signal.SIGKILL)

    def _read(self) -> None:
        assert self.process.stdout
        for line in self.process.stdout:
            self.output += line
            self._lines.put(line)
        self._lines.put("")

    def expect(self, pattern: str) -> str:
        """Returns the next line that matches."""
        deadline = time.monotonic() + PATIENCE
        with suppress(queue.Empty):
            while line := self._lines.get(timeout=max(0, deadline - time.monotonic())):
                if re.fullmatch(pattern, line.rstrip()):
                    return line.rstrip()
        sys.exit(f"{self.process.args!r} didn't print {pattern!r}, but:\n{self.output}")

    def type(self, line: str) -> None:
        assert self.process.stdin
        self.process.stdin.write(line + "\n")

    def send(self, number: int) -> None:
        """Sends a signal to all processes of the command, and waits for their end."""
        os.killpg(self.process.pid, number)
        self.process.wait(PATIENCE)
        self._reader.join(PATIENCE)

    def press_ctrl_d(self) -> None:
        assert self.process.stdin
        self.process.stdin.close()
        if self.process.wait(PATIENCE):
            sys.exit(f"{self.process.args!r} ended with {self.process.returncode}:\n{self.output}")
        self._reader.join(PATIENCE)


def run_first_program(suffix: str, command: list[str], folder: Path, variables: Mapping[str, str] = os.environ) -> str:
    """Checks the first program of a language, and returns its output. The one in Python is started twice."""
    host = new_host(variables)
    with Terminal(command, folder, host) as ada:
        if suffix != ".py":
            ada.expect({".c": r"hello from ada-\S+", ".cpp": r"ada-\S+ says hi"}[suffix])
            ada.press_ctrl_d()
            return ada.output
        ada.expect(r"1 running: HELLO from ada-\S+")
        with Terminal(command, folder, host | {"GOSSIP_NAME": "bob"}) as bob:
            ada.expect(r"2 running: HELLO from bob-\S+")
            bob.expect(r"2 running: HELLO from ada-\S+")
            ada.send(signal.SIGINT)
            bob.expect(r"1 running: HELLO from bob-\S+")
            bob.send(signal.SIGINT)
    if "Traceback" in (output := ada.output + bob.output):
        sys.exit(output)
    return output
