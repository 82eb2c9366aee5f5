"""Datagrams to the application."""

import socket
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from statistics import median
from time import monotonic, sleep

from harness.case import Options
from harness.peers import EUFORIA
from harness.programs import c
from harness.runs import LOAD, SERVER, Command, Figures, interleaved, lines, serving
from harness.tables import HEADLINE_SAMPLES, Table, ratio, value
from harness.units import cost, duration

from .servers import HELLO, TOKIO, bare, datagrams_of, go, port, tokio

BARE, BATCHES = "a `recvfrom` loop", "a `recvmmsg` loop"
USUAL = 10_000
"""Datagrams per second at a rate below a flood."""
SIZES = (200, 1400)
# For pool 1: memberlist's message 0 with the fields {"SeqNo": 1}.
PING = b"\xfe\x01\x00\x81\xa5SeqNo\x01"


def datagrams(table: Table, options: Options) -> None:
    """datagrams delivered to the program, sender and receiver on one CPU each"""
    seconds, rounds = options.of(0.3, 0.2), options.rounds(HEADLINE_SAMPLES)
    servers: dict[str, Callable[[], Command]] = {
        "gossip": port,
        BARE: partial(bare, "udp"),
        BATCHES: partial(bare, "batches"),
        TOKIO: partial(tokio, "udp"),
        EUFORIA: partial(go, "euforia"),
    }

    def measure(name: str, size: int, rate: int) -> Figures:
        return datagrams_of(servers[name](), size, rate, seconds)

    for size, rate in ((SIZES[0], USUAL), *((size, 0) for size in SIZES)):
        samples = interleaved({name: partial(measure, name, size, rate) for name in servers}, rounds)
        where = f"datagram of {size} bytes, {f'{rate:,} per second' if rate else 'in a flood'}"
        table.add(f"{where}: CPU time", cost("µs"), samples, "cpu_us", BARE, None if rate else ratio(0.9))
        for peer in (BATCHES, TOKIO, EUFORIA):
            table.add(f"{where}: CPU time", cost("µs"), samples, "cpu_us", peer)
        if not rate:
            # Threads start and buffers are made at first; what is allowed is less than one in a thousand.
            table.add(f"{where}: allocations", cost(), samples, "allocations", goal=value(0.001))
    samples = interleaved({"gossip": partial(pings_meanwhile, seconds)}, rounds)
    table.add("ping of a pool in a flood: median", duration(), samples, "seconds")
    table.note(
        "In a flood, the sender uses `sendmmsg` as fast as it can. Above 200,000 datagrams per second, this library lets "
        "them gather for up to 250 µs, so these rows don't hold for lower rates. The pings show what that costs."
    )
    table.note("This library also counts its allocations here, which costs it a little.")


def pings_meanwhile(seconds: float) -> Figures:
    """The round trip of a ping while the application receives datagrams at full speed."""
    with (
        serving(port(), SERVER) as server,
        socket.socket(type=socket.SOCK_DGRAM) as pinger,
        ThreadPoolExecutor() as threads,
    ):
        pinger.connect((server.host, int(server.port)))
        pinger.settimeout(seconds)
        load: Command = [c("load"), "udp", server.host, server.port, HELLO, str(SIZES[0]), "0", str(seconds)]
        flood = threads.submit(lines, load, LOAD)
        round_trips = []
        while not flood.done():
            begun = monotonic()
            pinger.send(PING)
            with suppress(TimeoutError):
                pinger.recv(2048)
            round_trips.append(monotonic() - begun)
            sleep(0.002)
        flood.result()
        return {"seconds": median(round_trips)}
