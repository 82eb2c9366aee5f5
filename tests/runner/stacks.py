"""Finds out where the processes of a job that hangs are."""

import re
import resource
import shutil
import signal
import subprocess
import sys
import time
from contextlib import suppress

from runner import processes
from runner.processes import Task

# gdb needs some seconds for each process.
_TRACED_MAX = 6
_GDB_SETTINGS = ["-iex", "set debuginfod enabled off", "-iex", "set print frame-arguments none"]
_GDB = ["gdb", "-nx", "-batch", *_GDB_SETTINGS, "-ex", "thread apply all backtrace 25"]
_STATES = {"R": "running", "D": "waiting for a disk", "S": "sleeping", "T": "stopped", "t": "stopped", "Z": "ended"}


def native_stacks(family: list[Task]) -> str:
    """The stacks that gdb prints, if it is installed and may attach."""
    if not shutil.which("gdb"):
        return "with gdb installed, this log would have the stacks of C and Rust\n"
    workers = processes.childless(family)
    traced = [*(each for each in family if each.thread_count > 1 and each not in workers), *workers]
    text = ""
    for process in traced[-_TRACED_MAX:]:
        with suppress(subprocess.TimeoutExpired):
            command = [*_GDB, "-p", str(process.id)]
            ended = subprocess.run(command, stdin=subprocess.DEVNULL, capture_output=True, timeout=120, check=False)
            lines = re.findall(r"(?m)^(?:Thread \d|#\d|ptrace:).*\n", (ended.stdout + ended.stderr).decode("latin-1"))
            text += f"\nthe stacks of process {process.id}, {process.name}:\n{''.join(lines)}"
    return text


def summary(family: list[Task]) -> str:
    """Each process with its threads. Rust's test harness names a thread after its test, but Linux keeps only 15 bytes."""
    lines = []
    for process in family:
        command = process.read("cmdline").replace("\0", " ").replace("\n", " ")[:200]
        lines.append(f"process {process.id}: {command}")
        for thread in process.threads():
            place = thread.read("wchan").strip("0")
            state = _STATES.get(thread.state, thread.state)
            lines.append(f"    thread {thread.name}: {state}{f' in {place}' if place else ''}")
    return "".join(f"{line}\n" for line in lines)


def abort_python(family: list[Task]) -> None:
    """Ends the Python processes with SIGABRT. Those with `faulthandler`, as under pytest, first print their stacks."""
    # Children come first, because the end of a parent may end its PID namespace before they have printed anything.
    while youngest := processes.childless(family):
        _abort([process for process in youngest if process.name.startswith(("python", "pytest"))])
        family = [process for process in family if process not in youngest]


def _abort(pythons: list[Task]) -> None:
    for process in pythons:
        if sys.platform == "linux":
            with suppress(OSError):
                resource.prlimit(process.id, resource.RLIMIT_CORE, (0, 0))
    processes.send(signal.SIGABRT, pythons)
    processes.send(signal.SIGCONT, pythons)
    # The first process of a PID namespace prints its stack, but doesn't end.
    end = time.monotonic() + 10
    while any(map(_is_alive, pythons)) and time.monotonic() < end:
        time.sleep(0.02)


def _is_alive(process: Task) -> bool:
    now = processes.task_at(process.folder)
    return now is not None and now.state != "Z"
