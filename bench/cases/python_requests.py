"""Requests in Python, beside pyzmq."""

from functools import partial

from harness.builds import MODULE, Build, build_plain, each_build, python_with_library
from harness.case import Options
from harness.programs import BENCH, PYTHON_PEERS, build_available, python_peer
from harness.runs import Command, Figures, interleaved, serving
from harness.tables import HEADLINE_SAMPLES, Table
from harness.units import duration, rate

SCRIPT = "requests_peer.py"
PYZMQ = " ".join(PYTHON_PEERS["zeromq"])
CALLERS = 16
COMPARISONS = (
    ("Python: round trip of a request", 1, "gossip", {PYZMQ: "zeromq"}),
    (f"Python: requests of {CALLERS} threads", CALLERS, "gossip", {PYZMQ: "zeromq", f"{PYZMQ}, pipelined": "zeromq-pipelined"}),
    ("Python, asyncio: round trip of a request", 1, "gossip-asyncio", {PYZMQ: "zeromq-asyncio"}),
    (f"Python, asyncio: requests of {CALLERS} tasks", CALLERS, "gossip-asyncio", {PYZMQ: "zeromq-asyncio"}),
)  # fmt: skip
"""The figure, the number of callers, and the ways of this library and of its peers in requests_peer.py."""


def build_python_requests() -> None:
    """Builds the plain module unless it is given, and installs pyzmq."""
    build_plain()
    build_available({PYZMQ: partial(python_peer, "zeromq")})


def python_requests(table: Table, options: Options) -> None:
    """requests between two Python processes"""
    seconds = options.of(0.4, 0.05)

    def sample(command: Command, callers: int) -> Figures:
        with serving(command) as server, serving([*command, server.address]) as caller:
            # A warm-up.
            caller.ask(f"{callers} {seconds / 4}")
            return caller.ask(f"{callers} {seconds}")

    def own(way: str, callers: int, build: Build) -> Figures:
        return sample([*python_with_library(SCRIPT, build), way], callers)

    def other(way: str, callers: int) -> Figures:
        return sample([python_peer("zeromq"), BENCH / SCRIPT, way], callers)

    for figure, callers, own_way, peers in COMPARISONS:
        contenders = each_build("gossip", partial(own, own_way, callers), MODULE)
        contenders |= {peer: partial(other, way, callers) for peer, way in peers.items()}
        samples = interleaved(contenders, options.rounds(HEADLINE_SAMPLES))
        unit, key = (duration(), "round trip") if callers == 1 else (rate(), "rate")
        for peer in peers:
            table.add(figure, unit, samples, key, peer)
    table.note(
        "Caller and server are separate processes on loopback. Request and reply have 100 random bytes, and the handler "
        "is a Python function that returns the request. Each caller waits for its reply before the next call."
    )
    table.note(
        "pyzmq serves with `REP`, and each calling thread has its own `REQ` socket and connection. Its tasks share one "
        "`DEALER`. Pipelined, a single thread keeps all requests in flight on a `DEALER`, which saves it the switches "
        "between threads. It has no deadlines."
    )
