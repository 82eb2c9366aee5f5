"""Keeps the end of the process from ending a loop over a watch or a subscription normally.

The code after such a loop would run as if its wait had succeeded. An exception could be caught, or let the code that
waits for its thread or task go on. So after SIGTERM the loop stays where it is, as in any program that is killed.

At an exit, a function of `atexit` may wait for the loop's thread or task, so an exception has to end it.
"""

import threading
import time
from collections.abc import Callable

from .._base.wait import SLICE, handles_signals, monotonic
from ..errors import ClosedError

__all__ = ["end_async_loop", "end_loop", "exit_closes_nodes", "has_begun"]

CANCEL_AFTER = 1.0
"""Seconds for which a task stays in its loop at the exit. Most processes end sooner, unless they await the task."""

has_begun: bool = False
"""Set by `_sigterm`, which then ends the process within seconds."""

exit_closes_nodes: bool = False
"""Set by `_lifecycle` when the exit closes a node that the program has left open."""

_hides_cancellations = False


def end_loop(is_closed: Callable[[], bool]) -> None:
    """Returns only if the program has ended what the loop reads, and not the end of the process."""
    while has_begun and not is_closed():
        time.sleep(SLICE)
    if not exit_closes_nodes or is_closed():
        return
    if handles_signals():
        raise ClosedError("the node was closed because the process is exiting")
    # The thread ends without a traceback, and releases its locks.
    raise SystemExit


async def end_async_loop(is_closed: Callable[[], bool]) -> None:
    """The same for a task. `SystemExit` would stop the whole event loop, so the task is cancelled instead."""
    import asyncio

    cancel_at = monotonic() + CANCEL_AFTER
    while (has_begun or exit_closes_nodes) and not is_closed():
        if not has_begun and monotonic() >= cancel_at:
            _hide_in_threads(asyncio.CancelledError)
            raise asyncio.CancelledError("the process is exiting")
        await asyncio.sleep(SLICE)


def _hide_in_threads(cancellation: type[BaseException]) -> None:
    """`asyncio.run` passes the cancellation on to its thread, which has done nothing wrong."""
    global _hides_cancellations
    if not _hides_cancellations:
        _hides_cancellations, report = True, threading.excepthook
        threading.excepthook = lambda failure: issubclass(failure.exc_type, cancellation) or report(failure)
