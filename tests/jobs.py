"""Runs one test program, with a time limit and with its output in a file."""

from __future__ import annotations

import os
import shutil
import signal
import subprocess
import threading
import time
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path

from counts import Count, count
from environment import for_tests

ROOT = Path(__file__).resolve().parents[1]
TARGET = Path(os.environ.get("CARGO_TARGET_DIR") or ROOT / "target").resolve()
LOGS = TARGET / "tests"

# Linux's SCHED_IDLE ranks below every nice value (sched(7)).
_LOWEST_PRIORITY = ["chrt", "--idle", "0"] if shutil.which("chrt") else ["nice", "-n", "19"]

# The process groups of the running jobs.
_groups: set[int] = set()


@dataclass(frozen=True)
class Job:
    """A program that tests something."""

    part: str
    name: str
    command: Sequence[str | Path]
    folder: Path = ROOT
    environment: Mapping[str, str] = field(default_factory=dict)
    # Its usual duration. The longest jobs start first.
    seconds: float = 1
    # A job starts when those of lower stages have ended.
    stage: int = 0
    # It has no deadlines in real time, so it gets only the CPU time that others leave. Later stages don't wait for it.
    background: bool = False
    # Jobs of the same lane run one after the other.
    lane: str = ""
    # Without these programs, the job is skipped.
    needs: Sequence[str] = ()
    # Its skips are counted, but don't fail the run in CI.
    may_skip: bool = False


@dataclass(frozen=True)
class Result:
    """How a job ended."""

    job: Job
    status: int
    seconds: float
    processor: float
    log: Path

    @property
    def text(self) -> str:
        return self.log.read_text(encoding="utf-8", errors="replace")

    @property
    def count(self) -> Count:
        return count(self.text, self.status)


def run(job: Job, limit: float, logs: Path = LOGS) -> Result:
    """Runs a job for at most `limit` seconds."""
    log = logs / f"{job.part}-{job.name}.log"
    if missing := [program for program in job.needs if not shutil.which(program)]:
        log.write_text(f"SKIPPED {job.name}: needs {', '.join(missing)}\n")
        return Result(job, 0, 0, 0, log)
    begun = time.monotonic()
    with log.open("w") as out:
        try:
            process = subprocess.Popen(
                [*_LOWEST_PRIORITY, *job.command] if job.background else job.command,
                stdin=subprocess.DEVNULL,
                stdout=out,
                stderr=subprocess.STDOUT,
                cwd=job.folder,
                env={**for_tests(os.environ), "GOSSIP_TEST_SKIPS": "1", **job.environment},
                process_group=0,
            )
        except OSError as error:
            print(f"{job.name} cannot start: {error}", file=out)
            return Result(job, 127, 0, 0, log)
        _groups.add(process.pid)
        timer = threading.Timer(limit, _end, [process.pid])
        timer.daemon = True
        timer.start()
        _, status, usage = os.wait4(process.pid, 0)
        timer.cancel()
        _groups.discard(process.pid)
        process.returncode = os.waitstatus_to_exitcode(status)
        seconds = time.monotonic() - begun
        if process.returncode and seconds >= limit:
            print(f"\n{job.name} did not end within {limit:g} s, and was killed", file=out)
    return Result(job, process.returncode, seconds, usage.ru_utime + usage.ru_stime, log)


def _end(group: int, number: int = signal.SIGKILL) -> None:
    with suppress(ProcessLookupError, PermissionError):
        os.killpg(group, number)


def forward_signals() -> None:
    """Lets Ctrl-C end the jobs too, which have process groups of their own."""

    def stop(number: int, _: object) -> None:
        for group in list(_groups):
            _end(group, signal.SIGTERM)
        signal.signal(number, signal.SIG_DFL)
        signal.raise_signal(number)

    # A shell lets background commands ignore the first two. With a handler here, the jobs get the default action back.
    for number in (signal.SIGINT, signal.SIGQUIT, signal.SIGTERM):
        signal.signal(number, stop)
    if signal.getsignal(signal.SIGHUP) != signal.SIG_IGN:
        signal.signal(signal.SIGHUP, stop)
