#!/usr/bin/env python3
"""Builds everything once, and runs test programs side by side.

    run.py                            the quick tier, as `make test` does
    run.py --tier ci                  what .ci/run adds to it
    run.py python c                   these parts of both tiers
    run.py valgrind sim               these jobs, of any tier
    run.py --pauses --repeat 20 -- COMMAND...
                                      any command, while some of its processes are paused; it builds nothing

target/tests has the output of each job. Its folder `failed` keeps that of every failure, and record.jsonl all results.
`make test-release` doesn't repeat a job whose inputs are unchanged. With CI=true, a skipped test fails the run.
"""

import argparse
import fcntl
import os
import subprocess
import sys
from collections.abc import Sequence
from contextlib import closing
from dataclasses import replace
from pathlib import Path

import parts
from rig.paths import ROOT, TARGET
from runner.causes import causes
from runner.counts import Count
from runner.inputs import Inputs
from runner.jobs import Job, Outcome, Result
from runner.keeper import Keeper, end_quietly_on_signals
from runner.launch import Launcher
from runner.record import Record
from runner.schedule import Room
from runner.selection import TIERS, Selection
from runner.session import describe, run_all
from runner.watchdog import PATIENCE

LOGS = TARGET / "tests"
TOOLS = ("make", "cargo", "cc", "c23", "c++", "cmake", "openssl", "python", "venv")


