"""A new member loads the shared map."""

from functools import partial

from harness.case import Options
from harness.runs import TIMEOUT, Figures, Samples, interleaved, lines, serving
from harness.tables import Table, ratio
from harness.units import cost, duration

from .shared_map import every, program

SIZES = (10_000, 100_000, 1_000_000)
# chitchat's gossip intervals in seconds. With too short a one, requests pile up at the seed and the join stalls.
INTERVALS = (0.08, 0.04, 0.02)


def map_join(table: Table, options: Options) -> None:
    """the shared map: a new member loads it from another process"""
    small, usual, large = (100, 1000, 2000) if options.short else SIZES
    samples = interleaved({"ours": partial(join, None, usual)}, options.rounds(3))
    peer = fastest(samples, usual)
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
        "chitchat transfers at most 64 KiB per exchange, so its interval is shortened while that helps. "
        "It has no `catchup_callback`. Memory is the growth of the joining process, including keys and values."
    )


def fastest(samples: Samples, entries: int) -> str:
    """Shortens chitchat's interval until its join stops getting faster. Returns the name of the best run."""
    best, seconds = every(INTERVALS[0]), TIMEOUT
    for interval in INTERVALS:
        name = every(interval)
        taken = interleaved({name: partial(join, interval, entries, seconds + 1)}, 1)
        samples.rounds.update(taken.rounds)
        samples.missing.update(taken.missing)
        if taken.missing or taken.of(name, "seconds")[0] >= seconds:
            break
        best, seconds = name, taken.of(name, "seconds")[0]
    return best


def join(interval: float | None, entries: int, limit: float = TIMEOUT) -> Figures:
    """One join to a seed that has these entries."""
    command = program(interval)
    with serving([*command, "map-seed", str(entries)]) as seed:
        before = seed.cpu()
        joined = lines([*command, "map-join", seed.address, str(entries)], seconds=limit)[0]
        return joined | {"seed": seed.cpu() - before, "each": joined["seconds"] / entries}
