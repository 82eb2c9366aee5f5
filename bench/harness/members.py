"""Clusters with one member in each process, and what the members report of each other.

`PROGRAM NAME ADDRESS:PORT SEED` joins through the seed, unless that is its own address, and runs until its input ends.
It prints a line for each event: the time in seconds since 1970, `join`, `suspect` or `leave`, and the member's name.
"""

import subprocess
import tempfile
import time
from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from math import inf
from pathlib import Path
from signal import Signals

from .programs import Missing
from .runs import Command, gist

LOOK = 0.05
WHAT = ("join", "suspect", "leave")


@dataclass(frozen=True)
class Report:
    """One member has seen something happen to another."""

    at: float
    observer: str
    what: str
    subject: str


class Cluster:
    """The members of one library."""

    def __init__(self) -> None:
        self.processes: dict[str, subprocess.Popen[bytes]] = {}
        self.views: dict[str, set[str]] = {}
        """For each member that is meant to run, the others that it lists."""
        self.reports: list[Report] = []
        self._folder = tempfile.TemporaryDirectory()
        self._read: dict[str, int] = {}
        self._commands: dict[str, str] = {}

    def start(self, name: str, command: Command) -> None:
        """Starts a member."""
        self._read[name] = 0
        self._commands[name] = " ".join(map(str, command))
        self.views[name] = set()
        with self._log(name).open("wb") as log:
            self.processes[name] = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=log, stderr=log)

    def kill(self, names: Collection[str]) -> None:
        """Kills members at once."""
        for name in names:
            self.processes[name].kill()
        for name in names:
            self.processes.pop(name).communicate()
        self.look()
        self.give_up(names)

    def give_up(self, names: Collection[str]) -> None:
        """Stops expecting that these members run, or that the others list them."""
        for name in names:
            self.views.pop(name, None)

    def signal(self, names: Collection[str], signal: int) -> None:
        """Stops members, or lets them go on."""
        for name in names:
            self.processes[name].send_signal(signal)

    def look(self) -> None:
        """Reads what the members have reported since the last look. Raises `Missing` if one has ended by itself."""
        for name in self.views:
            process = self.processes.get(name)
            if process is not None and process.poll() is not None:
                output = gist(self._log(name).read_text(errors="replace"))
                status = process.returncode
                how = f"by {Signals(-status).name}" if status < 0 else f"with status {status}"
                raise Missing(f"{name} has ended {how}; its command: {self._commands[name]}; its output: {output}")
            if self._log(name).stat().st_size == self._read[name]:
                continue
            with self._log(name).open("rb") as log:
                log.seek(self._read[name])
                # The last line may be half written.
                whole, newline, _ = log.read().rpartition(b"\n")
            self._read[name] += len(whole) + len(newline)
            for line in whole.decode(errors="replace").splitlines():
                words = line.split()
                # Some libraries log to the same file.
                if len(words) == 3 and words[1] in WHAT and words[2] != name:
                    self._take(Report(float(words[0]), name, words[1], words[2]))

    def _take(self, report: Report) -> None:
        self.reports.append(report)
        if report.what == "join":
            self.views[report.observer].add(report.subject)
        elif report.what == "leave":
            self.views[report.observer].discard(report.subject)

    def is_whole(self) -> bool:
        """Whether every member that runs lists exactly the others that run."""
        return all(view == self.views.keys() - {name} for name, view in self.views.items())

    def since(self, begun: float, what: str, subjects: Collection[str], observers: Collection[str]) -> list[Report]:
        """What these observers have reported of these subjects."""
        return [
            report
            for report in self.reports
            if report.at >= begun
            and report.what == what
            and report.subject in subjects
            and report.observer in observers
        ]

    def known_dead_after(self, begun: float, victims: Collection[str]) -> float:
        """The seconds from `begun` until the last member dropped the last victim; inf if a member still lists one."""
        if any(not view.isdisjoint(victims) for view in self.views.values()):
            return inf
        return max((report.at - begun for report in self.since(begun, "leave", victims, self.views)), default=0.0)

    def end(self) -> None:
        """Ends all members."""
        self.views.clear()
        self.kill(list(self.processes))
        self._folder.cleanup()

    def _log(self, name: str) -> Path:
        return Path(self._folder.name) / name


def wait(clusters: Sequence[Cluster], is_done: Callable[[Cluster], bool], seconds: float) -> list[float]:
    """Waits for a condition in each cluster, and returns how long each took: inf if it doesn't hold after `seconds`."""
    begun = time.monotonic()
    took = [inf] * len(clusters)
    while True:
        for at, cluster in enumerate(clusters):
            cluster.look()
            if took[at] == inf and is_done(cluster):
                took[at] = time.monotonic() - begun
        if inf not in took or time.monotonic() > begun + seconds:
            return took
        time.sleep(LOOK)
