"""A plugin of pytest for the released tests: `os.kill` returns from SIGSTOP only when the process has stopped.

Linux wakes one thread for the signal, and the others go on until that thread gets a CPU. Some released tests assume that
the process stops at once, and a millisecond is enough to fail them. The plugin gives them that order of events, which
an idle machine gives them too. It changes none of their checks.
"""

import os
import signal
import time
from contextlib import suppress
from pathlib import Path

DEADLINE = 60.0
# Stopped, stopped under a tracer, and ended (proc_pid_stat(5)).
AT_REST = frozenset("TtZX")

_kill = os.kill


def kill(pid: int, number: int, /) -> None:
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
