"""One node in each process, as users run it."""

from contextlib import ExitStack
from functools import partial
from statistics import mean, median
from time import monotonic, sleep

from harness.case import Options
from harness.peers import AL8N, FOCA, GO
from harness.programs import Missing
from harness.runs import Figures, Server, in_series
from harness.tables import Table, ratio
from harness.units import cost, duration

from .clusters import PINGS
from .processes import JOIN_LIMIT, PYTHON, started

NODES = 50
# Seconds. Gossiping about 50 joins takes about 2.5.
SETTLE = 4.0
WINDOW = 2.0
PEERS = (GO, FOCA, AL8N, PINGS)
FIGURES = {
    "cpu": ("CPU time per second", cost("ms")),
    "wake-ups": ("wake-ups per second", cost()),
    "resident": ("resident memory", cost("MiB", 2**-20)),
    "private": ("private memory", cost("KiB", 2**-10)),
    "start": ("start-up time", duration()),
}
GOALS = {("cpu", PINGS): ratio(2)} | {(key, peer): ratio(1) for key in ("cpu", "private") for peer in (GO, FOCA, AL8N)}
ENCRYPTED = ", encrypted"


def process(table: Table, options: Options) -> None:
    """an idle node in a process of its own, LAN preset"""
    count = options.count(NODES, 3)
    cluster = partial(measure, count=count, settle=options.of(SETTLE, 0), window=options.of(WINDOW, 0.3))
    # The closest contender comes next to this library, because the speed of the machine drifts.
    contenders = {name: partial(cluster, name) for name in (PINGS, "ours", GO, FOCA, AL8N, PYTHON)}
    contenders |= {name + ENCRYPTED: partial(cluster, name, "encrypted") for name in ("ours", GO)}
    samples = in_series(contenders, options.rounds(1))
    for key, (figure, unit) in FIGURES.items():
        for peer in PEERS:
            table.add(f"idle node: {figure}", unit, samples, key, peer, GOALS.get((key, peer)))
            if peer == GO and key in ("cpu", "resident", "private"):
                table.headline(readme=key != "private")
    for key in ("cpu", "resident"):
        figure, unit = FIGURES[key]
        table.plots[f"process-{key}"] = f"idle node: {figure}"
        table.add(f"idle encrypted node: {figure}", unit, samples, key, GO + ENCRYPTED, ours="ours" + ENCRYPTED)
    for key in ("cpu", "wake-ups", "resident"):
        figure, unit = FIGURES[key]
        table.add(f"idle Python node: {figure}", unit, samples, key, GO, ours=PYTHON)
        if key == "cpu":
            table.headline()
    table.note(
        f"Each cluster of {count} processes runs alone, with default settings. The figures are averages per process, in "
        "three consecutive periods. Wake-ups are voluntary context switches. Start-up time is the median time from "
        "starting a process until it listens."
    )
    table.note(
        "A host with one node pays the resident memory. Each further copy of the same program adds only the private "
        "memory, which excludes shared code. The node is a Rust program; the Python node includes its interpreter."
    )
    table.note(
        "foca runs in a minimal loop with one UDP socket: no TCP, push/pull or compression. Bare pings are "
        "a C program that only sends one ping per second and answers pings."
    )
    table.note("The measurement ends before Go's memberlist begins its periodic push/pulls.")


def measure(name: str, *node_options: str, count: int, settle: float, window: float) -> list[Figures]:
    """Starts a cluster, and after `settle` seconds measures it three times for `window` seconds."""
    with ExitStack() as stack:
        nodes: list[Server] = []
        starts = []
        for number in range(count):
            begun = monotonic()
            nodes.append(stack.enter_context(started(name, number, *node_options)))
            starts.append(monotonic() - begun)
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
        sleep(0 if name == PINGS else settle)
        windows = [idle(nodes, window) for _ in range(3)]
        if incomplete(nodes):
            raise Missing("members were lost during the measurement")
        for node in nodes:
            node.process.kill()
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
    return {
        "cpu": cpu * 1e3 / node_seconds,
        "wake-ups": wake_ups / node_seconds,
        "resident": mean(node.resident() for node in nodes),
        "private": mean(node.private() for node in nodes),
    }
