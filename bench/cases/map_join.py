"""A new member loads the shared map."""

from functools import partial

from harness.case import Options
from harness.peers import OWN
from harness.runs import TIMEOUT, Figures, interleaved, lines, serving
from harness.tables import SAMPLES, Table
from harness.units import cost, duration

from .shared_map import every, program

ENTRIES = 100_000
# chitchat's gossip intervals in seconds. With too short a one, requests pile up at the seed and the join stalls.
INTERVALS = (0.08, 0.04, 0.02)


def map_join(table: Table, options: Options) -> None:
    """the shared map: a new member loads it from another process"""
    entries = options.count(ENTRIES, 1000)
    interval = fastest(entries)
    peer = every(interval)
    contenders = {name: partial(join, name, entries) for name in OWN} | {peer: partial(join, interval, entries)}
    samples = interleaved(contenders, options.rounds(SAMPLES))
    where = f"map: join with {entries:,} entries"
    table.add(where, duration(), samples, "seconds", peer)
    table.add(f"{where}: CPU time of the new member", cost("s"), samples, "cpu", peer)
    table.add(f"{where}: CPU time of the seed", cost("s"), samples, "seed", peer)
    table.add("map: resident memory per entry", cost("bytes"), samples, "memory", peer)
    table.note(
        "chitchat transfers at most 64 KiB per exchange, so its interval is shortened while that helps. "
        "It has no `catchup_callback`. Memory is the growth of the joining process, including keys and values."
    )


def fastest(entries: int) -> float:
    """Shortens chitchat's interval until its join stops getting faster, and returns the best one."""
    best, seconds = INTERVALS[0], TIMEOUT
    for interval in INTERVALS:
        name = every(interval)
        taken = interleaved({name: partial(join, interval, entries, seconds + 1)}, 1)
        if taken.missing or taken.of(name, "seconds")[0] >= seconds:
            break
        best, seconds = interval, taken.of(name, "seconds")[0]
    return best


def join(contender: str | float, entries: int, limit: float = TIMEOUT) -> Figures:
    """One join to a seed that has these entries."""
    command = program(contender)
    with serving([*command, "map-seed", str(entries)]) as seed:
        before = seed.cpu()
        joined = lines([*command, "map-join", seed.address, str(entries)], seconds=limit)[0]
        return joined | {"seed": seed.cpu() - before}
