"""Starts calls in the core, and awaits their results."""

import asyncio
import os
import socket
import weakref
from collections.abc import Callable
from contextlib import suppress
from contextvars import Context, copy_context
from typing import Any

from .. import _core
from .._values.events import RawEvent
from ..errors import ClosedError, ForkedError

__all__ = ["Calls"]

WATCHED_FOR = 0.02
"""Seconds for which the loop keeps watching after the last call. Each change costs a system call."""


class Calls:
    """The futures of a node's pending calls.

    One file descriptor signals that results are ready. Cancelling a coroutine aborts its call in the core.
    """

    def __init__(self) -> None:
        self._process = os.getpid()
        self.core: _core.Calls = _core.Calls()
        self._face = socket.socket(fileno=self.core.readiness_fd())
        self._loop: asyncio.AbstractEventLoop | None = None
        self._is_watching = False
        self._belongs_to_loop = False
        self._idle_check: asyncio.TimerHandle | None = None
        self._futures: dict[int, asyncio.Future[Any]] = {}
        self._on_progress: dict[int, Callable[[Any], object]] = {}

    def bind(self) -> asyncio.AbstractEventLoop:
        """Binds the node to the running loop, and returns the loop."""
        loop = asyncio.get_running_loop()
        if self._loop is None:
            self._loop = loop
        elif self._loop is not loop:
            raise RuntimeError(
                f"this node belongs to {self._loop!r} and cannot be used in {loop!r}; create a node in each loop"
            )
        return loop

    def give_to_loop(self) -> None:
        """Makes the running loop watch, and so keep this object, until the loop is closed or garbage-collected."""
        # The loop would otherwise keep the context variables of its first request.
        Context().run(self.bind().add_reader, self._face.fileno(), self._drain)
        self._is_watching = self._belongs_to_loop = True
        # The collector could otherwise reach the socket first, which would warn.
        weakref.finalize(self, self._face.close).atexit = False

    async def run(
        self,
        pool: _core.Pool,
        operation: _core.Operation,
        timeout: float | None,
        on_progress: Callable[[Any], object] | None = None,
    ) -> Any:
        """Starts a call, and awaits its result. `on_progress` receives reports, and can abort it by raising."""
        loop = self.bind()
        if self._face.fileno() < 0:
            raise ClosedError("node or pool is shut down")
        number = self.core.start(pool, operation, timeout, on_progress is not None)
        future = self._expect(loop, number)
        if on_progress is not None:
            context = copy_context()
            self._on_progress[number] = lambda value: context.run(on_progress, value)
        try:
            return await future
        finally:
            self._forget(loop, number)

    async def take_or_wait(self, queue: _core.Events) -> RawEvent | None:
        """Returns the next event without waiting. If there is none, it waits until the queue changes."""
        loop = self.bind()
        if self._face.fileno() < 0:
            # The node has ended, even if its shutdown has timed out before it closed the queue.
            queue.close()
        events, number = self.core.take_or_wait(queue)
        if number is not None:
            try:
                await self._expect(loop, number)
            except ClosedError:
                # The reader gets the remaining events first.
                queue.close()
            finally:
                self._forget(loop, number)
        return events[0] if events else None

    def close(self) -> None:
        """Fails all pending calls with `ClosedError`."""
        if os.getpid() != self._process:
            # A forked child shares the loop's selector with its parent, and must not change it.
            return self._face.close()
        futures, self._futures = self._futures, {}
        for future in futures.values():
            if not future.done() and not future.get_loop().is_closed():
                future.set_exception(ClosedError("node or pool is shut down"))
        if self._face.fileno() >= 0:
            self._unwatch_if_idle()
            self.core.close()
            self._face.close()

    def close_from_any_thread(self) -> None:
        """Calls `close` on the loop, or at once if that isn't running."""
        with suppress(RuntimeError):  # the loop is closed
            if self._loop is not None and self._loop.is_running():
                self._loop.call_soon_threadsafe(self.close)
            else:
                self.close()

    def __del__(self) -> None:
        # The node already emits a ResourceWarning.
        if vars(self).get("_belongs_to_loop"):
            self._face.close()
        elif "_face" in vars(self):
            self.close()

    def _expect(self, loop: asyncio.AbstractEventLoop, number: int) -> asyncio.Future[Any]:
        """Returns the future for the result of a call."""
        if not self._is_watching:
            loop.add_reader(self._face.fileno(), self._drain)
            self._is_watching = True
        future = self._futures[number] = loop.create_future()
        return future

    def _forget(self, loop: asyncio.AbstractEventLoop, number: int) -> None:
        """Aborts a call, unless it has ended."""
        self._on_progress.pop(number, None)
        if self._futures.pop(number, None) is not None:
            # A forked child has nothing to abort.
            with suppress(ForkedError):
                self.core.forget(number)
        if self._belongs_to_loop:
            return
        if self._idle_check is None and self._is_watching and not self._futures and not loop.is_closed():
            self._idle_check = loop.call_later(WATCHED_FOR, self._unwatch_if_idle)

    def _drain(self) -> None:
        for number, value, error, has_ended in self.core.take():
            future = self._futures.pop(number, None) if has_ended else self._futures.get(number)
            if future is None or future.done():
                continue
            if not has_ended:
                self._report_progress(number, value, future)
            elif error is None:
                future.set_result(value)
            else:
                future.set_exception(error)

    def _report_progress(self, number: int, value: Any, future: asyncio.Future[Any]) -> None:
        try:
            self._on_progress[number](value)
        except asyncio.CancelledError:
            future.cancel()
        except StopIteration as error:
            # A future can't hold a StopIteration.
            future.set_exception(RuntimeError(f"progress raised {error!r}"))
        except BaseException as error:
            # The coroutine raises it, and aborts the call. Raised here, it would lose the results of other calls.
            future.set_exception(error)

    def _unwatch_if_idle(self) -> None:
        """Stops watching the file descriptor if no call is pending."""
        if self._idle_check is not None:
            self._idle_check.cancel()
            self._idle_check = None
        if self._is_watching and not self._futures and self._face.fileno() >= 0:
            self._is_watching = False
            if self._loop is not None and not self._loop.is_closed() and os.getpid() == self._process:
                self._loop.remove_reader(self._face.fileno())
