"""Wakes threads, and the tasks of any event loop."""

import threading
from collections.abc import Callable
from contextlib import suppress

from .. import _core
from .wait import SLICE, handles_signals, seconds_until

__all__ = ["Wakeups"]


class Wakeups:
    """Counts wake-ups. Read `count`, check your condition, and then wait with that count, so that you miss none."""

    def __init__(self) -> None:
        self.count: int = 0
        # Not a set, because a simulation needs the same order in each run.
        self._waiting: dict[Callable[[], object], None] = {}

    def wake(self) -> None:
        """Ends all waits. Any thread or signal handler may call it."""
        self.count += 1
        for wake in self._waiting.copy():
            self._waiting.pop(wake, None)
            with suppress(RuntimeError):  # the loop is closed, or another thread has released the lock
                wake()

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

        loop, woken = asyncio.get_running_loop(), asyncio.Event()

        def wake() -> None:
            loop.call_soon_threadsafe(woken.set)

        self._waiting[wake] = None
        try:
            if self.count == seen:
                await woken.wait()
        finally:
            self._waiting.pop(wake, None)
