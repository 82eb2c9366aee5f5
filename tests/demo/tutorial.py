#!/usr/bin/env python3
"""Does what docs/tutorial.md says, with its own programs, on two loopback addresses.

    tutorial.py COMPILE_C... -- LINK...     the arguments before and after a file on the compiler's command line

Each program is run beside one in the other language, so that both do both parts.
"""

from __future__ import annotations

import os
import queue
import re
import socket
import subprocess
import sys
import tempfile
import threading
import time
import urllib.request
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
TARGET = Path(os.environ.get("CARGO_TARGET_DIR") or ROOT / "target").resolve()
PAGE = ROOT / "docs" / "tutorial.md"
BLOCK = re.compile(r"<!-- tutorial: (\w+) -->\n```\w+\n(.*?)```", re.DOTALL)
PATIENCE = 60

# The programs get a free port instead of the default one, on addresses that no other test uses.
ADDRS = ("127.0.0.36", "127.0.0.37")
SEEDS = '"127.0.0.1, 127.0.0.2"'
PLACES = {
    "python": ("Config(name=name", "Config(bind_port={port}, name=name"),
    "c": ('{"name", argv[1]', '{{"bind_port", "{port}", "name", argv[1]'),
}
# The first node waits in vain for its seeds, so it gets less time than on the page.
SHORT_WAITS = {"python": ("timeout=3)", "timeout=0.2)"), "c": ("pool, 3000,", "pool, 200,")}


def quoted(line: str) -> str:
    """A line of output, which the page must show."""
    if not re.search(rf"[`\n]{re.escape(line)}[`\n]", PAGE.read_text(encoding="utf-8")):
        sys.exit(f"{PAGE.name} doesn't show {line!r}")
    return line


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

    def read(self) -> str:
        """Waits for the next line, except those of the log."""
        while True:
            try:
                line = self.lines.get(timeout=PATIENCE)
            except queue.Empty:
                sys.exit(f"{self.name} prints nothing")
            if line.startswith(("ready: ", "servers:", "error: ")) or " replies: " in line:
                return line
            print(f"{self.name}: {line}", file=sys.stderr)

    def expect(self, wanted: str) -> None:
        """The next line must be this one."""
        if (line := self.read()) != quoted(wanted):
            sys.exit(f"{self.name} printed {line!r} instead of {wanted!r}")

    def repeat_until(self, command: str, wanted: str) -> None:
        """Types a command until it has this result. A test types sooner than a change can spread."""
        deadline = time.monotonic() + PATIENCE
        self.type(command)
        while (line := self.read()) != quoted(wanted):
            if time.monotonic() > deadline:
                sys.exit(f"{self.name} prints {line!r} instead of {wanted!r}")
            time.sleep(0.02)
            self.type(command)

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
    if text.count(place) != 1 or text.count(SEEDS) != 1:
        sys.exit(f"the {language} program has no single {place!r} or {SEEDS}")
    text = text.replace(SEEDS, f'"{", ".join(ADDRS)}"')
    source = folder / f"{language}.{'py' if language == 'python' else 'c'}"
    source.write_text(text.replace(place, replacement.format(port=port)), encoding="utf-8")
    if language == "python":
        return [sys.executable, "-u", str(source)]
    compile_c, link = compiler
    program = source.with_suffix("")
    subprocess.run([*compile_c, "-pthread", str(source), "-o", str(program), *link], check=True)
    return [str(program)]


def free_port() -> int:
    """A port that is free on both addresses and for both protocols, most likely."""
    with socket.socket() as probe:
        probe.bind((ADDRS[0], 0))
        return int(probe.getsockname()[1])


def follow(first: list[str], second: list[str], port: int) -> None:
    """The steps of the page."""
    ada = Program("ada", [*first, "ada", ADDRS[0]])
    running = [ada]

    def start_grace() -> Program:
        running.append(Program("grace", [*second, "grace", ADDRS[1]]))
        running[-1].expect("ready: joined")
        for program in (ada, running[-1]):
            program.repeat_until("servers", "servers: ada grace")
        return running[-1]

    try:
        ada.expect("ready: alone")
        grace = start_grace()
        for program in (ada, grace):
            program.type("Alan")
            program.expect("grace replies: Hello, Alan")
        ada.type("set Welcome")
        ada.repeat_until("Alan", "grace replies: Welcome, Alan")

        grace.process.kill()
        grace.process.wait()
        ada.repeat_until("servers", "servers: ada")
        ada.type("Alan")
        ada.expect("ada replies: Welcome, Alan")
        grace = start_grace()
        ada.type("Alan")
        ada.expect("grace replies: Welcome, Alan")

        direct = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        with direct.open(f"http://{ADDRS[0]}:{port}/", timeout=PATIENCE) as response:
            if (page := response.read().decode()) != quoted("The greeter is running.") + "\n":
                sys.exit(f"ada serves {page!r}")
        grace.press_ctrl_d()
        ada.press_ctrl_d()
    finally:
        for program in running:
            program.process.kill()


def main(arguments: list[str]) -> None:
    split = arguments.index("--")
    compiler = [arguments[:split], arguments[split + 1 :]]
    programs = dict(BLOCK.findall(PAGE.read_text(encoding="utf-8")))
    if set(programs) != set(PLACES):
        sys.exit(f"{PAGE.name} should have a program in each of {list(PLACES)}, not {list(programs)}")
    if sys.platform != "linux":
        print("SKIPPED: the tutorial; it needs more loopback addresses")
        return

    # Some systems run no programs from /tmp.
    with tempfile.TemporaryDirectory(dir=TARGET) as folder:
        for first, second in (("python", "c"), ("c", "python")):
            port = free_port()
            ada = build(Path(folder), first, programs[first].replace(*SHORT_WAITS[first]), port, compiler)
            grace = build(Path(folder), second, programs[second], port, compiler)
            follow(ada, grace, port)
            print(f"tutorial, {first} and {second}: as the page says")


if __name__ == "__main__":
    main(sys.argv[1:])
