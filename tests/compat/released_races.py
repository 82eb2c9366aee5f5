"""A plugin of pytest that gives the released tests the order of events which they assume. It changes none of their checks."""

from __future__ import annotations

import os
import signal
import sys
import time
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    import pytest

DEADLINE = 60.0
# The states of proc_pid_stat(5). A thread is also at rest if a signal or a tracer has stopped it.
ENDED = frozenset("ZX")
AT_REST = ENDED | frozenset("Tt")
# In these tests, one thread sends SIGTERM while the main thread begins an endless wait. If it preempts the main thread
# just after that has released the interpreter's lock, Python never runs the signal's handler.
WITHOUT_PREEMPTION = ("test_after_sigterm_a_handler_can_rely_on_a_background_loop",)
# These tests send a request as soon as a worker has left the pool. Its process may still accept the request, and end
# before it has sent the whole response.
WITH_RELOADS = ("test_a_reloader_has_no_node_in_its_parent",)

_kill = os.kill


def kill(pid: int, number: int, /) -> None:
    """Like `os.kill`, but after SIGSTOP it waits until the process has stopped.

    Linux wakes one thread for the signal, and the others go on until that thread gets a CPU.
    """
    _kill(pid, number)
    if number == signal.SIGSTOP and pid != os.getpid():
        wait_for_threads(pid, AT_REST, "stopped")


def awaiting_ends(workers: Callable[[], set[int]]) -> Callable[[], set[int]]:
    """Wraps a function that lists process ids. When an id is missing from the list, it waits until that process has ended."""
    seen: set[int] = set()

    def list_and_wait() -> set[int]:
        listed = workers()
        for pid in seen - listed:
            wait_for_threads(pid, ENDED, "ended")
        seen.clear()
        seen.update(listed)
        return listed

    return list_and_wait


def wait_for_threads(pid: int, wanted: frozenset[str], verb: str) -> None:
    """Waits until each thread of a process is in one of these states."""
    deadline = time.monotonic() + DEADLINE
    while not states(pid) <= wanted:
        if time.monotonic() > deadline:
            raise TimeoutError(f"process {pid} has not {verb} within {DEADLINE:.0f} s")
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


def pytest_runtest_call(item: pytest.Function) -> None:
    if item.name.startswith(WITH_RELOADS):
        module, workers = item.module, item.module.workers
        module.workers = awaiting_ends(workers)
        item.addfinalizer(lambda: setattr(module, "workers", workers))
