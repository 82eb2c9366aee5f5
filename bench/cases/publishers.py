"""Groups of processes that publish and subscribe. bench/c/publish.h describes their command line and their dialogue."""

import json
import select
import tempfile
import time
from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import dataclass
from statistics import median, quantiles
from typing import Any

from harness import brokers
from harness.encryption import Wire
from harness.programs import Missing
from harness.runs import CPUS, TIMEOUT, Command, Figures, Server, answer, serving

BOARD_BYTES = 64 * 64 * 8
"""A counter for each pair of `MEMBERS_MAX` members."""
WINDOW_BYTES = 4 << 20
"""How far a broker's only publisher may be ahead of the slowest subscriber."""
SHARED_WINDOW_BYTES = 1 << 20
"""The same for several publishers together. With 50 subscribers, it takes about a second to deliver this much."""
LEAD = 0.02
"""The seconds from the harness's line to the start, in which all members can read it."""
SATURATED = 0.75
"""The share of the machine's CPU time above which a steady load is refused."""


@dataclass(frozen=True)
class Load:
    """The first `publishers` of the members publish, and the last `wanting` subscribe to their subject."""

    members: int
    publishers: int
    wanting: int
    size: int = 100
    gap: float = 0
    """The seconds between two publications of a publisher, or 0 for as many as possible."""
    alternates: bool = False
    """Whether two subjects take turns."""

    def window(self, has_broker: bool) -> int:
        """The publications by which a publisher may be ahead, or 0 for no limit.

        A broker doesn't slow a publisher down for a subscriber. The others do, but each publisher has its own buffer.
        """
        if self.publishers > 1:
            return SHARED_WINDOW_BYTES // self.size // self.publishers
        return WINDOW_BYTES // self.size if has_broker else 0


class Group:
    """The processes of one contender. They start on first use, and are idle between their turns."""

    def __init__(self, load: Load, seconds: float, broker: str = "", wire: Wire | None = None) -> None:
        self._load, self._seconds, self._broker, self._wire = load, seconds, broker, wire or Wire()
        self._stack = ExitStack()
        self._members: list[Server] = []
        self._brokers: list[Server] = []

    def measure(self, program: Command) -> Figures:
        """One sample."""
        try:
            if not self._members:
                self._start(program)
                # A warm-up.
                self._turn()
            return self._turn()
        except BaseException:
            # The remaining members might go on publishing during the turns of other contenders.
            self.close()
            raise

    def close(self) -> None:
        """Ends all processes."""
        for member in self._members:
            member.process.kill()
        self._stack.close()

    def _start(self, program: Command) -> None:
        load = self._load
        board = self._stack.enter_context(tempfile.NamedTemporaryFile())
        board.truncate(BOARD_BYTES)
        if self._broker:
            self._brokers.append(
                self._stack.enter_context(brokers.running(self._broker, with_tls=self._wire.is_encrypted))
            )
        plan = (load.members, load.publishers, load.wanting, load.size, load.gap, load.window(bool(self._broker)))
        mode = ["alternating"] if load.alternates else []
        for number in range(load.members):
            address = [first.address for first in [*self._brokers, *self._members][:1]]
            command = [*program, *mode, board.name, str(number), *map(str, plan), *address]
            self._members.append(self._stack.enter_context(serving(self._wire.command(command))))
            self._wire.check(self._members[-1].about.get("cipher", ""))
        ask_all(self._members, "")

    def _turn(self) -> Figures:
        processes = [*self._members, *self._brokers]
        before = sum(process.cpu() for process in processes)
        start = time.monotonic() + LEAD
        reports = ask_all(self._members, f"{start} {self._seconds}")
        cpu = sum(process.cpu() for process in processes) - before
        due = self._load.wanting * sum(report["sent"] for report in reports)
        deliveries = sum(report["received"] for report in reports)
        if deliveries != due:
            raise Missing(f"{deliveries} deliveries were made instead of {due}")
        figures = {
            "rate": deliveries / (max(report["ended"] for report in reports) - start),
            "cpu": cpu / deliveries,
            "cores": cpu / (time.monotonic() - start),
            "memory": sum(process.proportional() for process in processes) / len(self._members),
        }
        if len(latencies := [each for report in reports for each in report["latencies"]]) > 1:
            figures |= {"latency": median(latencies), "tail": quantiles(latencies, n=100, method="inclusive")[-1]}
        return figures


def check_unsaturated(figures: Figures) -> None:
    """Refuses a sample of a steady load that has filled the CPUs. Its batches grew, so its CPU time is too low."""
    if figures["cores"] > SATURATED * len(CPUS):
        raise Missing(f"the load saturates the machine: it needs {figures['cores']:.1f} of {len(CPUS)} CPUs")


def ask_all(members: Sequence[Server], line: str) -> list[dict[str, Any]]:
    """Sends a line to all members. It reads the answers as they come, so that the first failure is the one reported."""
    for member in members:
        member.send(line)
    waiting = {member.process.stdout: member.process for member in members if member.process.stdout}
    reports = []
    while waiting:
        if not (ready := select.select(list(waiting), [], [], TIMEOUT)[0]):
            raise Missing(f"{len(waiting)} members did not answer within {TIMEOUT:.0f} s")
        reports += [json.loads(answer(waiting.pop(output))) for output in ready]
    return reports
