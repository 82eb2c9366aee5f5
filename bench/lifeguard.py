"""`make lifeguard`: runs the experiments of the Lifeguard paper in the simulator, and writes their tables and pictures.

The measurements are those of gossip-core/tests/sim/lifeguard_table.rs. Given a file with what an earlier run printed, it
measures nothing and writes that.
"""

import json
import sys
from collections import defaultdict
from pathlib import Path
from statistics import median
from typing import Any

from harness import pages, plot
from harness.programs import BENCH
from harness.simulator import printed
from harness.tables import markdown as table

PICTURES = BENCH / "reliability"

# Shares of SWIM's figures in percent, from the paper's tables: false positives, those at healthy members, messages, bytes.
PAPER = {
    "SWIM": (100.00, 100.00, 100.00, 100.00),
    "LHA-Probe": (67.72, 32.88, 98.46, 90.03),
    "LHA-Suspicion": (3.00, 6.71, 111.31, 106.52),
    "Buddy System": (94.08, 44.57, 100.07, 99.01),
    "Lifeguard": (1.53, 1.89, 110.59, 97.97),
}

Run = dict[str, Any]


def percent(value: float, of: float) -> str:
    """A share as the paper writes it."""
    return f"{100 * value / of:.2f}" if of else "–"


def report(runs: list[Run]) -> str:
    """The tables."""
    names = list(dict.fromkeys(run["configuration"] for run in runs))
    sums: dict[str, dict[str, int]] = {name: defaultdict(int) for name in names}
    found: dict[str, dict[str, list[float]]] = {name: {"first": [], "last": []} for name in names}
    for run in runs:
        for key in ("all", "at_healthy", "datagrams", "bytes"):
            sums[run["configuration"]][key] += run.get(key, 0)
        for key, times in found[run["configuration"]].items():
            times += run.get(key, [])
    swim = sums["SWIM"]

    def paper(name: str, column: int) -> str:
        return f"{PAPER[name][column]:.2f}" if name in PAPER else ""

    def shares(name: str, first: str, second: str, column: int) -> list[str]:
        both = [percent(sums[name][key], swim[key]) for key in (first, second)]
        return [both[0], paper(name, column), both[1], paper(name, column + 1)]

    def alarms(name: str) -> list[str]:
        counts = [f"{sums[name][key]}" for key in ("all", "at_healthy")]
        return [name, *counts, *shares(name, "all", "at_healthy", 0)]

    def load(name: str) -> list[str]:
        counts = [f"{sums[name]['datagrams'] / 1e6:.2f}", f"{sums[name]['bytes'] / 2**30:.2f}"]
        return [name, *counts, *shares(name, "datagrams", "bytes", 2)]

    def delays(name: str) -> list[str]:
        both = [found[name][key] for key in ("first", "last")]
        return [name] + [f"{value:.1f}" for line in both for value in (median(line), max(line))]

    count = sum("all" in run for run in runs)
    stalls = sorted({(run["stuck"], run["free"]) for run in runs if "stuck" in run})
    rounds = ", ".join(f"{stuck / 1000:.1f} s with {free} ms to catch up" for stuck, free in stalls)
    parts = [
        f"The stalls last {rounds}.\n",
        f"**False positives**: healthy members declared dead, counted once for each member that did so; {count // len(names)} runs per row.\n",
        table(
            ["", "all", "at healthy members", "all, % of SWIM", "paper", "at healthy, % of SWIM", "paper"],
            map(alarms, names),
        ),
        "![False positives by the number of slow members](reliability/false-positives.svg)\n",
        "**Detection**: seconds from a member's silence until the first healthy member, and until the last one, declares it dead.\n",
        table(["", "first, median", "first, longest", "last, median", "last, longest"], map(delays, names)),
        "![Seconds until all know](reliability/detection.svg)\n",
        "**Messages** while members are slow.\n",
        table(
            ["", "datagrams, millions", "GiB", "datagrams, % of SWIM", "paper", "bytes, % of SWIM", "paper"],
            map(load, names),
        ),
    ]
    return "\n".join(parts)


def pictures(runs: list[Run]) -> None:
    """False positives and detection, by how many members are slow."""
    alarms: dict[str, dict[int, float]] = defaultdict(lambda: defaultdict(float))
    times: dict[str, dict[int, list[float]]] = defaultdict(lambda: defaultdict(list))
    for run in runs:
        name, slow = run["configuration"], run["slow"]
        alarms[name][slow] += run.get("all", 0)
        times[name][slow] += run.get("last", [])
    PICTURES.mkdir(exist_ok=True)
    counts = {name: list(line.items()) for name, line in alarms.items()}
    last = {name: [(slow, median(all_)) for slow, all_ in line.items()] for name, line in times.items()}
    for file, title, series in (
        ("false-positives", "False positives; a point is missing where there was none", counts),
        ("detection", "Seconds until all healthy members know, median", last),
    ):
        (PICTURES / f"{file}.svg").write_text(plot.lines(title, "slow members of 128", series))


def main() -> None:
    """Measures and writes."""
    lines = Path(sys.argv[1]).read_text().splitlines() if len(sys.argv) > 1 else printed("lifeguard_table::")
    runs = sorted((json.loads(line) for line in lines if line.startswith("{")), key=lambda run: run["slow"])
    pages.fill(pages.RELIABILITY, "make lifeguard", report(runs))
    pictures(runs)


if __name__ == "__main__":
    main()
