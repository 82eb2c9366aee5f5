"""What a job is, and how one has ended."""

import enum
import os
import signal
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path

from rig.paths import ROOT

from runner.counts import SKIPPED, Count, count


class Priority(enum.Enum):
    """Who gets the CPU time when jobs compete for it."""

    # It mostly waits, and has short deadlines in real time. Only root can raise a priority.
    HIGH = enum.auto()
    NORMAL = enum.auto()
    # It has no deadlines, but other jobs wait for it.
    LOW = enum.auto()
    # It has no deadlines, and gets only the CPU time that the others leave.
    IDLE = enum.auto()


@dataclass(frozen=True)
class Job:
    """A program that tests or builds something."""

    part: str
    name: str
    command: Sequence[str | Path]
    folder: Path = ROOT
    environment: Mapping[str, str] = field(default_factory=dict)
    priority: Priority = Priority.NORMAL
    # It starts when these jobs have passed.
    after: Sequence[str] = ()
    # Jobs of the same lane run one after the other, in the order of the list.
    lane: str = ""
    # It starts when the jobs before it in the list have ended, and later jobs wait for it. Idle jobs are exempt.
    alone: bool = False
    # It only prepares other jobs, so it doesn't count as a test.
    is_build: bool = False
    # It is left out if the job of this name runs.
    included_in: str = ""
    # Without these programs, the job is skipped.
    needs: Sequence[str] = ()
    # Its skips are counted, but don't fail the run in CI.
    may_skip: bool = False
    # A later run of its tier may reuse its result, while its inputs are unchanged.
    is_reusable: bool = False
    # Patterns for the files of the checkout that can affect its result.
    reads: Sequence[str] = ("*",)
    # The runner pauses some of its processes, at random.
    has_pauses: bool = False


class Outcome(enum.StrEnum):
    PASSED = "passed"
    FAILED = "failed"
    # With CI=true, a test was skipped because its tool is missing.
    INCOMPLETE = "incomplete"
    # A signal from outside has ended the job, so it has no result.
    INTERRUPTED = "interrupted"


@dataclass(frozen=True)
class Result:
    """How a job ended. The times are in seconds."""

    job: Job
    status: int
    log: Path
    seconds: float = 0
    cpu_seconds: float = 0
    # The longest time without progress, as the watchdog counts it.
    silence: float = 0
    has_hung: bool = False
    pauses: int = 0

    @cached_property
    def text(self) -> str:
        return self.log.read_text(encoding="utf-8", errors="replace")

    @property
    def count(self) -> Count:
        return Count(failed=int(self.status != 0)) if self.job.is_build else count(self.text, self.status)

    @property
    def outcome(self) -> Outcome:
        if -self.status in (signal.SIGKILL, signal.SIGTERM, signal.SIGINT, signal.SIGHUP) and not self.has_hung:
            return Outcome.INTERRUPTED
        if self.count.failed:
            return Outcome.FAILED
        is_strict = os.environ.get("CI") == "true" and not self.job.may_skip
        excused = sum("this processor has no" in line for line in SKIPPED.findall(self.text))
        return Outcome.INCOMPLETE if is_strict and self.count.skipped > excused else Outcome.PASSED
