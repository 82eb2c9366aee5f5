"""Graceful exit on signals."""

import signal
import sys
from types import FrameType

__all__ = ["exit_on_signals"]

_LAST = {
    ("multiprocessing.util", "_exit_function"),
    (f"{__package__}._lifecycle", "_at_exit"),
    (f"{__package__}._lifecycle", "_leave_gracefully"),
}
"""Functions that run when the process is already exiting."""
_LONG = {("threading", "_shutdown"), ("multiprocessing.process", "join")}
"""Functions that wait, during the exit, for threads and processes that may never end."""

_came = False
"""Whether a signal has arrived."""


def exit_on_signals(*signals: int) -> None:
    """Makes SIGTERM and SIGHUP, or the given signals, end the program like `sys.exit()`.

    By default they kill Python, and the other members report a failure. With this call, `with` blocks, `finally` and
    `atexit` run, and every open node leaves its pools. A second signal cuts that short. Ignored signals, such as SIGHUP
    under `nohup`, stay ignored.

    Call it in the main thread before you create the node, and in each worker process that has its own node.
    """
    for number in signals or (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) is not signal.SIG_IGN:
            signal.signal(number, _exit)


def _exit(number: int, frame: FrameType | None) -> None:
    global _came
    is_first, _came = not _came, True
    # `multiprocessing.Pool.terminate()` lets workers end, and sends SIGTERM while they do so. An exception would then
    # interrupt the leave.
    if not (is_first and _ends(frame)):
        sys.exit()


def _ends(frame: FrameType | None) -> bool:
    """Whether the process is already exiting, and isn't waiting for anything."""
    while frame is not None:
        function = frame.f_globals.get("__name__"), frame.f_code.co_name
        if function in _LAST or function in _LONG:
            return function in _LAST
        frame = frame.f_back
    return False
