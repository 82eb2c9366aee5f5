"""Stopped processes: those that a test freezes, and those that a busy machine pauses."""

import os
import signal
import sys
from collections.abc import Collection
from contextlib import suppress
from pathlib import Path

from .commands import run
from .waiting import eventually

# A busy machine causes this warning.
PAUSED = "the process was paused"


def freeze(*pids: int, may_end: bool = False) -> None:
    """Returns when the processes stand still. On a busy machine, their threads run for a while after the signal."""
    for pid in pids:
        os.kill(pid, signal.SIGSTOP)
    for pid in pids:
        await_stop(pid, may_end)


def await_stop(pid: int, may_end: bool = False) -> None:
    """Waits until all threads of the process have stopped."""
    eventually(lambda: is_frozen(pid) if may_end else _states(pid) == {"T"}, f"process {pid} has stopped")


def is_frozen(pid: int) -> bool:
    """Whether no thread of the process can run."""
    return _states(pid) <= {"T", "Z", "X"}


def _states(pid: int) -> set[str]:
    if sys.platform != "linux":
        return set(run("ps", "-o", "stat=", "-p", str(pid), check=False).strip()[:1])
    states = set()
    for thread in Path(f"/proc/{pid}/task").glob("*"):
        # The thread may have ended meanwhile.
        with suppress(FileNotFoundError, ProcessLookupError):
            states.add((thread / "stat").read_text().rpartition(")")[2].split()[0])
    return states


def without_pauses(output: str) -> str:
    """Leaves out the warnings about a paused process, which no test can prevent."""
    return "".join(line for line in output.splitlines(keepends=True) if PAUSED not in line)


def assert_quiet(*logs: str, allowed: Collection[str] = (), source: str = "a process") -> None:
    """The logs are empty, except for lines with the allowed texts, and for the warning about a paused process."""
    lines = [line for log in logs for line in without_pauses(log).splitlines()]
    rest = [line for line in lines if not any(text in line for text in allowed)]
    assert not rest, "\n".join([f"{source} has printed:", *rest])
