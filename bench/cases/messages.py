"""Reliable messages."""

import json
from functools import partial
from random import Random

from harness.case import Options
from harness.peers import GO
from harness.programs import c_with_library
from harness.runs import Figures, Samples, interleaved, lines
from harness.tables import HEADLINE_SAMPLES, Table, ratio
from harness.units import cost, duration, rate

from .clusters import program

TCP = "a kept TCP connection"
RANDOM = Random(0).randbytes(100)
RECORDS = [{"id": 1000 + 37 * at, "user": f"user-{at}", "state": "active", "zone": "eu-1"} for at in range(7)]
JSON = json.dumps(RECORDS).encode()[:400]


def messages(table: Table, options: Options) -> None:
    """reliable messages to one member, from C"""
    sender = c_with_library("messages")

    def send(name: str, message: bytes, in_flight: int) -> Figures:
        if name == GO:
            command = [*program(GO), "messages", "uncompressed" if message == RANDOM else "default"]
        else:
            command = [sender, "tcp" if name == TCP else "default"]
        told = lines([*command, message.hex(), str(in_flight), str(options.of(0.5, 0.1))])[0]
        return told | {"round trip": 1 / told["rate"]}

    def measure(message: bytes, in_flight: int, *peers: str) -> Samples:
        contenders = {name: partial(send, name, message, in_flight) for name in ("gossip", *peers)}
        return interleaved(contenders, options.rounds(HEADLINE_SAMPLES))

    samples = measure(RANDOM, 1, TCP, GO)
    table.add("reliable message: one way", duration(), samples, "one_way", GO)
    table.headline(readme=True)
    table.add("reliable message: round trip", duration(), samples, "round trip", TCP)
    table.headline(readme=True)
    for peer in (GO, TCP):
        table.add("reliable message: CPU time", cost("µs"), samples, "cpu_us", peer)

    samples = measure(JSON, 1, GO)
    table.add(f"{len(JSON)} bytes of JSON, compressed: one way", duration(), samples, "one_way", GO)
    table.add(f"{len(JSON)} bytes of JSON, compressed: CPU time", cost("µs"), samples, "cpu_us", GO)

    samples = measure(RANDOM, 64, TCP, GO)
    for peer in (GO, TCP):
        table.add("reliable messages, 64 in flight", rate(), samples, "rate", peer)
    for peer, goal in ((GO, None), (TCP, ratio(2.5))):
        table.add("reliable messages, 64 in flight: CPU time", cost("µs"), samples, "cpu_us", peer, goal)
    table.note(
        "Sender and receiver share a process, and CPU time is that of both, per message. One way is the mean time from the "
        "call until the receiver's callback. The round trip includes the ack, which Go's `SendReliable` doesn't have."
    )
    table.note(
        "Messages have 100 random bytes, unless the row names others. This library doesn't compress those, so Go's "
        "compression is off. With JSON, both have their default settings and compress."
    )
    table.note("On the TCP connection, each message and each ack is one write. It has no framing, timeouts or retries.")
