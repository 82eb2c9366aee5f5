"""Waits that have a timeout, and that signals can interrupt."""

import threading
from time import CLOCK_MONOTONIC, clock_gettime
lazy import select

from .. import _core

__all__ = ["SLICE", "deadline_of", "handles_signals", "monotonic", "readable", "seconds_until"]

SLICE = 0.2
"""The longest delay, in seconds, for a signal that arrives just before the system call."""


def monotonic() -> float:
    """Like `time.monotonic`, which freezegun and mocks replace with a clock that stands still."""
    return clock_gettime(CLOCK_MONOTONIC)


def deadline_of(timeout: float | None) -> float | None:
    """Converts a timeout to a deadline."""
    return None if timeout is None else monotonic() + timeout


def seconds_until(deadline: float | None) -> float | None:
    """Returns the seconds until the deadline, or 0 if it has passed."""
    return None if deadline is None else max(0.0, deadline - monotonic())


def handles_signals() -> bool:
    """Whether this is the thread in which Python runs signal handlers."""
    return threading.current_thread() is threading.main_thread()


def readable(descriptor: int, deadline: float | None) -> None:
    """Waits until the file descriptor is readable. Raises `TimeoutError` at the deadline.

    An `Interrupt` ends the wait, and in the main thread signal handlers run meanwhile.
    """
    poll = select.poll()
    poll.register(descriptor, select.POLLIN)
    while True:
        sliced = _core.check_interrupt() or handles_signals()
        rest = seconds_until(deadline)
        wait = rest if not sliced else SLICE if rest is None else min(rest, SLICE)
        # Rounded up: a wait must not spin through its last millisecond.
        if poll.poll(None if wait is None else int(wait * 1000) + (wait > 0)):
            return
        if rest is not None and rest <= (wait or 0.0):
            raise TimeoutError("timed out")
