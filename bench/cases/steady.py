"""Many idle nodes in one process."""

from harness.case import Options
from harness.peers import AL8N, GO
from harness.runs import interleaved
from harness.tables import SAMPLES, Table
from harness.units import cost

from .clusters import once

NODES = 100


def steady(table: Table, options: Options) -> None:
    """the cost of each idle node if many share a process, as in a test suite, LAN preset"""
    count, span = options.count(NODES, 5), options.of(3, 1)
    samples = interleaved(
        {name: once(name, "steady", count, span) for name in ("gossip", GO, AL8N)}, options.rounds(SAMPLES)
    )
    where = f"each of {count} nodes in one process"
    for peer in (GO, AL8N):
        table.add(f"{where}: CPU time per second", cost("ms"), samples, "cpu_ms", peer)
    for peer in (GO, AL8N):
        table.add(f"{where}: memory", cost("KiB", 1 / 1024), samples, "memory", peer)
    table.note(
        "Each node of this library has its own threads (`threads` is 1), while the nodes of the others share one "
        "runtime. Memory is the growth of the resident memory of the process."
    )
