"""A plugin of pytest that gives the released tests the order of events which they assume. It changes none of their checks."""

from __future__ import annotations

import os
import signal
import sys
import time
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import pytest

DEADLINE = 60.0
# Stopped, stopped under a tracer, and ended (proc_pid_stat(5)).
AT_REST = frozenset("TtZX")
# In these tests, one thread sends SIGTERM while the main thread begins an endless wait. If it preempts the main thread
# just after that has released the interpreter's lock, Python never runs the signal's handler.
WITHOUT_PREEMPTION = ("test_after_sigterm_a_handler_can_rely_on_a_background_loop",)

_kill = os.kill


def kill(pid: int, number: int, /) -> None:
    """Like `os.kill`, but after SIGSTOP it waits until the process has stopped.

    Linux wakes one thread for the signal, and the others go on until that thread gets a CPU.
    """
    _kill(pid, number)
    if number == signal.SIGSTOP and pid != os.getpid():
        deadline = time.monotonic() + DEADLINE
        while not states(pid) <= AT_REST:
            if time.monotonic() > deadline:
                raise TimeoutError(f"process {pid} has not stopped within {DEADLINE:.0f} s")
            time.sleep(0.001)


def states(pid: int) -> set[str]:
    """The states of a process's threads. The set is empty if the process has gone, or the system has no /proc."""
    found = set()
    with suppress(FileNotFoundError, ProcessLookupError):
        for thread in Path(f"/proc/{pid}/task").iterdir():
            with suppress(FileNotFoundError, ProcessLookupError):
                found.add((thread / "stat").read_bytes().rpartition(b")")[2].split()[0].decode())
    return found


def pytest_configure() -> None:
    os.kill = kill


def pytest_runtest_setup(item: pytest.Item) -> None:
    # Processes inherit the policy. With SCHED_BATCH, a thread that wakes up doesn't preempt the running one (sched(7)).
    if sys.platform == "linux" and os.sched_getscheduler(0) in (os.SCHED_OTHER, os.SCHED_BATCH):
        policy = os.SCHED_BATCH if item.name.startswith(WITHOUT_PREEMPTION) else os.SCHED_OTHER
        os.sched_setscheduler(0, policy, os.sched_param(0))
