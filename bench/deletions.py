#!/usr/bin/env python3
"""Measures what the records of deletions cost workers with a map file, and prints the table of guides/map-file.md.

It takes about 10 minutes, and waits most of that time for the records to grow old. For published figures, first run
`python3 bindings/python/dev_build.py --release`, or set BENCH_PACKAGE to the folder that contains the package.
"""

import argparse
import os
import re
import secrets
import statistics
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from pathlib import Path

sys.path.insert(0, os.environ.get("BENCH_PACKAGE") or str(Path(__file__).resolve().parents[1] / "bindings/python/src"))

import gossip
from harness import pages
from harness.machine import Machine
from rig.process import Process

PAGE = Path(__file__).resolve().parent / "guides/map-file.md"
WORKERS = 2
LASTING = 1000
"""Entries that are never deleted."""
ROUND = 50_000
"""Entries that are written before a restart, and deleted after it."""
VALUE = bytes(100)
THREADS = 16
STARTS = 5
ORDER_SECONDS = 900
"""An order may wait until records have grown old."""


def work(address: str, file: str) -> None:
    """Prints the seconds until it is ready, and then follows the orders on its input."""
    begun = time.monotonic()
    with gossip.connect("bench", bind_addr=address, bind_port=17946, map_file=file, leave_timeout=120) as pool:
        print(time.monotonic() - begun, flush=True)
        for order, *numbers in map(str.split, sys.stdin):
            keys = [f"session/{number:07}" for number in range(*map(int, numbers))]
            if order == "write":
                # Recent records count towards the map's size.
                while free_bytes(pool) < len(keys) * (200 + len(keys[0]) + len(VALUE)):
                    time.sleep(1)
                pool.map.update(dict.fromkeys(keys, VALUE))
            elif order == "delete":
                delete(pool, keys)
            elif order == "settle":
                while len(pool.map) != LASTING or pool.stats().counters["map_recent_deletion_bytes"]:
                    time.sleep(1)
            print(pool.stats().counters["map_old_deletion_bytes"], flush=True)


def delete(pool: gossip.Pool, keys: list[str]) -> None:
    """Uses several threads, because each deletion waits for the journal."""

    def delete_share(first: int) -> None:
        for key in keys[first::THREADS]:
            del pool.map[key]

    with ThreadPoolExecutor(THREADS) as threads:
        list(threads.map(delete_share, range(THREADS)))


def free_bytes(pool: gossip.Pool) -> int:
    """The room for entries. Recent records get half of the map, and take the rest from the entries."""
    counters, size = pool.stats().counters, pool.config.map_size
    return size - counters["map_bytes"] - max(counters["map_recent_deletion_bytes"] - size // 2, 0)


class Worker:
    """A process that runs `work`."""

    def __init__(self, process: Process) -> None:
        self._process = process
        self.seconds_to_ready = float(process.line())

    def order(self, what: str, first: int = 0, end: int = 0) -> float:
        """Waits until it is done, and returns the bytes of the worker's old records."""
        self._process.send(f"{what} {first} {end}")
        return float(self._process.line())

    def megabytes(self) -> float:
        """Its resident memory."""
        status = Path(f"/proc/{self._process.pid}/status").read_text()
        return int(re.findall(r"VmRSS:\s*(\d+)", status)[0]) * 1024 / 1e6


@contextmanager
def running(count: int, address: str, file: Path) -> Iterator[list[Worker]]:
    """Starts workers one after the other. They leave at the end."""
    command = [sys.executable, __file__, "--worker", address, str(file)]
    variables = {name: value for name, value in os.environ.items() if not name.startswith("GOSSIP_")}
    with ExitStack() as stack:

        def start() -> Worker:
            process = stack.enter_context(Process(*command, env=variables, deadline=ORDER_SECONDS))
            stack.callback(process.finish)
            return Worker(process)

        yield [start() for _ in range(count)]


def measure(deletions: int, file: Path) -> dict[str, str]:
    """One column of the table."""
    address = "127.{}.{}.{}".format(*(1 + secrets.randbelow(254) for _ in range(3)))
    with ExitStack() as stack:
        workers = stack.enter_context(running(WORKERS, address, file))
        workers[0].order("write", 0, LASTING)
        for first in range(LASTING, LASTING + deletions, ROUND):
            end = min(first + ROUND, LASTING + deletions)
            workers[0].order("write", first, end)
            stack.close()
            workers = stack.enter_context(running(WORKERS, address, file))
            workers[0].order("delete", first, end)
            print(f"{end - LASTING:,} deletions", file=sys.stderr)
        old_bytes = max(worker.order("settle") for worker in workers)
        memory = [worker.megabytes() for worker in workers]
        further = [start_and_leave(address, file) for _ in range(STARTS)]
    first_ones = [start_and_leave(address, file) for _ in range(STARTS)]
    return {
        "records that are kept": f"{round(old_bytes / (200 + len('session/0000000')), -3):,.0f}",
        "file": f"{file.stat().st_size / 1e6:.1f} MB",
        "resident memory of each worker": " and ".join(f"{each:.0f}" for each in sorted(memory)) + " MB",
        "start of a further worker": f"{statistics.median(further) * 1000:,.0f} ms",
        "start of the first worker": f"{statistics.median(first_ones) * 1000:,.0f} ms",
    }


def start_and_leave(address: str, file: Path) -> float:
    """The seconds until one more worker is ready."""
    with running(1, address, file) as [worker]:
        return worker.seconds_to_ready


def main() -> None:
    """Measures a control without deletions first."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--deletions", type=int, default=350_000)
    parser.add_argument("--publish", action="store_true", help="also write the table into guides/map-file.md")
    parser.add_argument("--worker", nargs=2, help=argparse.SUPPRESS)
    options = parser.parse_args()
    if options.worker:
        return work(*options.worker)
    machine = Machine.look()
    with tempfile.TemporaryDirectory() as folder:
        without = measure(0, Path(folder, "control.map"))
        after = measure(options.deletions, Path(folder, "deletions.map"))
    lines = [f"| | without deletions | after {options.deletions:,} deletions |", "| --- | ---: | ---: |"]
    lines += [f"| {row} | {without[row]} | {after[row]} |" for row in without]
    print(table := "\n".join([*lines, "", machine.measured()]))
    if options.publish:
        pages.fill(PAGE, "python3 bench/deletions.py --publish", table)


if __name__ == "__main__":
    main()
