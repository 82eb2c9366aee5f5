"""The shared map at rest, and one change. rust/src/map/workload.rs has the data for both libraries."""

from functools import partial

from harness.case import Options
from harness.peers import CHITCHAT, OWN
from harness.programs import Peer
from harness.runs import Command, Figures, in_series, lines
from harness.tables import HEADLINE_SAMPLES, SAMPLES, Table
from harness.units import cost, duration

from . import clusters

NODES = 50
# chitchat's gossip intervals in seconds: as often as this library probes, and a short one that two CPUs can bear.
SLOW, FAST = 1.0, 0.1


def shared_map(table: Table, options: Options) -> None:
    """the shared map: one change, and the cost at rest"""
    count = options.count(NODES, 4)

    def cluster(contender: str | float) -> list[Figures]:
        sizes = (count, options.of(2, 1), options.count(SAMPLES, 1), options.count(HEADLINE_SAMPLES, 1))
        return lines([*program(contender), "map", *map(str, sizes)])

    peers = {every(interval): partial(cluster, interval) for interval in (SLOW, FAST)}
    samples = in_series({name: partial(cluster, name) for name in OWN} | peers, options.rounds(1))
    for figure, unit, key in (
        (f"map: a change reaches {count} members", duration(), "seconds"),
        ("map: idle traffic", cost("bytes/s"), "bytes"),
        ("map: idle CPU time per second", cost("ms"), "cpu_ms"),
    ):
        for peer in peers:
            table.add(figure, unit, samples, key, peer)
            if (key, peer) == ("seconds", every(FAST)):
                table.headline()
    table.note(
        "Both get the same keys of 20 bytes and values of 100 random hexadecimal digits, as own entries: chitchat has no "
        "others. This library uses the LAN preset. chitchat uses protocol V1, which compresses its digests."
    )
    table.note(
        f"The {count} members run in one process and have written five entries each. chitchat's interval trades the "
        "time of a change against the cost at rest, so it runs with two. Traffic is the payload that a member sends "
        "over UDP and TCP, including failure detection. No packets are lost."
    )
    table.note("The changes are 100 ms apart, and the first is a warm-up. A sample at rest is a period of 2 s.")


def every(interval: float) -> str:
    """The name of chitchat with this gossip interval."""
    return f"{CHITCHAT}, every {duration().show(interval)}"


def program(contender: str | float) -> Command:
    """The command of a version of this library, or that of chitchat with this interval."""
    return clusters.program(contender) if isinstance(contender, str) else [Peer("chitchat").path(), str(contender)]
