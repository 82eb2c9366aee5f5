"""Requests in Python, beside ZeroMQ, gRPC and Zenoh's queries."""

from collections.abc import Callable
from contextlib import ExitStack
from functools import cache, partial
from pathlib import Path

from harness.builds import MODULE, PLAIN, Build, each_build, python_with_library
from harness.case import Options
from harness.programs import (
    BENCH,
    OUT,
    PYTHON_PEERS,
    Missing,
    check_wanted,
    last_line,
    python_peer,
    run,
)
from harness.runs import Figures, Server, serving, with_best
from harness.tables import HEADLINE_SAMPLES, Table, ratio
from harness.units import duration, rate

ZENOH = f"Zenoh {PYTHON_PEERS['zenoh'][1]}"
PYZMQ, GRPCIO = (" ".join(PYTHON_PEERS[name]) for name in ("zeromq", "grpc"))
ASYNCIO = ", asyncio"
CALLERS = 16
TUNINGS = {
    "default transport": "",
    "default transport, direct callback": ",direct",
    "low-latency transport": ",lowlatency",
    "low-latency transport, direct callback": ",lowlatency,direct",
}
"""The settings of Zenoh that are tried for each row, and their words for requests_peer.py."""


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
        self.is_encrypted = is_encrypted
        self._callers: dict[tuple[str, Build], Server] = {}

    def measure(self, settings: str, callers: int, build: Build = PLAIN) -> Figures:
        """One sample."""
        if (settings, build) not in self._callers:
            self._callers[settings, build] = self._start(settings, build)
            # A warm-up.
            self._callers[settings, build].ask(f"{callers} {self._seconds / 4}")
        return self._callers[settings, build].ask(f"{callers} {self._seconds}")

    def _start(self, settings: str, build: Build) -> Server:
        library = settings.partition(",")[0]
        if self.is_encrypted:
            settings += f",tls={certificates()}" if library == "zenoh" else ",key"
        if library == "gossip":
            command = [*python_with_library("requests_peer.py", build), settings]
        else:
            command = [python_peer(library), BENCH / "requests_peer.py", settings]
        server = self._stack.enter_context(serving(command))
        return self._stack.enter_context(serving([*command, server.address]))


def python_requests(table: Table, options: Options) -> None:
    """requests between two Python processes"""
    for is_encrypted in (False, True):
        with ExitStack() as stack:
            pairs = Pairs(stack, options.of(0.3, 0.05), is_encrypted)
            for callers in (1, CALLERS):
                compare(table, pairs, callers, options.rounds(HEADLINE_SAMPLES))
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
    table.note(
        "pyzmq serves with `REP`, and each calling thread has its own `REQ` socket and connection. Pipelined, it uses one "
        "`DEALER` instead; without asyncio, a single thread then keeps all requests in flight, which saves it the switches "
        "between threads. It has no deadlines. grpcio makes unary calls with a deadline on one channel, without Protocol Buffers."
    )


def peers_of(api: str, callers: int, is_encrypted: bool) -> dict[str, str]:
    """The peers of a row except Zenoh, and their words for requests_peer.py."""
    pyzmq = f"{PYZMQ} with CURVE" if is_encrypted else PYZMQ
    if callers == 1:
        peers = {pyzmq: "zeromq"}
    else:
        threads = {} if api == ASYNCIO else {f"{pyzmq}, threads": "zeromq"}
        peers = {**threads, f"{pyzmq}, pipelined": "zeromq,pipelined"}
    return peers if is_encrypted else {**peers, GRPCIO: "grpc"}


def compare(table: Table, pairs: Pairs, callers: int, rounds: int) -> None:
    """Adds the rows for this number of callers."""
    condition, tls = (", encrypted", "with TLS, ") if pairs.is_encrypted else ("", "")
    peers = {api: peers_of(api, callers, pairs.is_encrypted) for api in ("", ASYNCIO)}
    contenders: dict[str, Callable[[], Figures]] = {}
    for api, word in (("", ""), (ASYNCIO, ",asyncio")):
        contenders |= each_build("gossip" + api, partial(pairs.measure, "gossip" + word, callers), MODULE)
        contenders |= {name + api: partial(pairs.measure, words + word, callers) for name, words in peers[api].items()}
    samples, zenoh = with_best(
        contenders,
        {f"{ZENOH} ({tls}{name})": partial(pairs.measure, f"zenoh{words}", callers) for name, words in TUNINGS.items()},
        "rate",
        rounds,
    )
    if callers == 1:
        figure, unit, key = "round trip of a request", duration(), "round trip"
        goals = {"": {PYZMQ: ratio(0.8), zenoh: ratio(0.7)}, ASYNCIO: {PYZMQ + ASYNCIO: ratio(0.55)}}
    else:
        figure, unit, key = f"requests of {callers} callers", rate(), "rate"
        goals = {"": {zenoh: ratio(1.5)}, ASYNCIO: {}}
    for api in ("", ASYNCIO):
        for peer in (*(name + api for name in peers[api]), zenoh):
            table.add(
                f"Python{api}: {figure}{condition}", unit, samples, key, peer, goals[api].get(peer), "gossip" + api
            )
