"""Reliable messages."""

import json
import tempfile
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from random import Random

from harness.builds import PLAIN, Build, c_with_library, each_build
from harness.case import Options
from harness.encryption import KEYED, Wire
from harness.peers import GO
from harness.runs import Command, Figures, Samples, interleaved, lines
from harness.tables import HEADLINE_SAMPLES, Table
from harness.units import cost, duration, rate

from .clusters import program

TCP = "a kept TCP connection"
RANDOM = Random(0).randbytes(100)
MODES = {"gossip": "default", KEYED: "key", TCP: "tcp"}
"""The first argument of bench/c/calls.h for each contender."""


def records(count: int) -> list[dict[str, int | str]]:
    """Data that compresses like the JSON of a typical service."""
    return [{"id": 1000 + 37 * at, "user": f"user-{at}", "state": "active", "zone": "eu-1"} for at in range(count)]


JSON = json.dumps(records(7)).encode()[:400]


@contextmanager
def as_argument(data: bytes) -> Iterator[str]:
    """The argument of bench/c/calls.h for data that may be too long for a command line."""
    with tempfile.NamedTemporaryFile() as file:
        file.write(data)
        file.flush()
        yield f"@{file.name}"


def calls(command: Command, data: str, in_flight: int, seconds: float, wire: Wire) -> Figures:
    """One sample of a program with the arguments of bench/c/calls.h."""
    figures = lines(wire.command([*command, data, str(in_flight), str(seconds)]))[0]
    wire.check(str(figures.pop("cipher", "")))
    return figures | {"round trip": 1 / figures["rate"]}


def messages(table: Table, options: Options) -> None:
    """reliable messages to one member, from C"""

    def send(name: str, message: bytes, in_flight: int, build: Build = PLAIN) -> Figures:
        if name == GO:
            command = [*program(GO), "messages", "uncompressed" if message == RANDOM else "default"]
        else:
            command = [c_with_library("messages", build), MODES[name]]
        return calls(command, message.hex(), in_flight, options.of(0.5, 0.1), Wire(name == KEYED))

    def measure(message: bytes, in_flight: int, *peers: str) -> Samples:
        contenders: dict[str, Callable[[], Figures]] = {}
        for name in ("gossip", *peers):
            sample = partial(send, name, message, in_flight)
            contenders |= each_build(name, sample) if name in ("gossip", KEYED) else {name: sample}
        return interleaved(contenders, options.rounds(HEADLINE_SAMPLES))

    samples = measure(RANDOM, 1, KEYED, TCP, GO)
    table.add("reliable message: one way", duration(), samples, "one_way", GO)
    table.headline()
    table.add("reliable message: round trip", duration(), samples, "round trip", TCP)
    table.headline()
    table.add("encrypted reliable message: round trip", duration(), samples, "round trip", TCP, own=KEYED)
    for peer in (GO, TCP):
        table.add("reliable message: CPU time", cost("µs"), samples, "cpu_us", peer)

    samples = measure(JSON, 1, GO)
    table.add(f"{len(JSON)} bytes of JSON: one way", duration(), samples, "one_way", GO)
    table.add(f"{len(JSON)} bytes of JSON: CPU time", cost("µs"), samples, "cpu_us", GO)

    samples = measure(RANDOM, 64, KEYED, TCP, GO)
    for peer in (GO, TCP):
        table.add("reliable messages, 64 in flight", rate(), samples, "rate", peer)
    table.add("reliable messages, 64 in flight, encrypted", rate(), samples, "rate", TCP, own=KEYED)
    for peer in (GO, TCP):
        table.add("reliable messages, 64 in flight: CPU time", cost("µs"), samples, "cpu_us", peer)
    table.note(
        "Sender and receiver share a process, and CPU time is that of both, per message. One way is the mean time from the "
        "call until the receiver's callback. The round trip includes the ack, which Go's `SendReliable` doesn't have."
    )
    table.note(
        "Messages have 100 random bytes, unless the row names others. This library doesn't compress those, so Go's "
        "compression is off. With JSON, both have their default settings, and only Go compresses."
    )
    table.note(
        "On the TCP connection, each message and each ack is one write. It has no framing, timeouts or retries, "
        "and is never encrypted."
    )
