"""Graceful exit on signals."""

import signal
from collections.abc import Callable
from math import inf
from types import FrameType
from weakref import ref

from .._base.lazy import finish_imports
from .._base.wait import monotonic

__all__ = ["exit_on_signals"]

_EXIT_FUNCTIONS = {
    ("multiprocessing.util", "_exit_function"),
    (f"{__package__}.lifecycle", "_at_exit"),
    (f"{__package__}.lifecycle", "_leave_gracefully"),
}
"""Functions that run when the process is already exiting."""
_JOIN_FUNCTIONS = {("threading", "_shutdown"), ("multiprocessing.process", "join")}
"""Functions that wait, during the exit, for threads and processes that may never end."""

_REPEAT_WINDOW = 1.0
"""Seconds within which a further signal counts as a copy of the first. Launchers such as `uv run` repeat signals."""


class _Exit(SystemExit):
    """Unlike `SystemExit`, it allows a weak reference."""


_first_signal_at = -inf
"""When the first signal arrived."""

_raised: Callable[[], _Exit | None] = lambda: None  # noqa: E731
"""Returns the exception that is ending the program, until the program has caught it or has ended."""


def exit_on_signals(*signals: int) -> None:
    """Makes SIGTERM and SIGHUP, or the given signals, end the program like `sys.exit()`.

    By default they kill Python, and the other members report a failure. With this call, `with` blocks, `finally` and
    `atexit` run, and every open node leaves its pools. Further signals don't cut that short, except for SIGINT. Ignored
    signals, such as SIGHUP under `nohup`, stay ignored.

    Call it in the main thread before you create the node, and in each worker process that has its own node.
    """
    finish_imports()
    for number in signals or (signal.SIGTERM, signal.SIGHUP):
        if signal.getsignal(number) is not signal.SIG_IGN:
            signal.signal(number, _exit)


def _exit(number: int, frame: FrameType | None) -> None:
    global _first_signal_at
    is_first = _first_signal_at == -inf
    if is_first:
        _first_signal_at = monotonic()
    elif number == signal.SIGINT:
        raise SystemExit
    elif _raised() is not None or monotonic() < _first_signal_at + _REPEAT_WINDOW:
        return
    # `multiprocessing.Pool.terminate()` lets workers end, and sends SIGTERM while they do so. An exception would then
    # interrupt the leave.
    if not _is_exiting(frame):
        raise _new_exit()


def _new_exit() -> _Exit:
    global _raised
    _raised = ref(error := _Exit())
    return error


def _is_exiting(frame: FrameType | None) -> bool:
    """Whether the process is already exiting, and isn't waiting for anything."""
    while frame is not None:
        function = frame.f_globals.get("__name__"), frame.f_code.co_name
        if function in _EXIT_FUNCTIONS or function in _JOIN_FUNCTIONS:
            return function in _EXIT_FUNCTIONS
        frame = frame.f_back
    return False
