"""The highest rate of broadcasts."""

from collections.abc import Callable
from functools import partial

from harness.case import Options
from harness.peers import GO, OWN
from harness.programs import Missing
from harness.runs import Figures, interleaved, serving
from harness.tables import SAMPLES, Table, ratio
from harness.units import rate

from .broadcast import DIRECT, GOSSIP, WAYS, explain
from .clusters import program

NODES = 50
FIRST_RATE, FIRST_GOSSIP_RATE = 800, 15
STEP, HIGHEST = 1.5, 100_000
DELIVERED = 0.999


def sustained(table: Table, options: Options) -> None:
    """the highest rate of broadcasts of 100 bytes, all nodes in one process, LAN preset"""
    count, span = options.count(NODES, 5), options.of(2, 0.3)

    def climb(name: str, first: int) -> int:
        command = [*program(GO if name in WAYS else name), "sustained", str(count)]
        with serving([*command, WAYS[name]] if name in WAYS else command) as cluster:
            highest = first if options.short else HIGHEST
            found = limit(lambda rate_: cluster.ask(f"{rate_} {span}")["delivered"] >= DELIVERED, first, highest)
            # It may still be busy with the last series.
            cluster.process.kill()
            return found

    def measure(name: str) -> Figures:
        usual = FIRST_GOSSIP_RATE if name == GOSSIP else FIRST_RATE
        # A series that fails leaves a backlog, so a lower start needs a new cluster.
        for first in (usual, usual // 3):
            if found := climb(name, first):
                return {"rate": found}
        raise Missing(f"does not even sustain {first} broadcasts per second")

    samples = interleaved({name: partial(measure, name) for name in (*OWN, *WAYS)}, options.rounds(SAMPLES))
    for peer, goal in ((GOSSIP, ratio(5)), (DIRECT, None)):
        # The rates are rounded, so a step can be slightly larger than STEP.
        table.add(f"sustained broadcasts, {count} members", rate(), samples, "rate", peer, goal, resolution=STEP + 0.05)
    table.note(
        f"A rate is sustained if the members send in turns for {span:g} s, and {DELIVERED:.1%} of the copies have arrived one "
        f"second later. For each library the rate rises in steps of {STEP:g} × until that fails, so a difference of one step "
        "is not significant. All members share the CPUs."
    )
    explain(table)


def limit(is_sustained: Callable[[int], bool], first: int, highest: int) -> int:
    """Raises the rate from `first` until it fails, and returns the last that was sustained, or 0."""
    found, tried = 0, first
    while tried <= highest and is_sustained(tried):
        found, tried = tried, round(tried * STEP)
    return found
