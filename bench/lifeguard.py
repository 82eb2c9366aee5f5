"""`bench.py lifeguard`: runs the experiments of the Lifeguard paper in the simulator, and writes their table.

The measurements are those of gossip-core/tests/sim/lifeguard_table.rs. Given a file with what an earlier run printed, it
measures nothing and writes that.
"""

import json
import sys
from pathlib import Path
from statistics import median
from typing import Any

from harness import pages
from harness.simulator import printed
from harness.tables import markdown as table

COLUMNS = ["", "false positives", "of them at healthy members", "all know, median", "longest", "datagrams", "bytes"]

Run = dict[str, Any]


def row(name: str, runs: list[Run]) -> list[str]:
    """The figures of one configuration."""
    own = [run for run in runs if run["configuration"] == name]
    sums = {key: sum(run.get(key, 0) for run in own) for key in ("all", "at_healthy", "datagrams", "bytes")}
    last = [time for run in own for time in run.get("last", [])]
    return [
        name,
        f"{sums['all']:,}",
        f"{sums['at_healthy']:,}",
        f"{median(last):.1f} s",
        f"{max(last):.1f} s",
        f"{sums['datagrams'] / 1e6:.2f} million",
        f"{sums['bytes'] / 2**30:.2f} GiB",
    ]


def main() -> None:
    """Measures and writes."""
    lines = Path(sys.argv[1]).read_text().splitlines() if len(sys.argv) > 1 else printed("each_part_of_lifeguard")
    runs = [json.loads(line) for line in lines if line.startswith("{")]
    names = dict.fromkeys(run["configuration"] for run in runs)
    pages.fill(pages.RELIABILITY, "bench.py lifeguard", table(COLUMNS, (row(name, runs) for name in names)))


if __name__ == "__main__":
    main()
