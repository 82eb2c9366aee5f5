"""Stopped processes: those that a test freezes, and those that a busy machine pauses."""

import os
import signal
import subprocess
import sys
from contextlib import suppress
from pathlib import Path

from support import eventually

PAUSED = "the process was paused"


def freeze(pid: int) -> None:
    """Stops a process, and waits until it has stopped."""
    os.kill(pid, signal.SIGSTOP)
    await_stop(pid)


def await_stop(pid: int) -> None:
    """Waits for all threads of a process. They can still respond after SIGSTOP was sent."""
    eventually(lambda: _states(pid) == {"T"}, f"process {pid} has stopped")


def _states(pid: int) -> set[str]:
    if sys.platform != "linux":
        return {subprocess.check_output(["ps", "-o", "stat=", "-p", str(pid)], text=True).strip()[:1]}
    states = set()
    for thread in Path(f"/proc/{pid}/task").iterdir():
        # The thread may have ended meanwhile.
        with suppress(FileNotFoundError, ProcessLookupError):
            states.add((thread / "stat").read_text().rpartition(")")[2].split()[0])
    return states


def without_pauses(output: str) -> str:
    """Leaves out the warnings about a paused process, which no test can prevent."""
    return "".join(line for line in output.splitlines(keepends=True) if PAUSED not in line)


def assert_quiet(*logs: str) -> None:
    """The logs must be empty, except for warnings about a paused process."""
    rest = [text for text in map(without_pauses, logs) if text]
    assert not rest, "\n".join(rest)
