"""A new member loads the shared map."""

from functools import partial

from harness.case import Options
from harness.runs import Figures, Samples, interleaved, lines, serving
from harness.tables import Table, ratio
from harness.units import cost, duration

from .shared_map import every, program

SIZES = (10_000, 100_000, 1_000_000)
# chitchat's gossip interval in seconds. It is so short that the join hardly waits for it.
INTERVAL = 0.002


def map_join(table: Table, options: Options) -> None:
    """the shared map: a new member loads it from another process"""
    small, usual, large = (100, 1000, 2000) if options.short else SIZES
    peer = every(INTERVAL)
    contenders = {"ours": partial(join, None, usual), peer: partial(join, INTERVAL, usual)}
    samples = interleaved(contenders, options.rounds(3), options.limit(8))
    where = f"map: join with {usual:,} entries"
    table.add(where, duration(), samples, "seconds", peer, ratio(1))
    table.headline()
    table.add(f"{where}: CPU time of the new member", cost("s"), samples, "cpu", peer)
    table.add(f"{where}: CPU time of the seed", cost("s"), samples, "seed", peer)
    table.add("map: resident memory per entry", cost("bytes"), samples, "memory", peer, ratio(1))
    table.headline()

    smallest = f"itself with {small:,}"
    sizes = Samples()
    for name, entries, rounds in ((smallest, small, 5), ("ours", large, 1)):
        taken = interleaved({name: partial(join, None, entries)}, options.rounds(rounds))
        sizes.rounds.update(taken.rounds)
        sizes.missing.update(taken.missing)
    table.add(f"map: join with {large:,} entries, time for each", duration(), sizes, "each", smallest, ratio(1.5))
    table.note(
        "chitchat transfers at most 64 KiB per exchange, so it gets a short interval here, which would cost much at rest. "
        "It has no `catchup_callback`. Memory is the growth of the joining process, including keys and values."
    )


def join(interval: float | None, entries: int) -> Figures:
    """One join to a seed that has these entries."""
    command = program(interval)
    with serving([*command, "map-seed", str(entries)]) as seed:
        before = seed.cpu()
        joined = lines([*command, "map-join", seed.address, str(entries)])[0]
        return joined | {"seed": seed.cpu() - before, "each": joined["seconds"] / entries}
