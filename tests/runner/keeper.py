"""Ends the running jobs when the runner ends, even by SIGKILL.

The keeper is a process of its own. It reads the process groups of the jobs from a pipe, which the kernel closes when the
runner ends.
"""

import os
import signal
import subprocess
import sys
import time
from collections.abc import Sequence

from rig.paths import ROOT

from runner import processes

# The jobs get this many seconds to clean up after SIGTERM.
GRACE = 5


class Keeper:
    """The runner's end of the pipe. The keeper holds the file descriptors `held` until the jobs have ended."""

    def __init__(self, held: Sequence[int] = ()) -> None:
        # In a session of its own, it survives a signal to the runner's process group.
        self._process = subprocess.Popen(
            [sys.executable, "-E", "-m", "runner.keeper"],
            cwd=ROOT / "tests",
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            bufsize=0,
            pass_fds=held,
            start_new_session=True,
        )

    def add(self, group: int) -> None:
        self._send(group)

    def remove(self, group: int) -> None:
        self._send(-group)

    def close(self) -> None:
        self._process.communicate()

    def _send(self, number: int) -> None:
        assert self._process.stdin
        self._process.stdin.write(b"%d\n" % number)


def end_quietly_on_signals() -> None:
    """Lets Ctrl-C end the runner without a traceback. The keeper then ends the jobs."""

    def end(number: int, _: object) -> None:
        signal.signal(number, signal.SIG_DFL)
        os.kill(os.getpid(), number)

    # A shell lets background commands ignore these two. With a handler here, the jobs get the default action back.
    for number in (signal.SIGINT, signal.SIGQUIT):
        signal.signal(number, end)


def main() -> None:
    groups = set()
    for number in map(int, sys.stdin):
        if number > 0:
            groups.add(number)
        else:
            groups.discard(-number)

    # A process in another group is found only while its parent lives, so its group is noted first.
    groups |= {process.group for group in groups for process in processes.family(group)}
    for group in groups:
        processes.signal_family(group, signal.SIGTERM)
        processes.signal_family(group, signal.SIGCONT)
    end = time.monotonic() + GRACE
    while (groups := set(filter(processes.family, groups))) and time.monotonic() < end:
        time.sleep(0.05)
    for group in groups:
        processes.signal_family(group, signal.SIGKILL)


if __name__ == "__main__":
    main()
