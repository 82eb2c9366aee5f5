"""One node in each process, as users run it."""

from contextlib import ExitStack
from functools import partial
from statistics import mean, median
from time import monotonic, sleep

from harness import plot
from harness.case import Options
from harness.programs import Missing
from harness.runs import Figures, Server, in_series
from harness.tables import Table, at_most, label, middle

from .clusters import AL8N, FOCA, GO, PINGS
from .processes import JOIN_LIMIT, started

NODES = 50
# Seconds. Gossiping about 50 joins takes about half as long.
SETTLE = 5.0
WINDOW = 3.0
NAMES = ("ours", GO, FOCA, AL8N, PINGS)
FIGURES = {
    "cpu": ("CPU time per second", "ms"),
    "wake-ups": ("wake-ups per second", ""),
    "memory": ("private memory", "KiB"),
    "start": ("start-up time", "ms"),
}
GOALS = {("cpu", PINGS): at_most(2, noise=2.4)} | {
    (key, peer): at_most(1) for key in ("cpu", "memory") for peer in (GO, FOCA, AL8N)
}


def process(table: Table, options: Options) -> None:
    """an idle node in a process of its own, LAN preset"""
    count = options.count(NODES, 3)
    # The closest contender comes next to this library, because the speed of the machine drifts.
    order = (PINGS, *(name for name in NAMES if name != PINGS))
    samples = in_series({name: partial(measure, name, count, options) for name in order}, options.rounds(1))
    names = {name: label(name) for name in NAMES if name not in samples.missing}
    table.summary = [
        f"An idle node in a cluster of {count} processes:",
        "",
        f"| | {' | '.join(names.values())} |",
        "| --- |" + " ---: |" * len(names),
    ]
    for key, (figure, unit) in FIGURES.items():
        for peer in NAMES[1:]:
            table.add(figure, unit, samples, key, peer=peer, goal=GOALS.get((key, peer)))
        values = {shown: samples.of(name, key) for name, shown in names.items()}
        table.summary.append(f"| {figure} | {' | '.join(middle(each, unit) for each in values.values())} |")
        if key in ("cpu", "memory"):
            title = f"An idle node: {figure}"
            picture = plot.amounts(title, unit, {name: median(each) for name, each in values.items()})
            table.plots.append((f"process-{key}", title, picture))
    table.note(
        f"Each cluster of {count} processes runs alone, with default settings. The figures are averages per process, in "
        "three consecutive periods. Wake-ups are voluntary context switches. Private memory excludes code that the "
        "processes share. Start-up time is the median time from starting a process until it listens."
    )
    table.note(
        "foca's agent is a minimal loop around foca with one UDP socket: no TCP, push/pull or compression. Bare pings are "
        "a C program that only sends one ping per second and answers pings."
    )
    table.note(
        "The measurement ends before Go's memberlist begins its periodic push/pulls. This library's figures include "
        "them."
    )


def measure(name: str, count: int, options: Options) -> list[Figures]:
    """Starts a cluster, and measures it three times."""
    with ExitStack() as stack:
        nodes: list[Server] = []
        starts = []
        for number in range(count):
            begun = monotonic()
            nodes.append(stack.enter_context(started(name, number)))
            starts.append((monotonic() - begun) * 1e3)
            if name == PINGS:
                for other in nodes[:-1]:
                    other.ask(nodes[-1].address)
                    nodes[-1].ask(other.address)
            elif number:
                nodes[-1].ask(nodes[0].address)
            # Spreads the probes over their interval, as in a real cluster.
            sleep(max(0, begun + 1 / count - monotonic()))
        deadline = monotonic() + JOIN_LIMIT
        while behind := incomplete(nodes):
            if monotonic() > deadline:
                raise Missing(f"{len(behind)} nodes did not list all members within {JOIN_LIMIT:.0f} s")
            for node in behind:
                node.ask(nodes[-1 if node is nodes[0] else 0].address)
            sleep(0.5)
        sleep(0 if name == PINGS else options.of(SETTLE, 0))
        windows = [idle(nodes, options.of(WINDOW, 0.3)) for _ in range(3)]
        if incomplete(nodes):
            raise Missing("members were lost during the measurement")
        return [*windows, {"start": median(starts)}]


def incomplete(nodes: list[Server]) -> list[Server]:
    """The nodes that don't list all members."""
    return [node for node in nodes if node.ask("")["members"] != len(nodes)]


def idle(nodes: list[Server], seconds: float) -> Figures:
    """The average cost of a node during this time."""
    begun = monotonic()
    before = [(node, node.cpu(), node.wake_ups()) for node in nodes]
    sleep(seconds)
    node_seconds = (monotonic() - begun) * len(nodes)
    cpu, wake_ups = 0.0, 0
    for node, used, woken in before:
        cpu += node.cpu() - used
        wake_ups += (node.wake_ups() - woken).total()
    memory = mean(node.private() for node in nodes) / 1024
    return {"cpu": cpu * 1e3 / node_seconds, "wake-ups": wake_ups / node_seconds, "memory": memory}
