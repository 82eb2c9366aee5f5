"""Requests, large messages, and messages over a long distance."""

import json
import tempfile
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from random import Random

from harness.case import Options
from harness.peers import FORMER_COMMIT
from harness.programs import Missing, c, c_with_former_library, c_with_library
from harness.runs import Command, Figures, interleaved, lines
from harness.tables import HEADLINE_SAMPLES, Row, Table, ratio
from harness.units import cost, duration, rate

from .messages import KEYED, MODES, RANDOM, TCP, calls, records

LARGE = 200_000
ONE_WAY_MS = 40
UNCOMPRESSED = "this library without compression"


@contextmanager
def as_argument(data: bytes) -> Iterator[str]:
    """The argument of bench/c/calls.h for data that may be too long for a command line."""
    with tempfile.NamedTemporaryFile() as file:
        file.write(data)
        file.flush()
        yield f"@{file.name}"


def requests(table: Table, options: Options) -> None:
    """requests to one member, from C"""
    caller = c_with_library("requests")
    contenders = {
        name: partial(calls, [caller, mode], RANDOM.hex(), 1, options.of(0.4, 0.1)) for name, mode in MODES.items()
    }
    samples = interleaved(contenders, options.rounds(HEADLINE_SAMPLES))
    table.add("request: round trip", duration(), samples, "round trip", TCP, ratio(3.5))
    table.add("request with a key: round trip", duration(), samples, "round trip", TCP, ratio(3.5), own=KEYED)
    table.note(
        "Caller and server share a process. Request and reply have 100 random bytes. A thread of the server reads each "
        "request, from an event queue or from the socket, and sends it back."
    )
    table.note("The TCP connection has no framing, timeouts or retries. It is unencrypted in both rows.")


def compression(table: Table, options: Options) -> None:
    """reliable messages of 200 kB of JSON on loopback, from C"""
    sender = c_with_library("messages")
    with as_argument(json.dumps(records(LARGE // 50)).encode()[:LARGE]) as data:
        contenders = {
            name: partial(calls, [sender, mode], data, 1, options.of(0.4, 0.1))
            for name, mode in {"gossip": "default", UNCOMPRESSED: "uncompressed"}.items()
        }
        samples = interleaved(contenders, options.rounds(HEADLINE_SAMPLES))
    table.add("reliable message of 200 kB of JSON: CPU time", cost("µs"), samples, "cpu_us", UNCOMPRESSED, ratio(1.5))
    table.note(
        "CPU time is that of sender and receiver. The default settings are compared with `enable_compression` off."
    )


def distance(table: Table, options: Options) -> None:
    """reliable messages at a round trip of 80 ms without loss, from C"""
    delay: Command = [c("delay"), str(ONE_WAY_MS)]
    figures = {len(RANDOM): "messages of 100 bytes at 80 ms", LARGE: "messages of 200 kB at 80 ms"}
    try:
        lines([*delay, "true"])
    except Missing as why:
        table.rows += [
            Row(figure, rate(), [], why=f"the delay needs a TUN device: {why}") for figure in figures.values()
        ]
        return
    senders = {"gossip": c_with_library("messages")}
    # Unlike `FORMER`, this name gives rows that are stored, because the goal refers to that commit.
    peer = f"commit {FORMER_COMMIT}" if FORMER_COMMIT else ""
    if peer:
        senders[peer] = c_with_former_library("messages", FORMER_COMMIT)

    def send(name: str, data: str) -> Figures:
        return calls([*delay, senders[name], "delayed"], data, options.count(64, 2), options.of(1, 0.1))

    for size, figure in figures.items():
        with as_argument(Random(0).randbytes(size)) as data:
            samples = interleaved(
                {name: partial(send, name, data) for name in senders}, options.rounds(HEADLINE_SAMPLES)
            )
        table.add(figure, rate(), samples, "rate", peer, ratio(1) if peer else None)
    table.note(
        "64 messages of random bytes are in flight. Each packet is delayed by 40 ms in each direction; the MTU is 9000, and "
        "the bandwidth isn't limited. `BENCH_FORMER` names the commit to compare with."
    )
