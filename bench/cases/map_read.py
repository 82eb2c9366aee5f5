"""Reads of the shared map."""

from functools import partial

from harness.case import Options
from harness.peers import CHITCHAT, OWN
from harness.runs import Figures, interleaved, lines
from harness.tables import HEADLINE_SAMPLES, Table
from harness.units import rate

from .shared_map import SLOW, program

SIZES = (5000, 50_000)
READS = 400_000


def map_read(table: Table, options: Options) -> None:
    """the shared map: one thread reads scattered entries"""

    def measure(contender: str | float, entries: int) -> Figures:
        return lines([*program(contender), "map-read", str(entries), str(options.count(READS, 1000))])[0]

    sizes = (100,) if options.short else SIZES
    for entries in sizes:
        contenders = {name: partial(measure, name, entries) for name in OWN}
        contenders[CHITCHAT] = partial(measure, SLOW, entries)
        samples = interleaved(contenders, options.rounds(HEADLINE_SAMPLES))
        table.add(f"map: reads among {entries:,} entries", rate("k/s", 1e-3), samples, "reads", CHITCHAT)
        if entries == max(sizes):
            table.headline()
    table.note(
        "Each sample is a new process with one member, which has written all entries itself and has read each of them once. "
        "Both read the same keys in the same order. For each read, the thread takes a snapshot of this library's map, or "
        "chitchat's lock."
    )
