"""`make capacity`: writes the table of what a node needs, in docs/operations.md.

The smallest pool consists of real processes. Larger pools don't fit a small machine, so their CPU time is that of the
real node plus the growth that the simulator shows, and their memory is that of a real node with invented members.
"""

import argparse
from math import ceil, log2
from statistics import mean

from cases.memory import REST, settled
from cases.process import measure
from harness import pages
from harness.machine import Machine
from harness.programs import PROFILE, ours
from harness.runs import Figures, lines
from harness.tables import markdown

SIZES = (10, 100, 1000, 10_000)
# For each preset: the seconds until gossip about the joins has ended, and those of each of three measurements.
TIMES = {"lan": (4.0, 2.0), "wan": (8.0, 5.0)}


def simulated(members: int, preset: str, keys: str) -> Figures:
    """The CPU time and traffic of a node per second, without its sockets and threads."""
    told = lines([ours(), "simulated", str(members), preset, keys], seconds=900)[0]
    # A node begins one push/pull in this time, and answers one.
    seconds = told["interval"] * scale(members)
    return {
        "cpu_ms": told["ping_cpu_ms"] + told["exchange_cpu_ms"] / seconds,
        "bytes": told["datagram_bytes"] + told["exchange_bytes"] / seconds,
    }


def scale(members: int) -> float:
    """How many times longer the interval of push/pulls gets. Go: `pushPullScale`."""
    return 1.0 if members <= 32 else ceil(log2(members) - log2(32)) + 1.0


def report(short: bool) -> str:
    """Measures, and returns the table."""
    sizes = (3, 30) if short else SIZES
    machine = Machine.look(0 if short else 3)
    traffic, work, resident = [], [], []
    for preset, times in TIMES.items():
        settle, window = (0.0, 0.3) if short else times
        for keys in ("plain", "encrypted"):
            *windows, _ = measure("ours", preset, keys, count=sizes[0], settle=settle, window=window)
            resident += [each["resident"] for each in windows]
            found = [simulated(size, preset, keys) for size in sizes]
            fixed = mean(each["cpu"] for each in windows) - found[0]["cpu_ms"]
            kind = f"{preset.upper()}, {keys}"
            traffic.append([f"{kind}: bytes sent per second", *(f"{each['bytes']:.0f}" for each in found)])
            work.append([f"{kind}: CPU time per second, ms", *(f"{fixed + each['cpu_ms']:.2f}" for each in found)])
            print(traffic[-1], work[-1], flush=True)
    nodes = settled("ours", [size - 1 for size in sizes], 0 if short else REST)
    grown = [mean(resident) + max(0, node["resident"] - nodes[0]["resident"]) for node in nodes]
    rows = [*traffic, *work, ["resident memory, MiB", *(f"{each / 2**20:.1f}" for each in grown)]]
    return (
        f"{markdown(['members of the pool', *(f'{size:,}' for size in sizes)], rows)}\n"
        f"CPU time and memory are those of a whole process. Traffic, and the growth of CPU time beyond {sizes[0]} members, "
        f"are simulated. {machine.measured()}"
    )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--short", action="store_true", help="use tiny sizes and only print, as a quick check")
    short = parser.parse_args().short
    PROFILE.release = not short
    ours()
    text = report(short)
    print(text)
    if not short:
        pages.fill(pages.OPERATIONS, "make capacity", text)


if __name__ == "__main__":
    main()
