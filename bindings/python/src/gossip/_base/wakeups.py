"""Wakes threads, and the tasks of any event loop."""

import threading
from collections.abc import Callable
from contextlib import suppress
from typing import TYPE_CHECKING

from .. import _core
from .wait import SLICE, handles_signals, seconds_until

if TYPE_CHECKING:
    from asyncio import AbstractEventLoop

__all__ = ["Wakeups"]


class Wakeups:
    """Counts wake-ups. Read `count`, check your condition, and then wait with that count, so that you miss none."""

    def __init__(self) -> None:
        self.count: int = 0
        # Each function that ends a wait, and the event loop on which it must run.
        self._waiting: dict[Callable[[], object], AbstractEventLoop | None] = {}

    def wake(self) -> None:
        """Ends all waits. Any thread or signal handler may call it."""
        self.count += 1
        by_loop: dict[AbstractEventLoop | None, list[Callable[[], object]]] = {}
        for wake, loop in self._waiting.copy().items():
            self._waiting.pop(wake, None)
            by_loop.setdefault(loop, []).append(wake)
        for loop, wakes in by_loop.items():
            if loop is None:
                _call_all(wakes)
            else:
                # This is a system call, so the tasks of a loop share it.
                with suppress(RuntimeError):  # the loop is closed
                    loop.call_soon_threadsafe(_call_all, wakes)

    def wait(self, seen: int, deadline: float | None) -> None:
        """Blocks while `count` is `seen`, at most until the deadline. Ctrl-C and an `Interrupt` end the wait."""
        woken = threading.Lock()
        woken.acquire()
        self._waiting[woken.release] = None
        try:
            while self.count == seen and (rest := seconds_until(deadline)) != 0:
                longest = SLICE if _core.check_interrupt() or handles_signals() else threading.TIMEOUT_MAX
                if woken.acquire(timeout=min(rest or longest, longest)):
                    return
        finally:
            self._waiting.pop(woken.release, None)

    async def wait_async(self, seen: int) -> None:
        """Waits while `count` is `seen`."""
        import asyncio

        woken = asyncio.Event()
        self._waiting[woken.set] = asyncio.get_running_loop()
        try:
            if self.count == seen:
                await woken.wait()
        finally:
            self._waiting.pop(woken.set, None)


def _call_all(wakes: list[Callable[[], object]]) -> None:
    for wake in wakes:
        with suppress(RuntimeError):  # another thread has released the lock
            wake()