def arguments(words: Sequence[str]) -> argparse.Namespace:
    listed = "parts:\n" + "\n".join(f"  {part:<9} {what}" for part, what in parts.PARTS.items())
    parser = argparse.ArgumentParser(
        description=__doc__, epilog=listed, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument("names", nargs="*", metavar="NAME", help="a part or a job")
    parser.add_argument("--tier", action="append", default=[], choices=TIERS, help="can be given several times")
    parser.add_argument("--list", action="store_true", help="build, and list the jobs with their recorded results")
    parser.add_argument("--again", action="store_true", help="ignore the results of earlier runs")
    parser.add_argument("--pauses", action="store_true", help="stop a random process of each job now and then")
    parser.add_argument("--repeat", type=int, default=1, metavar="N", help="run N times, or until the first failure")
    parser.add_argument("--jobs", type=int, default=Room.for_this_machine().with_deadlines, help="programs at a time")
    parser.add_argument(
        "--timeout", type=float, default=PATIENCE, help="the seconds of a job's own time without progress that end it"
    )
    end = words.index("--") if "--" in words else len(words)
    options = parser.parse_intermixed_args(words[:end])
    options.command = words[end + 1 :]
    if min(options.repeat, options.jobs, options.timeout) <= 0:
        parser.error("--repeat, --jobs and --timeout must be above 0")
    if options.command and (options.names or options.tier or options.list):
        parser.error("give either jobs or a command")
    return options


def lock_release_tier() -> int:
    """Two runs would do the same jobs in the same folders. A killed run's keeper holds the lock until its jobs have ended."""
    lock = os.open(LOGS / "release.lock", os.O_CREAT | os.O_RDWR, 0o666)
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        print("waiting until another run of the release tier has ended", flush=True)
        fcntl.flock(lock, fcntl.LOCK_EX)
    return lock


def run_command(options: argparse.Namespace, launcher: Launcher) -> bool:
    job = Job("project", "command", options.command, Path.cwd(), has_pauses=options.pauses)
    for number in range(1, options.repeat + 1):
        result = launcher.run(job)
        print(f"[{number:3}/{options.repeat}] {describe(result)}", flush=True)
        if result.outcome != Outcome.PASSED:
            return False
    return True


def list_jobs(selection: Selection, launcher: Launcher, room: Room) -> bool:
    def builds(results: Sequence[Result]) -> list[Job]:
        return [job for job in selection.plan(results) if job.is_build]

    results = run_all(builds, launcher, room, selection.record.add)
    for tier, jobs in selection.known.items():
        for job in filter(selection.chosen.__contains__, jobs):
            print(f"{tier:<8} {job.part:<8} {job.name:<34} {selection.record.state(job)}")
    return all(result.status == 0 for result in results)


def run_jobs(selection: Selection, launcher: Launcher, room: Room) -> bool:
    record = selection.record
    results = run_all(selection.plan, launcher, room, record.add)
    failed = [result for result in results if result.outcome != Outcome.PASSED]
    total = sum((result.count for result in results), Count())
    ran = {result.job.name for result in results}
    for job in selection.chosen:
        if job.name not in ran and selection.is_settled(job) and (entry := record.current(job)):
            print(f"not repeated: {job.name} {entry.outcome} at {entry.ended} with the same inputs")
            total += entry.count

    for result in failed:
        print(f"{result.job.name}: {result.outcome}; its log is {result.log}")
        if result.outcome == Outcome.FAILED:
            # A CI server may keep only the end of the output.
            for line in causes(result.text):
                print(f"    {line}")
    if failed:
        print(f"to repeat the jobs that failed: {command_that_repeats(failed, selection)}")
    elif unknown := selection.unknown_names():
        sys.exit(f"no job or part {', '.join(unknown)}; --list --tier TIER names the jobs of a tier")
    if "release" in selection.tiers and not any(result.job.is_build for result in failed):
        report_release(selection.known["release"], record)
    print(total)
    return not failed and not total.failed


def command_that_repeats(failed: Sequence[Result], selection: Selection) -> str:
    names = [result.job.name for result in failed if not result.job.is_build] or selection.names
    words = [*(["--pauses"] if selection.has_pauses else []), *names]
    if "release" in selection.tiers:
        return f'make test-release JOBS="{" ".join(words)}"'
    return " ".join(["python3 tests/run.py", *(f"--tier {tier}" for tier in selection.tiers), *words])


def report_release(jobs: Sequence[Job], record: Record) -> None:
    for job in jobs:
        for entry in record.failures(job):
            print(f"{job.name} failed at {entry.ended} with the current inputs; its log is {entry.log}")
    missing = [job for job in jobs if record.state(job) != Outcome.PASSED]
    print(f"the release tier: {len(jobs) - len(missing)} of {len(jobs)} jobs have passed with the current inputs")
    for state in sorted({record.state(job) for job in missing}):
        print(f"    still missing, {state}:", *(job.name for job in missing if record.state(job) == state))
    if any(record.state(job) == Outcome.FAILED for job in missing):
        print("    a job that has failed runs again when its inputs change, or with: make test-release JOBS=NAME")


def main() -> int:
    options = arguments(sys.argv[1:])
    # The jobs can't reach the job server of a make that has started this program.
    os.environ.pop("MAKEFLAGS", None)
    if "release" in options.tier:
        # Otherwise the record would take a skipped job for one that has passed.
        os.environ["CI"] = "true"
    end_quietly_on_signals()
    if not options.command and subprocess.call(["sh", ROOT / "packaging/scripts/needs.sh", *TOOLS]):
        return 1
    LOGS.mkdir(parents=True, exist_ok=True)
    locks = [lock_release_tier()] if "release" in options.tier and not options.list else []

    with closing(Keeper(locks)) as keeper:
        launcher = Launcher(LOGS, keeper, options.timeout)
        if options.command:
            return int(not run_command(options, launcher))
        print("building the libraries and their tests; the first time takes some minutes", flush=True)
        record = Record(LOGS / "record.jsonl", Inputs(ROOT))
        may_reuse = not options.again and options.repeat == 1
        selection = Selection(parts.catalogue, record, options.tier, options.names, may_reuse, options.pauses)
        room = replace(Room.for_this_machine(), with_deadlines=options.jobs)
        if options.list:
            return int(not list_jobs(selection, launcher, room))
        return int(not all(run_jobs(selection, launcher, room) for _ in range(options.repeat)))


if __name__ == "__main__":
    sys.exit(main())
