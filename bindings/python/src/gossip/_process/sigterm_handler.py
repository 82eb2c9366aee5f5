"""Within a block of `connect`, SIGTERM closes the nodes before it ends the process.

The handler raises no exception, because the process would then wait for all its threads.
"""

import atexit
import logging
import os
import signal
import sys
import threading
import time
from collections.abc import Callable, Sequence
from typing import Any, Protocol

from .. import _core
from .._base.log_records import get_logger, log
from .._base.wait import SLICE, handles_signals, monotonic, seconds_until
from ..errors import ClosedError, NotJoinedError
from . import lifecycle, loop_ending, signal_pipe
from .node_logs import flush
from .signal_mask import with_signals_blocked

__all__ = ["OwnHandler", "await_death", "begin_block", "end_block", "exit_soon", "is_unclaimed", "restore"]

EXIT_TIMEOUT = 5.0
"""Seconds that a program gets to exit by itself after SIGTERM has stopped its servers."""

_blocks = 0
_forking = threading.local()


class Stoppable(Protocol):
    """The parts of `Worker` that this module needs."""

    closing_thread: int | None

    @property
    def stop_timeout(self) -> float: ...
    def finish(self) -> None: ...


class OwnHandler:
    """A handler of this package that stands in for the default action. A forked child gets that action back."""


class _Handler(OwnHandler):
    """The signal handler."""

    def __init__(self, workers: Callable[[], Sequence[Stoppable]]) -> None:
        self.workers = workers
        self.is_terminated = False
        self.may_die = False
        self._stopping = threading.Lock()

    def __call__(self, number: int, frame: object) -> None:
        if self.may_die:
            _die()
        # Launchers such as `uv run` repeat the signal.
        if self.is_terminated:
            return
        self.is_terminated = True
        is_chained = _installed() is not self
        if is_chained and handles_signals():
            # The program's own handler has called this one, and must not get the signal that ends the process.
            signal.signal(signal.SIGTERM, self)
        try:
            self.terminate()
        except RuntimeError:
            _die()
        if is_chained or any(worker.closing_thread == threading.get_ident() for worker in self.workers()):
            # An interrupted leave must finish. The program's handler goes on for as long as the leave takes.
            return
        asyncio: Any = sys.modules.get("asyncio")
        # An event loop must go on, because the leave waits for its handlers.
        if asyncio is None or asyncio._get_running_loop() is None:
            await_death()

    def terminate(self) -> None:
        """Begins to close the nodes and to end the process, once. Any thread may call it."""
        if self._stopping.acquire(blocking=False):
            loop_ending.has_begun = True
            lifecycle.begin_exit()
            # The main thread may reach the end of the program first.
            atexit.register(await_death)
            _hide_errors_of_the_leave()
            _in_thread(self._stop)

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
            # All other threads may block the signal, even the main thread if it is within `with_signals_blocked`.
            signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGTERM])
            os.kill(os.getpid(), signal.SIGTERM)
            time.sleep(1.0)
            os._exit(128 + signal.SIGTERM)


def begin_block(workers: Callable[[], Sequence[Stoppable]]) -> None:
    """In the main thread, handles SIGTERM until `end_block`, unless the program handles or ignores it."""
    global _blocks
    if handles_signals():
        _blocks += 1
        if signal.getsignal(signal.SIGTERM) is signal.SIG_DFL:
            # The parent of such a child sends one SIGTERM, and then waits for ever. Other processes keep their
            # `set_wakeup_fd`, because there is only one, and trio warns if it is in use.
            if (processes := sys.modules.get("multiprocessing")) and processes.current_process().daemon:
                signal_pipe.listen(_stand_in_for_main_thread)
            signal.signal(signal.SIGTERM, _Handler(workers))
        _mark_handler()


def end_block() -> None:
    """Restores the default action after the last block."""
    global _blocks
    if handles_signals() and _blocks > 0:
        _blocks -= 1
        if _blocks == 0 and _installed():
            await_death()
            signal.signal(signal.SIGTERM, signal.SIG_DFL)
        if _blocks == 0:
            signal_pipe.stop_listening()


def is_unclaimed() -> bool:
    """Whether a server may handle SIGTERM. Its `SystemExit` ends the blocks, so they need no handler meanwhile."""
    handler = signal.getsignal(signal.SIGTERM)
    return handler is signal.SIG_DFL or isinstance(handler, _Handler) and not handler.is_terminated


def restore(replaced: object) -> None:
    """Puts back the handler that a server has replaced, unless its blocks have ended."""
    signal.signal(signal.SIGTERM, replaced if _blocks and isinstance(replaced, _Handler) else signal.SIG_DFL)
    _mark_handler()


def exit_soon(replaced: object) -> None:
    """After a server has taken SIGTERM from a block, ends the process even if `SystemExit` has to wait for a thread."""
    if _blocks and isinstance(replaced, _Handler):
        loop_ending.has_begun = True
        timer = threading.Timer(EXIT_TIMEOUT, _end_late_program, [replaced])
        timer.daemon = True
        with_signals_blocked(timer.start)


def await_death() -> None:
    """Never returns after SIGTERM, so that the program doesn't continue without its nodes."""
    while (handler := _installed()) and handler.is_terminated:
        time.sleep(SLICE)


def _installed() -> _Handler | None:
    handler = signal.getsignal(signal.SIGTERM)
    return handler if isinstance(handler, _Handler) else None


def _mark_handler() -> None:
    """Tells `_stand_in_for_main_thread` that the next signal is for this module's handler, if that is installed."""
    if _installed():
        _core.mark_action(signal.SIGTERM)


def _end_late_program(handler: _Handler) -> None:
    # First, because a log handler may block.
    handler.terminate()
    text = (
        f"the program is ended, because it still runs {EXIT_TIMEOUT:g} s after SIGTERM has stopped its servers; "
        "close the watches and subscriptions that it waits for"
    )
    log(get_logger("gossip.connect"), logging.WARNING, "the program is ended", text)


def _stand_in_for_main_thread() -> None:
    if handler := _installed():
        time.sleep(SLICE)
        if _installed() is not handler:
            return
        if _core.has_marked_action(signal.SIGTERM):
            handler.terminate()
        elif not handler.is_terminated and (main := threading.main_thread().ident):
            # The program has put this handler back, perhaps from its own, which has got the signal. Only the main
            # thread knows, and it runs a pending handler when its wait is interrupted.
            _core.let_sigurg_interrupt()
            signal.pthread_kill(main, signal.SIGURG)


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
    # The handler may have interrupted `with_signals_blocked`.
    signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGTERM])
    signal.raise_signal(signal.SIGTERM)
    # The first process of a container ignores a signal without a handler (pid_namespaces(7)).
    os._exit(128 + signal.SIGTERM)


def _before_fork() -> None:
    """Delays SIGTERM until the child has its default action. Python discards the signals that a new child has caught."""
    if isinstance(signal.getsignal(signal.SIGTERM), OwnHandler):
        _forking.has_blocked = signal.SIGTERM not in signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGTERM])


def _after_fork() -> None:
    if vars(_forking).pop("has_blocked", False):
        signal.pthread_sigmask(signal.SIG_UNBLOCK, [signal.SIGTERM])


def _in_child() -> None:
    global _blocks
    _blocks = 0
    loop_ending.has_begun = False
    try:
        if isinstance(signal.getsignal(signal.SIGTERM), OwnHandler):
            signal.signal(signal.SIGTERM, signal.SIG_DFL)
        signal_pipe.forget_in_child()
    finally:
        _after_fork()


os.register_at_fork(before=_before_fork, after_in_parent=_after_fork, after_in_child=_in_child)
