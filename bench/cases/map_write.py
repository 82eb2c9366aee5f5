"""Writes to the shared map, and reads."""

from functools import partial
from statistics import median

from harness.case import Options
from harness.runs import Figures, Samples, interleaved, lines
from harness.tables import Table, ratio
from harness.units import cost, rate

from .shared_map import every, program

MEMBERS, USUAL = 10, 5000
INTERVALS = (0.3, 0.1, 0.03)


def map_write(table: Table, options: Options) -> None:
    """the shared map: writes until every member has them, and reads"""
    members, usual = options.count(MEMBERS, 3), options.count(USUAL, 100)

    def measure(interval: float | None, writers: int, entries: int) -> Figures:
        return lines([*program(interval), "map-write", str(members), str(writers), str(entries)])[0]

    for writers in (1, members):
        for entries in (usual, 10 * usual):
            peers = {every(interval): partial(measure, interval, writers, entries) for interval in INTERVALS}
            samples = interleaved({"ours": partial(measure, None, writers, entries), **peers}, options.rounds(1))
            peer = every(max(INTERVALS, key=partial(writes, samples)))
            where = f"map: {entries:,} writes by {writers} of {members} members"
            table.add(where, rate(), samples, "writes", peer, ratio(1))
            if entries > usual:
                table.headline()
            if entries > usual and writers > 1:
                table.add(f"{where}: CPU time for each", cost("µs"), samples, "cpu_us", peer)
            if writers > 1:
                table.add(f"map: reads among {entries:,} entries", rate("k/s", 1e-3), samples, "reads", peer)
    table.note(
        "The members run in one process, and start with an empty map. Each writer adds own entries as fast as it can, with "
        "one call for each. The time ends when every member has every entry, and CPU time is that of all members."
    )
    table.note(
        f"chitchat runs with intervals of {', '.join(f'{each * 1e3:g}' for each in INTERVALS)} ms, and each row shows the one with "
        "the most writes. If it isn't done after 3 s, the entries that an average member has received by then count."
    )
    table.note(
        "One thread reads. For each read it takes a snapshot of this library's map, or chitchat's lock. chitchat's reader "
        "is a separate member that has written all entries itself."
    )


def writes(samples: Samples, interval: float) -> float:
    """chitchat's writes per second with this interval; 0 if it has failed."""
    return median([figures["writes"] for figures in samples.rounds[every(interval)]] or [0.0])
