"""Writes to the shared map."""

from functools import partial

from harness.case import Options
from harness.peers import OWN
from harness.runs import Figures, lines, with_best
from harness.tables import HEADLINE_SAMPLES, SAMPLES, Table, ratio
from harness.units import cost, rate

from .shared_map import every, program

MEMBERS = 10
INTERVALS = (0.3, 0.1, 0.03)


def map_write(table: Table, options: Options) -> None:
    """the shared map: many writes, until every member has them"""
    write(table, options, options.count(50_000, 1000), is_headline=True)


def map_burst(table: Table, options: Options) -> None:
    """the shared map: a short burst of writes, until every member has them"""
    write(table, options, options.count(5000, 100), is_headline=False)


def write(table: Table, options: Options, entries: int, is_headline: bool) -> None:
    """One member writes these entries, and then all members together."""
    members = options.count(MEMBERS, 3)

    def measure(contender: str | float, writers: int) -> Figures:
        return lines([*program(contender), "map-write", str(members), str(writers), str(entries)])[0]

    for writers in (1, members):
        in_manual = is_headline and writers > 1
        samples, peer = with_best(
            {name: partial(measure, name, writers) for name in OWN},
            {every(interval): partial(measure, interval, writers) for interval in INTERVALS},
            "writes",
            options.rounds(HEADLINE_SAMPLES if in_manual else SAMPLES),
        )
        where = f"map: {entries:,} writes by {writers} of {members} members"
        table.add(where, rate(), samples, "writes", peer, ratio(1))
        if in_manual:
            table.headline()
        table.add(f"{where}: CPU time for each", cost("µs"), samples, "cpu_us", peer)
    table.note(
        "The members run in one process, and start with an empty map. Each writer adds own entries as fast as it can, with "
        "one call for each. The time ends when every member has every entry, and CPU time is that of all members."
    )
    table.note(
        f"chitchat runs with intervals of {', '.join(f'{each * 1e3:g}' for each in INTERVALS)} ms, and each row shows the one with "
        "the most writes. If it isn't done after 3 s, the entries that an average member has received by then count."
    )
