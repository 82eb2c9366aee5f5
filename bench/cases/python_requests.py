"""Requests in Python, beside Zenoh's queries."""

import sys
from collections.abc import Callable
from contextlib import ExitStack
from functools import cache, partial
from pathlib import Path

from harness.case import Options
from harness.programs import BENCH, OUT, Missing, check_wanted, last_line, python_binding, run
from harness.runs import Figures, Server, serving, with_best
from harness.tables import HEADLINE_SAMPLES, Table, ratio
from harness.units import duration, rate

ZENOH_VERSION = "1.10.2"
ASYNCIO = "asyncio"
CALLERS = 16
TUNINGS = {
    "default transport": "",
    "default transport, direct callback": ",direct",
    "low-latency transport": ",lowlatency",
    "low-latency transport, direct callback": ",lowlatency,direct",
}
"""The settings of Zenoh that are tried for each row, and their words for requests_peer.py."""


@cache
def zenoh_python() -> Path:
    """An interpreter like this one, with Zenoh."""
    check_wanted("zenoh")
    folder = OUT / f"zenoh-{ZENOH_VERSION}"
    python = folder / "bin" / "python"
    if not python.exists() or run([python, "-c", "import zenoh"], BENCH).returncode != 0:
        install: list[str | Path] = [python, "-m", "pip", "install", "--only-binary", ":all:"]
        steps: list[list[str | Path]] = [
            [sys.executable, "-m", "venv", folder],
            [*install, f"eclipse-zenoh=={ZENOH_VERSION}"],
        ]
        for step in steps:
            if (ended := run(step, BENCH)).returncode != 0:
                raise Missing(f"it could not be installed: {last_line(ended.stderr)}")
    return python


@cache
def certificates() -> Path:
    """A folder with a certificate for 127.0.0.1, its key, and the authority that has signed it."""
    check_wanted("zenoh", "openssl")
    folder = OUT / "zenoh-tls"
    folder.mkdir(parents=True, exist_ok=True)
    create = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 1"
    for rest in (
        "-subj /CN=authority -keyout ca.key -out ca.pem",
        "-subj /CN=server -keyout server.key -out server.pem -CA ca.pem -CAkey ca.key "
        "-addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE",
    ):
        if (ended := run([*create.split(), *rest.split()], folder)).returncode != 0:
            raise Missing(f"no certificate could be made: {last_line(ended.stderr)}")
    return folder


class Pairs:
    """A server and a caller for each set of settings. They start on first use, and are idle between their turns."""

    def __init__(self, stack: ExitStack, seconds: float, is_encrypted: bool) -> None:
        self._stack = stack
        self._seconds = seconds
        self._is_encrypted = is_encrypted
        self._callers: dict[str, Server] = {}

    def measure(self, settings: str, callers: int) -> Figures:
        """One sample."""
        if settings not in self._callers:
            self._callers[settings] = self._start(settings)
        return self._callers[settings].ask(f"{callers} {self._seconds}")

    def _start(self, settings: str) -> Server:
        is_zenoh = settings.startswith("zenoh")
        if self._is_encrypted:
            settings += f",tls={certificates()}" if is_zenoh else ",key"
        command: list[str | Path] = [
            zenoh_python() if is_zenoh else sys.executable,
            BENCH / "requests_peer.py",
            settings,
        ]
        server = self._stack.enter_context(serving(command))
        caller = self._stack.enter_context(serving([*command, server.address]))
        # A warm-up.
        caller.ask(f"{CALLERS} {self._seconds / 4}")
        return caller


def python_requests(table: Table, options: Options) -> None:
    """requests between two Python processes"""
    python_binding()
    for is_encrypted in (False, True):
        condition, zenoh = (", with a key", "with TLS, ") if is_encrypted else ("", "")
        with ExitStack() as stack:
            pairs = Pairs(stack, options.of(0.4, 0.05), is_encrypted)
            for callers, figure, unit, key, goal in (
                (1, "round trip of a request", duration(), "round trip", ratio(0.7)),
                (CALLERS, f"requests of {CALLERS} callers", rate(), "rate", ratio(1.5)),
            ):
                own: dict[str, Callable[[], Figures]] = {
                    "gossip": partial(pairs.measure, "gossip", callers),
                    ASYNCIO: partial(pairs.measure, "asyncio", callers),
                }
                tunings: dict[str, Callable[[], Figures]] = {
                    f"Zenoh {ZENOH_VERSION} ({zenoh}{name})": partial(pairs.measure, f"zenoh{words}", callers)
                    for name, words in TUNINGS.items()
                }
                samples, best = with_best(own, tunings, "rate", options.rounds(HEADLINE_SAMPLES))
                table.add(f"Python: {figure}{condition}", unit, samples, key, best, goal)
                table.add(f"Python, asyncio: {figure}{condition}", unit, samples, key, best, own=ASYNCIO)
    table.note(
        "Caller and server are separate processes on loopback. Request and reply have 100 random bytes, and the handler "
        "is a Python function that returns the request. Each caller is a thread, or with asyncio a task, and waits for "
        "its reply before the next call. Zenoh has no API for asyncio, so it uses threads in all rows."
    )
    table.note(
        "Zenoh runs as two peers without scouting, with a declared key and querier, `express`, and no consolidation. For "
        "each row, four settings are tried, and the fastest is measured. Its direct callback runs the handler on a "
        "network thread, and its low-latency transport writes from the program's thread; this library does neither."
    )
