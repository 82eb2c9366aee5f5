"""Within a block of `connect`, SIGTERM closes the nodes before it ends the process.

The handler raises no exception, because the process would then wait for all its threads.
"""

import atexit
import os
import signal
import sys
import threading
import time
from collections.abc import Callable, Sequence
from typing import Any, Protocol

from . import _lifecycle
from ._logging import flush
from ._signal_mask import with_signals_blocked
from ._wait import SLICE, handles_signals, monotonic, seconds_until
from .errors import ClosedError, NotJoinedError

__all__ = ["await_death", "begin_block", "end_block"]

_blocks = 0


class Stoppable(Protocol):
    """The parts of `Worker` that this module needs."""

    closing_thread: int | None

    @property
    def stop_timeout(self) -> float: ...
    def finish(self) -> None: ...


class _Handler:
    """The signal handler."""

    def __init__(self, workers: Callable[[], Sequence[Stoppable]]) -> None:
        self.workers = workers
        self.is_terminated = False
        self.may_die = False

    def __call__(self, number: int, frame: object) -> None:
        if self.may_die:
            _die()
        # Launchers such as `uv run` repeat the signal.
        if self.is_terminated:
            return
        self.is_terminated = True
        _lifecycle.begin_exit()
        # The main thread may reach the end of the program first.
        atexit.register(await_death)
        _hide_errors_of_the_leave()
        try:
            _in_thread(self._stop)
        except RuntimeError:
            _die()
        if any(worker.closing_thread == threading.get_ident() for worker in self.workers()):
            # The signal has interrupted a leave, which must finish.
            return
        asyncio: Any = sys.modules.get("asyncio")
        # An event loop must go on, because the leave waits for its handlers.
        if asyncio is None or asyncio._get_running_loop() is None:
            await_death()

    def _stop(self) -> None:
        """Each step has a thread and a time limit, because the interrupted main thread may hold any lock."""
        try:
            closing = [(_in_thread(worker.finish), monotonic() + worker.stop_timeout) for worker in self.workers()]
            for thread, deadline in closing:
                thread.join(seconds_until(deadline))
            _in_thread(flush).join(SLICE)
        finally:
            # Only the main thread can restore the default action. It may be in a long call into C.
            self.may_die = True
            os.kill(os.getpid(), signal.SIGTERM)
            time.sleep(1.0)
            os._exit(128 + signal.SIGTERM)


def begin_block(workers: Callable[[], Sequence[Stoppable]]) -> None:
    """In the main thread, handles SIGTERM until `end_block`, unless the program handles or ignores it."""
    global _blocks
    if handles_signals():
        _blocks += 1
        if signal.getsignal(signal.SIGTERM) is signal.SIG_DFL:
            signal.signal(signal.SIGTERM, _Handler(workers))


def end_block() -> None:
    """Restores the default action after the last block."""
    global _blocks
    if handles_signals() and _blocks > 0:
        _blocks -= 1
        if _blocks == 0 and _installed():
            await_death()
            signal.signal(signal.SIGTERM, signal.SIG_DFL)


def await_death() -> None:
    """Never returns after SIGTERM, so that the program doesn't continue without its nodes."""
    while (handler := _installed()) and handler.is_terminated:
        time.sleep(SLICE)


def _installed() -> _Handler | None:
    handler = signal.getsignal(signal.SIGTERM)
    return handler if isinstance(handler, _Handler) else None


def _in_thread(call: Callable[[], None]) -> threading.Thread:
    thread = threading.Thread(target=call, name="gossip-sigterm", daemon=True)
    with_signals_blocked(thread.start)
    return thread


def _hide_errors_of_the_leave() -> None:
    """Code that loses its pool just before the process ends has done nothing wrong."""
    expected, in_thread, in_main = (ClosedError, NotJoinedError), threading.excepthook, sys.excepthook
    threading.excepthook = lambda failure: issubclass(failure.exc_type, expected) or in_thread(failure)
    sys.excepthook = lambda kind, error, trace: issubclass(kind, expected) or in_main(kind, error, trace)


def _die() -> None:
    signal.signal(signal.SIGTERM, signal.SIG_DFL)
    signal.raise_signal(signal.SIGTERM)
    # The first process of a container ignores a signal without a handler (pid_namespaces(7)).
    os._exit(128 + signal.SIGTERM)


def _in_child() -> None:
    global _blocks
    _blocks = 0
    if _installed():
        signal.signal(signal.SIGTERM, signal.SIG_DFL)


os.register_at_fork(after_in_child=_in_child)
