"""One node in each process, as users run it."""

from collections.abc import Callable, Sequence
from contextlib import ExitStack
from functools import partial
from statistics import mean, median
from time import monotonic, sleep

from harness.builds import MODULE, PLAIN, Build, each_build
from harness.case import Options
from harness.peers import AL8N, FOCA, GO
from harness.programs import Missing
from harness.runs import Figures, Server, in_series
from harness.tables import HEADLINE_SAMPLES, Table
from harness.units import cost, duration

from .clusters import PINGS
from .processes import PYTHON, C, assemble, incomplete, introduce, started

NODES = 50
# Seconds. Gossiping about 50 joins takes about 2.5.
SETTLE = 4.0
WINDOW = 1.0
PEERS = (GO, FOCA, AL8N, PINGS)
FIGURES = {
    "cpu": ("CPU time per second", cost("ms")),
    "wake-ups": ("wake-ups per second", cost()),
    "resident": ("resident memory", cost("MiB", 2**-20)),
    "private": ("private memory", cost("KiB", 2**-10)),
    "start": ("start-up time", duration()),
}
ENCRYPTED = ", encrypted"


def process(table: Table, options: Options) -> None:
    """an idle node in a process of its own, LAN preset"""
    count = options.count(NODES, 3)
    cluster = partial(
        measure,
        count=count,
        settle=options.of(SETTLE, 0),
        window=options.of(WINDOW, 0.3),
        samples=options.count(HEADLINE_SAMPLES, 1),
    )
    contenders: dict[str, Callable[[], list[Figures]]]
    # The closest contender comes next to this library, because the speed of the machine drifts.
    contenders = {name: partial(cluster, name) for name in (PINGS, "gossip", GO, FOCA, AL8N)}
    contenders |= each_build(C, lambda build: cluster(C, build=build))
    contenders |= each_build(PYTHON, lambda build: cluster(PYTHON, build=build), MODULE)
    contenders |= {name + ENCRYPTED: partial(cluster, name, "encrypted") for name in ("gossip", GO)}
    samples = in_series(contenders, options.rounds(1))
    for key, (figure, unit) in FIGURES.items():
        for peer in PEERS:
            table.add(f"idle node: {figure}", unit, samples, key, peer)
            if (key, peer) in (("cpu", GO), ("resident", GO), ("resident", FOCA)):
                table.headline()
    for key in ("cpu", "resident"):
        figure, unit = FIGURES[key]
        table.plots[f"process-{key}"] = f"idle node: {figure}"
        table.add(f"idle encrypted node: {figure}", unit, samples, key, GO + ENCRYPTED, own="gossip" + ENCRYPTED)
    table.add("idle C node: resident memory", FIGURES["resident"][1], samples, "resident", GO, own=C)
    table.headline()
    for key in ("cpu", "wake-ups", "resident"):
        figure, unit = FIGURES[key]
        table.add(f"idle Python node: {figure}", unit, samples, key, GO, own=PYTHON)
        if key == "resident":
            table.headline()
    table.note(
        f"Each cluster of {count} processes runs alone, with default settings. The figures are averages per process. A sample "
        "of CPU time or wake-ups is a period, and one of memory or start-up time a group of processes. Wake-ups are voluntary context switches. Start-up time is the median time from "
        "starting a process until it listens."
    )
    table.note(
        "A host with one node pays the resident memory. Each further copy of the same program adds only the private "
        "memory, which excludes shared code. The node is a Rust program with [ordered functions](../docs/languages/rust.md#memory); "
        "the peers have no such order. The Python node includes its interpreter."
    )
    table.note(
        "foca runs in a minimal loop with one UDP socket: no TCP, push/pull or compression. Bare pings are "
        "a C program that only sends one ping per second and answers pings."
    )
    table.note("The measurement ends before Go's memberlist begins its periodic push/pulls.")


def measure(
    name: str, *node_options: str, count: int, settle: float, window: float, samples: int, build: Build = PLAIN
) -> list[Figures]:
    """Starts a cluster, and after `settle` seconds takes each sample from a period and a group of processes of its own."""
    with ExitStack() as stack:
        starts = []

        def start(number: int) -> Server:
            begun = monotonic()
            node = stack.enter_context(started(name, number, *node_options, build=build))
            starts.append(monotonic() - begun)
            return node

        nodes = assemble(count, start, introduce_to_all if name == PINGS else introduce)
        sleep(0 if name == PINGS else settle)
        figures = [idle(nodes, window) for _ in range(samples)]
        for at, sample in enumerate(figures[:count]):
            sample["start"] = median(starts[at::samples])
            sample["resident"] = mean(node.resident() for node in nodes[at::samples])
            sample["private"] = mean(node.private() for node in nodes[at::samples])
        if incomplete(nodes):
            raise Missing("members were lost during the measurement")
        for node in nodes:
            node.process.kill()
        return figures


def introduce_to_all(node: Server, others: Sequence[Server]) -> None:
    """Bare pings don't gossip, so each process gets all addresses."""
    for other in others:
        other.ask(node.address)
        node.ask(other.address)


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
    return {"cpu": cpu * 1e3 / node_seconds, "wake-ups": wake_ups / node_seconds}
