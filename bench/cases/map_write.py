"""Writes to the shared map."""

from functools import partial

from harness.case import Options
from harness.peers import OWN
from harness.runs import Figures, interleaved, lines, with_best
from harness.tables import HEADLINE_SAMPLES, SAMPLES, Table
from harness.units import cost, rate

from .shared_map import every, program

MEMBERS = 10
BATCH = 100
BATCHED = "this library with batches"
BATCHED_ENTRIES = (10_000, 150_000)
"""Far fewer and far more entries than the members merge in a second. In between, the rate can't be repeated elsewhere."""
INTERVALS = (0.3, 0.1, 0.03)


def map_write(table: Table, options: Options) -> None:
    """the shared map: many writes, until every member has them"""
    entries, members = options.count(50_000, 1000), options.count(MEMBERS, 3)

    def measure(contender: str | float, *sizes: int) -> Figures:
        return lines([*program(contender), "map-write", *map(str, (members, *sizes))])[0]

    for writers in (1, members):
        own = {name: partial(measure, name, writers, entries, 1) for name in OWN}
        if writers > 1:
            own[BATCHED] = partial(measure, "gossip", writers, entries, BATCH)
        samples, peer = with_best(
            own,
            {every(interval): partial(measure, interval, writers, entries) for interval in INTERVALS},
            "writes",
            options.rounds(HEADLINE_SAMPLES if writers > 1 else SAMPLES),
        )
        figure = f"map: {entries:,} writes by {writers} of {members} members"
        table.add(figure, rate(), samples, "writes", peer)
        if writers > 1:
            table.headline()
        table.add(f"{figure}: CPU time for each", cost("µs"), samples, "cpu_us", peer)
        if writers > 1:
            table.add(f"{figure}, in batches of {BATCH}", rate(), samples, "writes", peer, own=BATCHED)
    for usual in BATCHED_ENTRIES:
        count = options.count(usual, usual // 50)
        samples = interleaved(
            {"gossip": partial(measure, "gossip", members, count, BATCH)}, options.rounds(HEADLINE_SAMPLES)
        )
        figure = f"map: {count:,} writes by {members} of {members} members, in batches of {BATCH}"
        table.add(figure, rate(), samples, "writes")
        table.headline()
        table.add(f"{figure}: CPU time for each", cost("µs"), samples, "cpu_us")
    table.note(
        "The members run in one process, and start with an empty map. Each writer adds own entries as fast as it can, with "
        "one call for each. The time ends when every member has every entry, and CPU time is that of all members."
    )
    table.note(
        "A batch is one call of `put_many`; chitchat has no such call. Batches are written faster than the members merge them. "
        "Entries that have waited a second for a member reach it by a comparison of the maps instead, which costs more CPU "
        "time. So the smallest load shows a short burst, and the largest one a load that outlasts this second. The load "
        "beside chitchat can be either, depending on the machine."
    )
    table.note(
        f"chitchat runs with intervals of {', '.join(f'{each * 1e3:g}' for each in INTERVALS)} ms, and each row shows the one with "
        "the most writes. If it isn't done after 3 s, the entries that an average member has received by then count."
    )
