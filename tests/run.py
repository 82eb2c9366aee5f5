#!/usr/bin/env python3
"""Builds everything once, then runs the tests, several programs side by side: run.py [PART ...]

Each part gets one line with its result and time; the whole text of what failed follows. `tests/parts.py` says what the
parts run. All output is kept in target/tests.
"""

from __future__ import annotations

import argparse
import os
import re
import subprocess
import sys
import threading
import time
from collections.abc import Iterable
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from pathlib import Path

from parts import PARTS, ROOT, TARGET, Job, build, build_quick, build_rust, jobs, quick_jobs

# What the runners of each language say at their end.
PASSED = re.compile(
    r"^test result: \w+\. (\d+) passed|^(?:=+ )?(?:\d+ \w+, )*(\d+) passed\b|^Ran (\d+) tests? in", re.MULTILINE
)
SKIPPED = re.compile(r"^.*\bSKIPPED\b.*$", re.MULTILINE)


@dataclass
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
    def passed(self) -> int:
        """How many tests passed; a job without a count is one test."""
        found = [int(next(filter(None, match))) for match in PASSED.findall(self.text) if any(match)]
        return sum(found) if found else int(self.status == 0)


def run(job: Job) -> Result:
    """Runs a job with its output in a file."""
    log = TARGET / "tests" / f"{job.part}-{job.name}.log"
    begun = time.monotonic()
    with log.open("wb") as out:
        process = subprocess.Popen(
            [str(word) for word in job.command],
            stdin=subprocess.DEVNULL,
            stdout=out,
            stderr=subprocess.STDOUT,
            cwd=job.folder,
            env={**os.environ, **job.environment},
        )
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
    processor = usage.ru_utime + usage.ru_stime
    return Result(job, process.returncode, time.monotonic() - begun, processor, log)


@dataclass
class Report:
    """Tells how each part ends, as soon as its last job has."""

    left: dict[str, int]
    begun: float = field(default_factory=time.monotonic)
    results: list[Result] = field(default_factory=list)
    lock: threading.Lock = field(default_factory=threading.Lock)

    def add(self, result: Result) -> None:
        with self.lock:
            self.results.append(result)
            self.left[result.job.part] -= 1
            if not self.left[result.job.part]:
                self._tell(result.job.part)

    def _tell(self, part: str) -> None:
        mine = [result for result in self.results if result.job.part == part]
        failed = [result for result in mine if result.status]
        seconds, word = time.monotonic() - self.begun, "FAILED" if failed else "ok"
        passed = sum(result.passed for result in mine)
        print(f"{part:<12} {word:<6} {passed:>5} passed   at {seconds:4.0f} s", flush=True)
        for line in sorted({line.strip() for result in mine for line in SKIPPED.findall(result.text)}):
            print(f"    {line}")
        for result in failed:
            words = " ".join(map(str, result.job.command))
            print(f"\n--- {result.job.name} ended with {result.status}: {words}\n{result.text}", flush=True)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument(
        "parts", nargs="*", metavar="PART", help="; ".join(f"{part}: {what}" for part, what in PARTS.items())
    )
    parser.add_argument("--without", action="append", default=[], choices=PARTS, metavar="PART", help="skip a part")
    parser.add_argument("--jobs", type=int, default=2 * (os.cpu_count() or 1), help="programs at a time")
    parser.add_argument("--times", action="store_true", help="tell the time of each program at the end")
    parser.add_argument("--build-only", action="store_true", help="build the Rust programs, but run no test")
    parser.add_argument(
        "--quick", action="store_true", help="the linters, and the tests without network and other languages"
    )
    options = parser.parse_args()
    if wrong := set(options.parts) - set(PARTS):
        parser.error(f"no part {', '.join(sorted(wrong))}; there are {', '.join(PARTS)}")
    (TARGET / "tests").mkdir(parents=True, exist_ok=True)

    if options.build_only:
        build_rust()
        return 0
    begun = time.monotonic()
    found = quick_jobs(build_quick()) if options.quick else jobs(build())
    wanted = [job for job in found if job.part in (options.parts or PARTS) and job.part not in options.without]
    if not wanted:
        parser.error("nothing to run: with --quick there are lint and core, without it all but lint")
    print(f"built in {time.monotonic() - begun:.0f} s", flush=True)
    report = Report({part: sum(job.part == part for job in wanted) for part in PARTS})
    # The long ones first, so that none is left alone at the end.
    with ThreadPoolExecutor(options.jobs) as pool:
        for job in sorted(wanted, key=lambda job: (not job.first, -job.seconds)):
            result = pool.submit(run, job)
            result.add_done_callback(lambda done: report.add(done.result()))
            if job.first:
                result.result()
    if options.times:
        tell_times(report.results)
    failed = sum(1 for result in report.results if result.status)
    print(f"tests: {sum(result.passed for result in report.results)} passed, {failed} failed")
    return int(failed > 0 or len(report.results) < len(wanted))


def tell_times(results: Iterable[Result]) -> None:
    """One line a program, first those that use the most processor time."""
    for result in sorted(results, key=lambda result: -result.processor):
        times = f"{result.seconds:6.1f} s, {result.processor:6.1f} s of processor time"
        print(f"{times}  {result.job.part}-{result.job.name}")


if __name__ == "__main__":
    os.chdir(ROOT)
    sys.exit(main())
