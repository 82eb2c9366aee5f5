"""Decides which jobs may start. If several may start, the first in the list wins."""

import os
import sys
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass

from runner.jobs import Job, Priority


@dataclass(frozen=True)
class Room:
    """How many jobs may run at a time."""

    # Those with deadlines in real time. They mostly wait, so there are more of them than cores.
    with_deadlines: int
    # Those of each lower priority. Most of them can use all cores.
    others: int
    # Those with a high priority, which also count as jobs with deadlines. Each starts many processes, so
    # several of them would starve each other.
    with_high_priority: int = 1

    @staticmethod
    def for_this_machine() -> Room:
        # A container may get only some of the host's cores.
        cores = len(os.sched_getaffinity(0)) if sys.platform == "linux" else os.cpu_count() or 1
        return Room(2 * cores + 2, cores + 1, max(1, cores // 2))

    def admits(self, job: Job, running: Collection[Job]) -> bool:
        equals = sum(other.priority == job.priority for other in running)
        if job.priority == Priority.HIGH and equals >= self.with_high_priority:
            return False
        if _has_deadlines(job):
            return sum(map(_has_deadlines, running)) < self.with_deadlines
        return equals < self.others


def _has_deadlines(job: Job) -> bool:
    return job.priority in (Priority.HIGH, Priority.NORMAL)


def blocked(waiting: Sequence[Job], passed: Mapping[str, bool]) -> dict[str, str]:
    """The jobs that can never start, each with the job that has failed. `passed` has the jobs that have ended."""
    return {job.name: name for job in waiting for name in job.after if passed.get(name) is False}


def startable(jobs: Sequence[Job], running: Collection[Job], passed: Mapping[str, bool], room: Room) -> Iterator[Job]:
    """The jobs of the list that can start now, beside those that are running."""
    busy = {job.name: job for job in running}
    earlier: list[Job] = []
    for job in jobs:
        if job.name in passed:
            continue
        if job.name not in busy and all(map(passed.get, job.after)) and room.admits(job, busy.values()):
            if not any(_exclude_each_other(job, other) for other in (*earlier, *busy.values())):
                busy[job.name] = job
                yield job
        earlier.append(job)


def _exclude_each_other(job: Job, other: Job) -> bool:
    if job.lane and job.lane == other.lane:
        return True
    return (job.alone or other.alone) and Priority.IDLE not in (job.priority, other.priority)


def with_prerequisites(chosen: Sequence[Job], jobs: Sequence[Job]) -> list[Job]:
    """The chosen jobs and all that they need, in the order of `jobs`."""
    by_name = {job.name: job for job in jobs}
    names = [job.name for job in chosen]
    for name in names:
        names.extend(each for each in by_name[name].after if each not in names)
    return [job for job in jobs if job.name in names]
