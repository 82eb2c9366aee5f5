"""Runs a list of jobs side by side, and prints each result as soon as it is known."""

import os
import time
from collections.abc import Callable, Sequence
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait

from runner import schedule
from runner.counts import SKIPPED
from runner.jobs import Job, Outcome, Result
from runner.launch import Launcher

# The seconds after which the runner says what is running.
_REPORT_INTERVAL = 30
# Of a longer log, only the end is printed.
_PRINTED_CHARACTERS_MAX = 200_000

# The Rust tests are known only when they are built. So the list is made again from the results, whenever a build has ended.
Plan = Callable[[Sequence[Result]], Sequence[Job]]


def run_all(plan: Plan, launcher: Launcher, room: schedule.Room, note: Callable[[Result], None]) -> list[Result]:
    """Calls `note` with each result. A job isn't run if one that it needs has failed."""
    results: list[Result] = []
    passed: dict[str, bool] = {}
    running: dict[Future[Result], Job] = {}
    jobs = plan(results)
    begun = reported = time.monotonic()
    parent = os.getppid()
    threads = ThreadPoolExecutor(room.with_deadlines + 2 * room.others)
    while True:
        while lost := schedule.blocked([job for job in jobs if job.name not in passed], passed):
            for name, cause in lost.items():
                passed[name] = False
                print(f"        not run: {name}, which needs {cause}", flush=True)
        for job in list(schedule.startable(jobs, running.values(), passed, room)):
            running[threads.submit(launcher.run, job)] = job
        if not running:
            break

        for future in wait(running, timeout=0.5, return_when=FIRST_COMPLETED).done:
            job, result = running.pop(future), future.result()
            note(result)
            results.append(result)
            passed[job.name] = result.outcome == Outcome.PASSED
            if job.is_build:
                jobs = plan(results)
            print(f"[{len(results):3}/{len(jobs)}] {describe(result)}", flush=True)
        if running and time.monotonic() > reported + _REPORT_INTERVAL:
            reported = time.monotonic()
            print(f"        running after {reported - begun:.0f} s: {', '.join(job.name for job in running.values())}")
            # The line shows progress to a reader, and to the watchdog of a runner that has started this one.
            print(f"        latest line of {launcher.latest[:110]}\n" if launcher.latest else "", end="", flush=True)
            launcher.latest = ""
        # make can't pass SIGKILL on.
        if "MAKELEVEL" in os.environ and os.getppid() != parent:
            os._exit(1)
    threads.shutdown()
    if stuck := [job.name for job in jobs if job.name not in passed]:
        raise ValueError(f"these jobs wait for each other, or for a job that isn't listed: {', '.join(stuck)}")
    return results


def describe(result: Result) -> str:
    job, tests = result.job, result.count
    word = "FAILED" if tests.failed else "skips" if tests.skipped else "ok"
    times = f"{result.seconds:4.0f} s, {result.cpu_seconds:3.0f} s of CPU"
    text = f"{word:<6} {job.name:<34} {times}"
    if not job.is_build:
        text += f"  {tests}"
    if job.has_pauses:
        text += f"; {result.pauses} pauses"
    if tests.failed:
        printed = result.text[-_PRINTED_CHARACTERS_MAX:]
        return f"{text}\n\n--- {job.name} ended with status {result.status}; its log is {result.log}\n{printed}"
    return "\n        ".join([text, *sorted(set(SKIPPED.findall(result.text)))])
