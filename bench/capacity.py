"""`bench/capacity.py`: writes the tables of what a node needs, in bench/capacity.md.

Large pools don't fit a small machine, so their traffic and CPU time are simulated, and their memory is that of a real
node with invented members. The CPU time of a small pool comes from `make bench` alone, so that the manual has one figure.
"""

import argparse
from math import ceil, log2

from cases.memory import REST, settled
from cases.process import SETTLE, measure
from harness import pages, simulator
from harness.machine import Machine
from harness.programs import PROFILE, gossip_bench
from harness.runs import Figures, lines
from harness.tables import markdown

SIZES = (10, 100, 1000, 10_000)
CHANGE_SIZES = (30, 300)
CHANGES = {"join": "a join", "leave": "a leave", "stop": "a full stop"}
# Hosts, and workers on each.
FLEETS = ((8, 4), (15, 8), (40, 8), (125, 8))
ENDINGS = {"leaves": "left", "killed": "were killed", "silent": "ended without proof"}


def simulated(members: int, preset: str, keys: str) -> Figures:
    """The CPU time and traffic of a node per second, without its sockets and threads."""
    told = lines([gossip_bench(), "simulated", str(members), preset, keys], seconds=900)[0]
    # A node begins one push/pull in this time, and answers one.
    seconds = told["interval"] * scale(members)
    return {
        "cpu_ms": told["ping_cpu_ms"] + told["exchange_cpu_ms"] / seconds,
        "bytes": told["datagram_bytes"] + told["exchange_bytes"] / seconds,
    }


def scale(members: int) -> float:
    """How many times longer the interval of push/pulls gets. Go: `pushPullScale`."""
    return 1.0 if members <= 32 else ceil(log2(members) - log2(32)) + 1.0


def changes(sizes: tuple[int, ...]) -> str:
    """The table of what all members together send because of one change."""
    rows = []
    for kind, title in CHANGES.items():
        found = [lines([gossip_bench(), "change", kind, str(size)], seconds=900)[0] for size in sizes]
        rows.append([f"{title}: connections", *(f"{each['connections']:,.0f}" for each in found)])
        rows.append([f"{title}: KiB sent", *(f"{each['bytes'] / 1024:,.0f}" for each in found)])
    return markdown(["members of the pool", *(f"{size:,}" for size in sizes)], rows)


def churn(minutes: int) -> str:
    """The table of an idle pool in which a worker has ended every minute."""

    def row(title: str, ending: str, workers: int) -> list[str]:
        told = lines([gossip_bench(), "churn", ending, str(workers)], seconds=900)[0]
        return [title, f"{told['bytes']:,.0f}", f"{told['connections']:.2f}", f"{told['join_bytes'] / 1024:,.0f}"]

    rows = [row("a new pool", "leaves", 0)]
    rows += [row(f"{minutes:,} workers {title}", ending, minutes) for ending, title in ENDINGS.items()]
    return markdown(["the pool's past", "bytes per second", "connections per second", "KiB sent for a join"], rows)


def printed_rows(test: str, **environment: str) -> list[list[str]]:
    """The cells of the rows that a measurement of gossip-core/tests/sim/large_pools prints."""
    output = simulator.printed(f"large_pools::{test}::table", **environment)
    return [line.strip().split(" | ")[1:] for line in output if " | " in line]


def workers(fleets: tuple[tuple[int, int], ...]) -> str:
    """The table of what events cost a pool of workers."""
    rows: dict[str, list[str]] = {}
    shapes = ",".join(f"{hosts}x{each}" for hosts, each in fleets)
    for _, event, datagrams, connections, sent, most in printed_rows("costs", GOSSIP_FLEETS=shapes):
        figures = (int(datagrams), int(connections), round(int(sent) / 1024), int(most))
        rows.setdefault(event, [event]).append("; ".join(f"{figure:,}" for figure in figures))
    return markdown(["workers", *(f"{hosts * each:,} on {hosts} hosts" for hosts, each in fleets)], list(rows.values()))


def delays() -> str:
    """The table of how long news takes, with the rules for large pools and without."""
    both = zip(printed_rows("delays"), printed_rows("delays", GOSSIP_FLEET_TUNED="1"), strict=True)
    rows = [
        [f"{size} workers, {float(loss):.0%} lost: {kind}", "; ".join(times), "; ".join(tuned[3:])]
        for (size, loss, kind, *times), tuned in both
    ]
    return markdown(["news", "large pool, ms", "full gossip, ms"], rows)


def report(short: bool) -> str:
    """Measures, and returns the table."""
    sizes = (3, 30) if short else SIZES
    machine = Machine.look(0 if short else 3)
    traffic, work = [], []
    for preset in ("lan", "wan"):
        for keys in ("plain", "encrypted"):
            found = [simulated(size, preset, keys) for size in sizes]
            kind = f"{preset.upper()}, {keys}"
            traffic.append([f"{kind}: bytes sent per second", *(f"{each['bytes']:.0f}" for each in found)])
            growth = [f"{max(0, each['cpu_ms'] - found[0]['cpu_ms']):.2f}" for each in found[1:]]
            work.append([f"{kind}: additional CPU time per second, ms", "", *growth])
            print(traffic[-1], work[-1], flush=True)
    resident = measure("gossip", count=sizes[0], settle=0 if short else SETTLE, window=0.3, samples=1)[0]["resident"]
    nodes = settled("gossip", [size - 1 for size in sizes], 0 if short else REST)
    grown = [resident + max(0, node["resident"] - nodes[0]["resident"]) for node in nodes]
    rows = [*traffic, *work, ["resident memory, MiB", *(f"{each / 2**20:.1f}" for each in grown)]]
    return (
        f"{markdown(['members of the pool', *(f'{size:,}' for size in sizes)], rows)}\n"
        f"Memory is that of a whole process. Traffic and CPU time are simulated. {machine.measured()}"
    )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--short", action="store_true", help="use tiny sizes and only print, as a quick check")
    parser.add_argument("--workers", action="store_true", help="write only the tables about pools of workers")
    options = parser.parse_args()
    short = options.short
    if not short:
        pages.fill(pages.CAPACITY, "bench/capacity.py: workers", workers(FLEETS))
        pages.fill(pages.CAPACITY, "bench/capacity.py: delays", delays())
    if options.workers:
        return
    PROFILE.release = not short
    gossip_bench()
    tables = {
        "bench/capacity.py": report(short),
        "bench/capacity.py: changes": changes((3, 6) if short else CHANGE_SIZES),
        "bench/capacity.py: churn": churn(5 if short else 24 * 60),
    }
    for marker, text in tables.items():
        print(text)
        if not short:
            pages.fill(pages.CAPACITY, marker, text)


if __name__ == "__main__":
    main()
