"""Changes of the metadata, with one node in each process.

The dialogue is that of `broadcast.py`, with `update NUMBER` in place of `send`. It makes the 100 bytes the node's metadata.
"""

from contextlib import ExitStack
from functools import partial
from math import inf
from statistics import median
from time import monotonic, sleep

from harness.case import Options
from harness.peers import GO
from harness.runs import Figures, Server, in_series, serving
from harness.tables import HEADLINE_SAMPLES, Table, ratio
from harness.units import duration

from .broadcast import delays, wait_for_rest
from .clusters import program
from .processes import assemble

NODES = 8
# Seconds. Go's gossip of one change has mostly ended before the next.
PAUSE = 0.5
PATIENCE = 3.0


def metadata(table: Table, options: Options) -> None:
    """100 bytes of new metadata, one node in each process, LAN preset"""
    count, series = options.count(NODES, 3), options.rounds(HEADLINE_SAMPLES)
    samples = in_series({name: partial(measure, name, count, series) for name in ("gossip", GO)}, 1)
    for key in ("median", "slowest"):
        figure = f"all {count} members have new metadata, without loss: {key} of {count} changes"
        table.add(figure, duration(), samples, key, GO, ratio(1), limit=PATIENCE)
    table.note(
        f"For each sample, every member changes its metadata once, {PAUSE:g} s after the one before. Go only gossips a change, "
        "so a member that gossip misses gets it with a push/pull. This library also sends it to each member directly, which "
        "[costs more datagrams](capacity.md#the-cost-of-new-metadata)."
    )


def measure(name: str, count: int, series: int) -> list[Figures]:
    """Starts a cluster, and returns a sample for each series of changes."""
    command = program(name)
    more = ["metadata"] if name == GO else []
    samples: list[Figures] = []
    with ExitStack() as stack:
        nodes = assemble(count, lambda at: stack.enter_context(serving([*command, "listener", f"node-{at:04}", *more])))
        wait_for_rest(nodes)
        sent: list[tuple[Server, float]] = []
        for _ in range(series):
            for node in nodes:
                sent.append((node, node.ask(f"update {len(sent)}")["at"]))
                sleep(PAUSE)
            deadline = monotonic() + PATIENCE
            while inf in (seconds := delays(nodes, sent)[-count:]) and monotonic() < deadline:
                sleep(PAUSE)
            samples.append({"median": min(median(seconds), PATIENCE), "slowest": min(max(seconds), PATIENCE)})
        for node in nodes:
            node.process.kill()
    return samples
