"""Datagrams to the application."""

import socket
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from functools import partial
from statistics import median
from time import monotonic, sleep

from harness.case import Options
from harness.peers import SEED
from harness.programs import c
from harness.runs import LOAD, SERVER, Command, Figures, interleaved, lines, serving
from harness.tables import Table, ratio, value
from harness.units import cost, duration, rate

from .servers import HELLO, TOKIO, bare, datagrams_of, go, port, tokio

BARE = "a `recvfrom` loop"
SIZES = (200, 1400)
# For pool 1: memberlist's message 0 with the fields {"SeqNo": 1}.
PING = b"\xfe\x01\x00\x81\xa5SeqNo\x01"


def datagrams(table: Table, options: Options) -> None:
    """datagrams delivered to the program at full speed, sender and receiver on one CPU each"""
    seconds = options.of(0.3, 0.2)
    servers = {"ours": port, TOKIO: lambda: tokio("udp"), SEED: lambda: go("seed"), BARE: lambda: bare("udp")}
    for size in SIZES:
        measure = {
            name: partial(lambda command, size: datagrams_of(command(), size, seconds), command, size)
            for name, command in servers.items()
        }
        samples = interleaved(measure, options.rounds(3))
        where = f"datagram of {size} bytes"
        table.add(f"{where}: CPU time", cost("µs"), samples, "cpu_us", BARE, ratio(0.9))
        if size == SIZES[0]:
            table.headline()
        for peer in (TOKIO, SEED):
            table.add(f"{where}: CPU time", cost("µs"), samples, "cpu_us", peer)
        for peer, goal in ((TOKIO, 1.5), (SEED, 1.7)):
            table.add(f"{where}: rate", rate("k/s", 1e-3), samples, "rate", peer, ratio(goal))
        # Threads start and buffers are made at first; what is allowed is less than one in a thousand.
        table.add(f"{where}: allocations", cost(), samples, "allocations", goal=value(0.001))
    samples = interleaved({"ours": partial(pings_meanwhile, seconds)}, options.rounds(3))
    table.add("ping of a pool meanwhile: median", duration(), samples, "seconds")
    table.note(
        "The sender uses `sendmmsg`. A receiver that keeps up with it shows the sender's rate, so CPU time is the better "
        "comparison. This library also counts its allocations here, which costs it a little."
    )
    table.note("At this rate the library lets datagrams gather for up to 250 µs. The pings show what that costs.")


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
