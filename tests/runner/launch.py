"""Runs one job, with its output in a file."""

import os
import shutil
import signal
import subprocess
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, replace
from pathlib import Path
from typing import IO

from runner import pauses, processes, stacks
from runner.environment import for_tests
from runner.jobs import Job, Outcome, Priority, Result
from runner.keeper import Keeper
from runner.watchdog import PATIENCE, Watchdog

_PREFIXES = {
    Priority.HIGH: ["nice", "-n", "-5"] if os.geteuid() == 0 else [],
    Priority.NORMAL: [],
    Priority.LOW: ["nice", "-n", "10"],
    # Linux's SCHED_IDLE ranks below every nice value (sched(7)).
    Priority.IDLE: ["chrt", "--idle", "0"] if shutil.which("chrt") else ["nice", "-n", "19"],
}


@dataclass
class Launcher:
    """Runs jobs, which may be on several threads at once."""

    logs: Path
    keeper: Keeper
    patience: float = PATIENCE
    # The latest new line of any job.
    latest: str = ""

    def run(self, job: Job) -> Result:
        """The log begins in the folder `failed`, and moves out if the job passes. So a killed runner loses no failure."""
        kept = self.logs / "failed" / f"{time.strftime('%Y%m%d-%H%M%S')}-{job.name}-{os.urandom(2).hex()}.log"
        kept.parent.mkdir(parents=True, exist_ok=True)
        usual = self.logs / f"{job.part}-{job.name}.log"
        with kept.open("a", encoding="utf-8", errors="backslashreplace", buffering=1) as log:
            link = kept.with_suffix(".link")
            link.symlink_to(kept.relative_to(self.logs))
            link.replace(usual)
            result = self._run(job, kept, log)
        if result.outcome != Outcome.PASSED:
            return result
        kept.replace(usual)
        return replace(result, log=usual)

    def _run(self, job: Job, path: Path, log: IO[str]) -> Result:
        if missing := [program for program in job.needs if not shutil.which(program)]:
            print(f"SKIPPED {job.name}: needs {', '.join(missing)}", file=log)
            return Result(job, 0, path)
        begun = time.monotonic()
        try:
            process = subprocess.Popen(
                [*_PREFIXES[job.priority], *job.command],
                stdin=subprocess.DEVNULL,
                stdout=log,
                stderr=subprocess.STDOUT,
                cwd=job.folder,
                env={**for_tests(os.environ), "GOSSIP_TEST_SKIPS": "1", **job.environment},
                process_group=0,
            )
        except OSError as error:
            print(f"{job.name} cannot start: {error}", file=log)
            return Result(job, 127, path)

        group, ended = process.pid, threading.Event()
        self.keeper.add(group)
        watchdog = Watchdog(group, path, self.patience)
        with ThreadPoolExecutor(2) as threads:
            hang = threads.submit(self._watch, job, group, watchdog, ended, log)
            paused = threads.submit(pauses.pause_until, ended, group) if job.has_pauses else None
            _, status, usage = os.wait4(group, 0)
            process.returncode = os.waitstatus_to_exitcode(status)
            ended.set()
        self.keeper.remove(group)
        return Result(
            job,
            # A parent may ignore the end of the child that has hung.
            process.returncode or int(hang.result()),
            path,
            seconds=time.monotonic() - begun,
            cpu_seconds=usage.ru_utime + usage.ru_stime,
            silence=watchdog.longest_silence,
            has_hung=hang.result(),
            pauses=paused.result() if paused else 0,
        )

    def _watch(self, job: Job, group: int, watchdog: Watchdog, ended: threading.Event, log: IO[str]) -> bool:
        """Ends the job if it hangs, and returns whether it did."""
        while not ended.wait(watchdog.interval):
            former = watchdog.output.latest
            if reason := watchdog.check():
                _end_hanging(f"{job.name} hangs: it {reason}", former, group, log)
                return True
            if watchdog.output.latest != former:
                self.latest = f"{job.name}: {watchdog.output.latest}"
        return False


def _end_hanging(verdict: str, last_line: str, group: int, log: IO[str]) -> None:
    """Adds to the log where the job was, and ends all of its processes. The verdict comes last, because people read a log from its end."""
    family = processes.family(group)
    try:
        summary = stacks.summary(family)
        # A job that floods its log must not go on while gdb works.
        processes.send(signal.SIGSTOP, family)
        print(f"\n{stacks.native_stacks(family)}", file=log)
        stacks.abort_python(family)
    finally:
        for each in {group, *(process.group for process in family)}:
            processes.signal_family(each, signal.SIGKILL)
    print(f"\n{summary}\n{verdict}. Its last new line was: {last_line or '(none)'}", file=log)
