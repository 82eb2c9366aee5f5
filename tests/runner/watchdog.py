"""Decides whether a job hangs.

A job makes progress when it prints a new line. It hangs when it has used too much of its own time since then. The time in
which it waits for a CPU isn't its own, so a job that gets no CPU time never hangs, and one that sleeps or spins does.
"""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

from runner import processes

# The default for a job's own time without progress, in seconds.
PATIENCE = 600
# A compiler prints nothing for many minutes, and a download or a disk can be slow. So only this share of their time counts.
SLOW_WORK = 0.1
# A loop whose lines are always new ends here.
LOG_BYTES_MAX = 256 << 20

# A loop may print the time or count its attempts for ever, so other numbers don't make a line new.
_COUNT = re.compile(rb"\d+(?: of \d+|/\d+|%)")
_NUMBER = re.compile(rb"[0-9a-fA-F]*\d[0-9a-fA-F]*")


class Output:
    """Follows the log of a job."""

    def __init__(self, log: Path) -> None:
        self._log = log
        self._read_up_to = 0
        self._seen: set[int] = set()
        self.latest = ""

    @property
    def is_too_long(self) -> bool:
        return self._log.stat().st_size > LOG_BYTES_MAX

    def has_new_line(self) -> bool:
        """Whether the job has printed a new line since the last call."""
        known = len(self._seen)
        with self._log.open("rb") as file:
            file.seek(self._read_up_to)
            lines = file.read(LOG_BYTES_MAX).rpartition(b"\n")
        self._read_up_to += len(lines[0]) + len(lines[1])
        for line in dict.fromkeys(lines[0].splitlines()):
            shape = hash((_NUMBER.sub(b"", line), *_COUNT.findall(line)))
            if line.strip() and shape not in self._seen:
                self._seen.add(shape)
                self.latest = line.decode(errors="replace").strip()
        return len(self._seen) > known


@dataclass(frozen=True)
class Sample:
    """What the processes of a job are doing at one moment."""

    cpu_seconds: float = 0
    wants_cpu: bool = False
    does_slow_work: bool = False

    @staticmethod
    def of(family: Sequence[processes.Task]) -> Sample:
        states = {thread.state for process in family for thread in process.threads()}
        is_building = any(process.is_build_tool for process in processes.childless(list(family)))
        return Sample(sum(process.cpu_seconds for process in family), "R" in states, is_building or "D" in states)


def own_time(seconds: float, before: Sample, now: Sample) -> float:
    """How much of the time between two samples was the job's own."""
    if now.wants_cpu:
        seconds = min(seconds, max(0, now.cpu_seconds - before.cpu_seconds))
    return seconds * SLOW_WORK if now.does_slow_work else seconds


class Watchdog:
    """Watches the job with this process group. Its owner calls `check` after each `interval`."""

    def __init__(self, group: int, log: Path, patience: float) -> None:
        self.output = Output(log)
        self.interval = min(5, patience / 10)
        self.longest_silence = 0.0
        self._group = group
        self._patience = patience
        self._silence = 0.0
        self._sample: Sample | None = None

    def check(self) -> str | None:
        """Returns the reason if the job must be ended."""
        if self.output.is_too_long:
            return f"has printed more than {LOG_BYTES_MAX >> 20} MiB"
        if self.output.has_new_line():
            self._silence, self._sample = 0, None
            return None
        before, self._sample = self._sample, Sample.of(processes.family(self._group))
        # The real time may be longer, if the runner was stopped or the machine was asleep.
        self._silence += own_time(self.interval, before or self._sample, self._sample)
        self.longest_silence = max(self.longest_silence, self._silence)
        if self._silence < self._patience:
            return None
        doing = "running" if self._sample.wants_cpu else "waiting"
        return f"has printed no new line for {self._patience:g} s of its own time, and was still {doing}"
