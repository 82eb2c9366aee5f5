"""Datagrams to the application."""

from functools import partial

from harness.case import Options
from harness.peers import SEED
from harness.runs import interleaved
from harness.tables import Table, ratio, value
from harness.units import cost, rate

from .servers import TOKIO, bare, datagrams_of, go, port, tokio

BARE = "a `recvfrom` loop"
SIZES = (200, 1400)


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
    table.note(
        "The sender uses `sendmmsg`. A receiver that keeps up with it shows the sender's rate, so CPU time is the better "
        "comparison. This library also counts its allocations here, which costs it a little."
    )
