"""Broadcasts."""

from collections.abc import Callable
from functools import partial

from harness.case import Options
from harness.peers import FOCA, GO
from harness.programs import Missing
from harness.runs import Figures, in_series, interleaved, serving
from harness.tables import Table, label, ratio
from harness.units import duration, rate

from .clusters import program, told

GOSSIP, DIRECT = f"{GO}, gossip", f"{GO}, to each member"
PROGRAMS = {"ours": ("ours",), GOSSIP: (GO, "gossip"), DIRECT: (GO, "direct"), FOCA: (FOCA,)}
ALL, TIMES = 100, 5
NODES = 50
FIRST_RATES = {"ours": 800, GOSSIP: 15, DIRECT: 800}
STEP, HIGHEST = 1.5, 100_000
DELIVERED = 0.999


def broadcast(table: Table, options: Options) -> None:
    """100 bytes to every member, in one process, LAN preset"""
    single(table, options)
    sustained(table, options)
    table.note(
        "A Go program has two ways to reach all members. With *gossip*, each receiver queues the message again, and the "
        "rate is limited by the datagrams that the preset allows per interval. *To each member* calls `SendBestEffort`, "
        "without compression, and repairs no loss."
    )
    table.note(
        "No packets are lost here. This library repairs a loss in later gossip rounds, which takes hundreds of "
        "milliseconds ([reliability.md](reliability.md#relayed-broadcasts)). One Go member in a pool turns relaying off."
    )


def single(table: Table, options: Options) -> None:
    """One message, until the last member has it."""
    count, times = options.count(ALL, 5), options.count(TIMES, 2)
    contenders = {
        name: partial(told, library, "broadcast", count, times, *way) for name, (library, *way) in PROGRAMS.items()
    }
    samples = in_series(contenders, options.rounds(1))
    for peer in (GOSSIP, DIRECT, FOCA):
        goal = ratio(1) if peer == GOSSIP else None
        table.add(f"a broadcast reaches {count} members, without loss", duration(), samples, "seconds", peer, goal)
        if peer != FOCA:
            table.headline()
    for name, rounds in samples.rounds.items():
        if lost := sum(1 for round_ in rounds if not round_["complete"]):
            table.note(
                f"{lost} of {len(rounds)} single messages of {label(name)} did not reach all members, and count as 5 s."
            )


def sustained(table: Table, options: Options) -> None:
    """The highest rate that each library sustains."""
    count, span = options.count(NODES, 5), options.of(2, 0.3)

    def measure(name: str) -> Figures:
        library, *way = PROGRAMS[name]

        def climb(first: int) -> int:
            with serving([*program(library), "sustained", str(count), *way]) as cluster:
                highest = first if options.short else HIGHEST
                found = limit(lambda rate_: cluster.ask(f"{rate_} {span}")["delivered"] >= DELIVERED, first, highest)
                # It may still be busy with the last series.
                cluster.process.kill()
                return found

        # A series that fails leaves a backlog, so a lower start needs a new cluster.
        for first in (FIRST_RATES[name], FIRST_RATES[name] // 3):
            if found := climb(first):
                return {"rate": found}
        raise Missing(f"does not even sustain {first} broadcasts per second")

    samples = interleaved({name: partial(measure, name) for name in FIRST_RATES}, options.rounds(1))
    for peer in (GOSSIP, DIRECT):
        goal = ratio(5) if peer == GOSSIP else None
        table.add(f"sustained broadcasts, {count} members", rate(), samples, "rate", peer, goal)
        table.headline()
    table.note(
        f"A rate is sustained if the members send in turns for {span:g} s, and {DELIVERED:.1%} of the copies have arrived one "
        f"second later. For each library the rate rises in steps of {STEP:g} × until that fails, so a difference of one step "
        "is not significant. All members share the CPUs."
    )


def limit(is_sustained: Callable[[int], bool], first: int, highest: int) -> int:
    """Raises the rate from `first` until it fails, and returns the last that was sustained, or 0."""
    found, tried = 0, first
    while tried <= highest and is_sustained(tried):
        found, tried = tried, round(tried * STEP)
    return found
