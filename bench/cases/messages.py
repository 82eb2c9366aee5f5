"""Reliable messages."""

from functools import partial

from harness.case import Options
from harness.peers import GO
from harness.programs import c_with_library
from harness.runs import Figures, Samples, interleaved, lines
from harness.tables import Table, ratio
from harness.units import cost, duration, rate

from .clusters import program

TCP, UNCOMPRESSED = "a kept TCP connection", "itself without compression"
WAYS = {"ours": "default", UNCOMPRESSED: "uncompressed", TCP: "tcp"}


def messages(table: Table, options: Options) -> None:
    """reliable messages to one member, from C"""
    sender = c_with_library("messages")

    def send(name: str, size: int, in_flight: int) -> Figures:
        command = [*program(GO), "messages"] if name == GO else [sender, WAYS[name]]
        told = lines([*command, str(size), str(in_flight), str(options.of(0.5, 0.1))])[0]
        return told | {"seconds": 1 / told["rate"]}

    def measure(size: int, in_flight: int, *peers: str) -> Samples:
        return interleaved({name: partial(send, name, size, in_flight) for name in ("ours", *peers)}, options.rounds(3))

    samples = measure(100, 1, TCP, GO)
    for peer in (GO, TCP):
        table.add(
            "reliable message: round trip", duration(), samples, "seconds", peer, ratio(2) if peer == TCP else None
        )
        table.headline(readme=True)
    for peer in (GO, TCP):
        table.add("reliable message: CPU time", cost("µs"), samples, "cpu_us", peer)

    samples = measure(100, 64, TCP, GO)
    for peer in (GO, TCP):
        table.add("reliable messages, 64 in flight", rate(), samples, "rate", peer)
        table.headline()
    for peer in (GO, TCP):
        goal = ratio(2.5) if peer == TCP else None
        table.add("reliable messages, 64 in flight: CPU time", cost("µs"), samples, "cpu_us", peer, goal)

    samples = measure(16 << 10, 1, UNCOMPRESSED)
    table.add("16 KiB that don't compress: CPU time", cost("µs"), samples, "cpu_us", UNCOMPRESSED, ratio(1.2))
    table.note(
        "Messages have 100 random bytes, unless the row gives a size. Sender and receiver share a process, and CPU time is "
        "that of both, per message. With one message in flight, the rate is the inverse of the round trip."
    )
    table.note(
        "This library has its default settings, and waits for the receiver's ack. Go's `SendReliable` has no ack, so its "
        "time ends earlier, in the receiver's `NotifyMsg`. Its compression is off, which makes it faster."
    )
    table.note("On the TCP connection, each message and each ack is one write. It has no framing, timeouts or retries.")
