#!/usr/bin/env python3
"""Builds everything once, and runs test programs side by side.

    run.py                  the quick tier, as `make test` does
    run.py --tier ci        what .ci/run adds to it
    run.py python c         these parts of both tiers
    run.py valgrind sim     these jobs, of any tier

The output of each job is kept in target/tests. With CI=true, a skipped test fails the run.
"""

from __future__ import annotations

import argparse
import os
import subprocess
import sys
import threading
import time
from collections.abc import Sequence
from concurrent.futures import Future, ThreadPoolExecutor, wait

import parts
from counts import SKIPPED, Count
from environment import for_tests
from jobs import LOGS, ROOT, Job, Result, forward_signals, run
from programs import build_all, build_quick

# The tiers, and the seconds after which one of their jobs counts as hanging, even on a busy machine.
TIERS = {"quick": 900, "ci": 2700, "release": 6 * 3600}


class Runner:
    """Runs jobs, and prints each result as soon as it is known."""

    def __init__(self, total: int, at_a_time: int) -> None:
        self.results: list[Result] = []
        self._total = total
        self._at_a_time = at_a_time
        self._running: list[str] = []
        self._begun = time.monotonic()
        self._lock = threading.Lock()

    def run(self, jobs: Sequence[Job], limit: float) -> None:
        foreground = [job for job in jobs if not job.background]
        background = [job for job in jobs if job.background]
        unfinished: list[Future[None]] = []
        # On a slow machine, a background job gets hardly any CPU time until the others have ended.
        idle_limit = 2 * limit
        with ThreadPoolExecutor(self._at_a_time) as pool, ThreadPoolExecutor(self._at_a_time) as idle:
            for stage in sorted({job.stage for job in jobs}):
                unfinished += [idle.submit(self._run_lane, lane, idle_limit) for lane in lanes(background, stage)]
                self._wait([pool.submit(self._run_lane, lane, limit) for lane in lanes(foreground, stage)])
            self._wait(unfinished)

    def _wait(self, started: Sequence[Future[None]]) -> None:
        while wait(started, timeout=30).not_done:
            with self._lock:
                seconds = time.monotonic() - self._begun
                print(f"        running after {seconds:.0f} s: {', '.join(self._running)}", flush=True)
        for lane in started:
            lane.result()

    def _run_lane(self, lane: Sequence[Job], limit: float) -> None:
        for job in lane:
            with self._lock:
                self._running.append(job.name)
            result = run(job, limit)
            with self._lock:
                self._running.remove(job.name)
                self.results.append(result)
                self._print(result)

    def _print(self, result: Result) -> None:
        job, tests = result.job, result.count
        word = "FAILED" if tests.failed else "skips" if tests.skipped else "ok"
        times = f"{result.seconds:4.0f} s, {result.processor:3.0f} s of CPU"
        print(f"[{len(self.results):2}/{self._total}] {word:<6} {job.name:<34} {times}  {tests}")
        if tests.failed:
            print(f"\n--- {job.name} ended with status {result.status}; this is {result.log}\n{result.text}")
        elif tests.skipped:
            for line in sorted(set(SKIPPED.findall(result.text))):
                print(f"        {line}")
        sys.stdout.flush()


def lanes(jobs: Sequence[Job], stage: int) -> list[list[Job]]:
    """Groups the jobs of a stage. The longest lanes come first, so that none is left alone at the end."""
    found: dict[str, list[Job]] = {}
    for job in jobs:
        if job.stage == stage:
            found.setdefault(job.lane or job.name, []).append(job)
    return sorted(found.values(), key=lambda lane: -sum(job.seconds for job in lane))


def build(tiers: Sequence[str]) -> dict[str, list[Job]]:
    """Builds what these tiers need while pip installs their tools, and returns their jobs."""
    is_quick = set(tiers) == {"quick"}
    print("building the libraries and their tests; the first time takes some minutes", flush=True)
    with subprocess.Popen(parts.python("quick-tools" if is_quick else "tools"), env=for_tests(os.environ)):
        programs = build_quick()
        others = [] if is_quick else [program for program in build_all() if program not in programs]
    jobs = {
        "quick": map(parts.with_prefix, parts.quick(programs)),
        "ci": parts.ci(programs, others),
        "release": parts.release([*programs, *others]),
    }
    return {tier: list(jobs[tier]) for tier in TIERS if tier in tiers}


def select(names: Sequence[str], tiers: Sequence[str]) -> dict[str, list[Job]]:
    """The jobs that the command line asks for, by tier."""
    if not names:
        return build(tiers or ["quick"])
    found = build(tiers or list(TIERS))
    whole_parts = tiers or ["quick", "ci"]
    for tier, jobs in found.items():
        jobs[:] = [job for job in jobs if job.name in names or (job.part in names and tier in whole_parts)]
    if unknown := set(names) - {name for jobs in found.values() for job in jobs for name in (job.name, job.part)}:
        sys.exit(f"no job or part {', '.join(sorted(unknown))}; --list --tier TIER names the jobs of a tier")
    return found


def has_failed(result: Result) -> bool:
    """In CI a skip is a failure, unless the job expects it or the processor lacks an instruction."""
    is_strict = os.environ.get("CI") == "true" and not result.job.may_skip
    excused = sum("this processor has no" in line for line in SKIPPED.findall(result.text))
    return result.count.failed > 0 or (is_strict and result.count.skipped > excused)


def arguments() -> argparse.Namespace:
    listed = "parts:\n" + "\n".join(f"  {part:<9} {what}" for part, what in parts.PARTS.items())
    parser = argparse.ArgumentParser(
        description=__doc__, epilog=listed, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("names", nargs="*", metavar="NAME", help="a part or a job")
    parser.add_argument("--tier", action="append", default=[], choices=TIERS, help="can be given several times")
    parser.add_argument("--list", action="store_true", help="build, and list the jobs without running them")
    # A container may get only some of the host's cores.
    cores = len(os.sched_getaffinity(0)) if sys.platform == "linux" else os.cpu_count() or 1
    parser.add_argument("--jobs", type=int, default=2 * cores + 2, help="programs at a time")
    parser.add_argument("--timeout", type=float, help="seconds after which a job is killed")
    return parser.parse_args()


def main() -> int:
    options = arguments()
    os.chdir(ROOT)
    # The jobs can't reach the job server of a make that has started this program.
    os.environ.pop("MAKEFLAGS", None)
    forward_signals()
    LOGS.mkdir(parents=True, exist_ok=True)

    selected = select(options.names, options.tier)
    if options.list:
        print("\n".join(f"{tier:<8} {job.part:<8} {job.name}" for tier, jobs in selected.items() for job in jobs))
        return 0
    rounds = dict(selected)
    if "quick" in rounds and "ci" in rounds:
        rounds["ci"] = parts.together(rounds.pop("quick"), rounds["ci"])
    runner = Runner(sum(map(len, rounds.values())), options.jobs)
    for tier, jobs in rounds.items():
        runner.run(jobs, options.timeout or TIERS[tier])

    failed = [result.job.name for result in runner.results if has_failed(result)]
    if failed:
        tiers = " ".join(f"--tier {tier}" for tier, jobs in selected.items() if jobs)
        print(f"to repeat the jobs that failed: python3 tests/run.py {tiers} {' '.join(failed)}")
    print(sum((result.count for result in runner.results), Count()))
    return int(bool(failed))


if __name__ == "__main__":
    sys.exit(main())
