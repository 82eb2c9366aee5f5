"""`bench.py fleet`: writes the tables of real workers in bench/capacity.md and bench/tunnels.md.

It needs root and nftables, and takes about 12 minutes. All traffic stays in network namespaces of its own.
"""

import argparse
import sys
from pathlib import Path

from harness import pages
from harness.builds import PLAIN, c_with_library
from harness.machine import Machine
from harness.programs import BENCH, PROFILE, Broken, Missing, check_wanted
from harness.runs import Figures
from harness.tables import markdown
from rig import namespaces

from .events import PER_HOST, Life, Pace
from .workers import Fleet

HOSTS = (3, 8)
SHORT = Pace(repeats=1, between=0, aftermath=0, rest=0.2)
WITHOUT_UDP = (
    ("idle", "CPU time per worker and second, ms", "cpu", 1e3, 2),
    ("idle", "connections per worker and second", "connections", 1, 2),
    ("idle", "most file descriptors of a worker", "descriptors", 1, 0),
    ("a cold start", "seconds", "seconds", 1, 2),
    ("one start", "ms until it is ready", "seconds", 1e3, 0),
    ("one start", "CPU time, ms", "cpu", 1e3, 0),
    ("one write", "CPU time, ms", "cpu", 1e3, 0),
    ("an update", "seconds", "seconds", 1, 2),
    ("an update", "CPU time, ms", "cpu", 1e3, 0),
    ("an update", "connections", "connections", 1, 0),
    ("an update", "most file descriptors of a worker", "descriptors", 1, 0),
    ("an update", "failed calls", "failed", 1, 0),
)
"""The rows of tunnels.md: the event, the words and the name of its figure, the factor to its unit, and its decimals."""

Results = dict[tuple[int, bool], dict[str, Figures]]
"""For the number of workers and whether they have UDP, the figures of each event."""


def play(program: Path, hosts: int, has_udp: bool, pace: Pace) -> dict[str, Figures]:
    print(f"{hosts * PER_HOST} workers {'with' if has_udp else 'without'} UDP", flush=True)
    with namespaces.own_network(), Fleet(program, hosts, has_udp) as fleet:
        life = Life(fleet, pace)
        life.play()
    return life.figures


def costs(results: Results) -> str:
    """The table of capacity.md."""
    columns = {f"{workers}": events for (workers, has_udp), events in results.items() if has_udp}
    rows: dict[str, list[str]] = {}
    for events in columns.values():
        for event, figures in events.items():
            cell = f"{figures['cpu'] * 1e3:,.0f}; {figures['datagrams']:,.0f}; {figures['connections']:,.0f}"
            rows.setdefault(event, [event]).append(cell)
    del rows["idle"]
    return markdown(["workers", *columns], rows.values())


def tunnels(results: Results) -> str:
    """The table of tunnels.md."""
    heads = [f"{workers} with UDP" if has_udp else f"{workers} without" for workers, has_udp in results]
    rows = [
        [f"{event}: {words}", *(f"{events[event][name] * factor:,.{decimals}f}" for events in results.values())]
        for event, words, name, factor, decimals in WITHOUT_UDP
    ]
    return markdown(["workers", *heads], rows)


def main() -> None:
    parser = argparse.ArgumentParser(prog="fleet", description=__doc__)
    parser.add_argument("--short", action="store_true", help="use few workers and only print, as a quick check")
    is_short = parser.parse_args().short
    if lack := namespaces.lacks():
        raise Missing(f"it needs {lack}")
    check_wanted("fleet", "nft", "prlimit")
    PROFILE.release = not is_short
    program = c_with_library("fleet", PLAIN)
    measured = "" if is_short else Machine.look().measured()
    namespaces.own_processes()
    results = {
        (hosts * PER_HOST, has_udp): play(program, hosts, has_udp, SHORT if is_short else Pace())
        for hosts in ([2] if is_short else HOSTS)
        for has_udp in (True, False)
    }
    for page, table in ((pages.CAPACITY, costs(results)), (BENCH / "tunnels.md", tunnels(results))):
        print(f"\n{table}")
        if not is_short:
            pages.fill(page, "bench.py fleet", f"{table}\n{measured}")


if __name__ == "__main__":
    try:
        main()
    except (Missing, Broken) as why:
        sys.exit(f"fleet: {why}")
