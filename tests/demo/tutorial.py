#!/usr/bin/env python3
"""Does what docs/tutorial.md says, with its own programs, on two loopback addresses.

    tutorial.py COMPILE_C... -- LINK...     the arguments before and after a file on the compiler's command line

Each program is run beside one in the other language, so that both do both parts.
"""

from __future__ import annotations

import queue
import re
import socket
import subprocess
import sys
import tempfile
import threading
import time
from pathlib import Path

PAGE = Path(__file__).resolve().parents[2] / "docs" / "tutorial.md"
BLOCK = re.compile(r"<!-- tutorial: (\w+) -->\n```\w+\n(.*?)```", re.DOTALL)
PATIENCE = 60

# The programs get a free port instead of the default one, on addresses that no other test uses.
ADDRS = ("127.0.0.36", "127.0.0.37")
PLACES = {
    "python": ("Config(name=name", "Config(bind_port={port}, name=name"),
    "c": (
        "check(gossip_new(config, &node, &err));",
        'check(gossip_config_set(config, "bind_port", "{port}", &err));check(gossip_new(config, &node, &err));',
    ),
}


class Program:
    """A running program of the tutorial, and what it has printed."""

    def __init__(self, name: str, command: list[str]) -> None:
        self.name = name
        self.process = subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, bufsize=1
        )
        self.lines: queue.Queue[str] = queue.Queue()
        threading.Thread(target=self._read, daemon=True).start()

    def _read(self) -> None:
        assert self.process.stdout
        for line in self.process.stdout:
            self.lines.put(line.rstrip())

    def expect(self, wanted: str) -> None:
        """Waits for a line."""
        seen, deadline = [], time.monotonic() + PATIENCE
        while True:
            try:
                seen.append(self.lines.get(timeout=max(0.0, deadline - time.monotonic())))
            except queue.Empty:
                sys.exit(f"{self.name} didn't print {wanted!r}, but {seen}")
            if seen[-1] == wanted:
                return

    def type(self, line: str) -> None:
        assert self.process.stdin
        self.process.stdin.write(line + "\n")

    def press_ctrl_d(self) -> None:
        assert self.process.stdin
        self.process.stdin.close()
        if self.process.wait(PATIENCE):
            sys.exit(f"{self.name} ended with {self.process.returncode}")


def build(folder: Path, language: str, text: str, port: int, compiler: list[list[str]]) -> list[str]:
    """The command that runs a program of the page."""
    place, replacement = PLACES[language]
    if text.count(place) != 1:
        sys.exit(f"the {language} program has no single {place!r}")
    source = folder / f"{language}.{'py' if language == 'python' else 'c'}"
    source.write_text(text.replace(place, replacement.format(port=port)), encoding="utf-8")
    if language == "python":
        return [sys.executable, "-u", str(source)]
    compile_c, link = compiler
    program = source.with_suffix("")
    subprocess.run([*compile_c, str(source), "-o", str(program), *link], check=True)
    return [str(program)]


def free_port() -> int:
    """A port that is free on both addresses and for both protocols, most likely."""
    with socket.socket() as probe:
        probe.bind((ADDRS[0], 0))
        return int(probe.getsockname()[1])


def follow(first: list[str], second: list[str], seed: str) -> None:
    """The steps of the page."""
    ada = Program("ada", [*first, "ada", ADDRS[0]])
    running = [ada]
    try:
        ada.expect("ada joined")
        grace = Program("grace", [*second, "grace", ADDRS[1], seed])
        running.append(grace)
        ada.expect("grace joined")
        grace.expect("ada joined")
        grace.type("hello")
        ada.expect("message: grace says hello")
        grace.process.kill()
        ada.expect("grace is gone: dead")
        grace = Program("grace", [*second, "grace", ADDRS[1], seed])
        running.append(grace)
        ada.expect("grace joined")
        grace.expect("ada joined")
        grace.press_ctrl_d()
        ada.expect("grace is gone: left")
        ada.press_ctrl_d()
    finally:
        for program in running:
            program.process.kill()


def join_in_vain(command: list[str]) -> None:
    """A program whose seed refuses the connection prints the error that the page quotes."""
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        seed = f"127.0.0.1:{closed.getsockname()[1]}"
        run = subprocess.run(
            [*command, "grace", ADDRS[1], seed], input="", capture_output=True, text=True, timeout=PATIENCE
        )
    if run.returncode != 1 or "could not join" not in run.stderr:
        sys.exit(f"without a seed, {command} ended with {run.returncode}: {run.stderr!r}")


def main(arguments: list[str]) -> None:
    split = arguments.index("--")
    compiler = [arguments[:split], arguments[split + 1 :]]
    programs = dict(BLOCK.findall(PAGE.read_text(encoding="utf-8")))
    if set(programs) != set(PLACES):
        sys.exit(f"{PAGE.name} should have a program in each of {list(PLACES)}, not {list(programs)}")
    if sys.platform != "linux":
        print("SKIPPED: the tutorial; it needs more loopback addresses")
        return
    with tempfile.TemporaryDirectory() as folder:
        for first, second in (("python", "c"), ("c", "python")):
            port = free_port()
            commands = [
                build(Path(folder), language, programs[language], port, compiler) for language in (first, second)
            ]
            follow(*commands, f"{ADDRS[0]}:{port}")
            join_in_vain(commands[1])
            print(f"tutorial, {first} and {second}: as the page says")


if __name__ == "__main__":
    main(sys.argv[1:])
