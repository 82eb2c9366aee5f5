"""Pools that have nothing to do."""

from harness.case import Options
from harness.peers import GO
from harness.runs import interleaved
from harness.tables import SAMPLES, Table
from harness.units import cost

from .clusters import once

POOLS = 256


def idle(table: Table, options: Options) -> None:
    """256 idle pools of three members on one port, LAN preset"""
    pools, span = options.count(POOLS, 4), options.of(5, 0.5)
    rest = options.of(3, 0)
    samples = interleaved(
        {name: once(name, "idle", pools, rest, span) for name in ("gossip", GO)}, options.rounds(SAMPLES)
    )
    table.add(f"{pools} idle pools: CPU time per second", cost("ms"), samples, "cpu_ms", GO)
    table.add("idle pool: resident memory", cost("KiB", 1 / 1024), samples, "memory", GO)
    table.note(
        "Three nodes share a process, and each is a member of every pool. Go needs a memberlist and a port for each member "
        "of each pool. The figures are those of one node. The measurement ends before Go's periodic push/pulls begin, "
        "but includes this library's."
    )
