"""Timeouts that also expire while a test has frozen the event loop's clock."""

import asyncio
import threading
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from types import BuiltinFunctionType

from .._process.signal_mask import with_signals_blocked

__all__ = ["time_limit"]


@asynccontextmanager
async def time_limit(seconds: float | None) -> AsyncIterator[asyncio.Timeout]:
    """Like `asyncio.timeout`. If freezegun or a mock has replaced the loop's clock, a thread keeps the time."""
    loop, timer = asyncio.get_running_loop(), None

    def expire() -> None:
        if timer is not None and not scope.expired():
            scope.reschedule(loop.time())

    def on_timer() -> None:
        with suppress(RuntimeError):  # the loop is closed
            loop.call_soon_threadsafe(expire)

    async with asyncio.timeout(seconds) as scope:
        if seconds is not None and not isinstance(time.monotonic, BuiltinFunctionType):
            timer = threading.Timer(min(seconds, threading.TIMEOUT_MAX), on_timer)
            timer.daemon = True
            with_signals_blocked(timer.start)
        try:
            yield scope
        finally:
            if timer is not None:
                timer.cancel()
                timer = None
