"""Remembers how each job has ended, so that a later run can resume where this one stopped."""

import json
import time
from contextlib import suppress
from dataclasses import asdict, dataclass
from pathlib import Path

from runner.counts import Count
from runner.inputs import Inputs
from runner.jobs import Job, Result


@dataclass(frozen=True)
class Entry:
    """One line of the record. The times are in seconds."""

    job: str
    outcome: str
    ended: str
    seconds: float
    cpu_seconds: float
    silence: float
    passed: int
    failed: int
    skipped: int
    # The digest of the inputs. It is empty if they are unknown, or have changed during the run.
    inputs: str
    log: str

    @property
    def count(self) -> Count:
        return Count(self.passed, self.failed, self.skipped)


class Record:
    """A file with one line of JSON for each job that has ended. Lines are only appended."""

    def __init__(self, file: Path, inputs: Inputs) -> None:
        self._file = file
        self._inputs = inputs
        self._entries: list[Entry] = []
        for line in file.read_text(encoding="utf-8", errors="replace").splitlines() if file.exists() else ():
            # A killed runner may have left half a line. Its job then has no result.
            with suppress(ValueError, TypeError):
                self._entries.append(Entry(**json.loads(line)))

    def add(self, result: Result) -> None:
        job = result.job
        changed = self._inputs.changed(job) if job.is_reusable else []
        if changed:
            print(f"        the result of {job.name} won't count, because {changed[0]} has changed during the run")
        entry = Entry(
            job=job.name,
            outcome=result.outcome,
            ended=time.strftime("%Y-%m-%d %H:%M:%S"),
            seconds=round(result.seconds, 1),
            cpu_seconds=round(result.cpu_seconds, 1),
            silence=round(result.silence),
            **asdict(result.count),
            inputs="" if changed else self._inputs.digest(job),
            log=str(result.log),
        )
        self._entries.append(entry)
        with self._file.open("a+b") as file:
            file.seek(max(0, file.tell() - 1))
            start = b"" if file.read() in (b"", b"\n") else b"\n"
            file.write(start + json.dumps(asdict(entry)).encode() + b"\n")

    def current(self, job: Job) -> Entry | None:
        """The job's latest result, if it has the current inputs."""
        entries = [entry for entry in self._entries if entry.job == job.name]
        return entries[-1] if entries and self._is_current(entries[-1], job) else None

    def failures(self, job: Job) -> list[Entry]:
        """All failures of the job with the current inputs. A later success doesn't explain them."""
        failed = [entry for entry in self._entries if entry.job == job.name and entry.failed]
        return [entry for entry in failed if self._is_current(entry, job)]

    def state(self, job: Job) -> str:
        """Why the job has no current success, or `passed`."""
        if entry := self.current(job):
            return entry.outcome
        return "inputs have changed" if any(entry.job == job.name for entry in self._entries) else "not run"

    def _is_current(self, entry: Entry, job: Job) -> bool:
        return entry.inputs != "" and entry.inputs == self._inputs.digest(job)
