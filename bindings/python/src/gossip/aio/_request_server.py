"""The tasks that answer the requests of a topic."""

import asyncio
import os
from collections.abc import Callable
from contextlib import suppress
from contextvars import copy_context
from inspect import isawaitable
from types import TracebackType
from typing import Any, Self

from .._pools.dispatcher import current_hook_runner, waiting_for
from .._pools.topic_handler import CLOSE_TIMEOUT, RequestSource, Responder, TopicHandler
from .._values.address import Seconds, optional_seconds
from ..errors import ForkedError
from ._time_limit import time_limit
from ._waiters import with_waiters
from ._watch import BATCH

__all__ = ["RequestServer"]

CANCEL_TIMEOUT = 1.0
"""Seconds that handlers get to end after their cancellation."""

LOOK_AGAIN = 0.05
"""Seconds after which a drain looks whether a handler has begun to await it. No event reports that."""

_draining: list[asyncio.Task[Any] | None] = []
"""The tasks that are in `drain`, of any server."""


class RequestServer:
    """Answers the requests for one topic, each in a task of its own. `Pool.serve` creates it.

    It serves until the end of its `async with` block, until `close`, or until its pool is shut down. The end of the
    block waits up to 5 s for the requests that were already taken, and then cancels their handlers.
    """

    def __init__(
        self,
        pool: Any,
        source: RequestSource,
        handler: TopicHandler,
        loop: asyncio.AbstractEventLoop,
        tasks: int | None = None,
    ) -> None:
        self._pool = pool
        self._source: RequestSource | None = source
        self._handler = handler
        self._loop = loop
        self._context = copy_context()
        self._process = os.getpid()
        self._watched = -1
        self._tasks: dict[asyncio.Task[None], Responder | None] = {}
        """A task takes its request only when it starts. Until then the pool can still withdraw the request."""
        self._tasks_max = tasks
        self._is_saturated = False
        """All tasks are busy. The file descriptor isn't watched meanwhile, because it would stay readable."""
        self._starting = 0
        self._is_closed = False
        self._is_aborted = False
        self._progress = asyncio.Event()
        """Set whenever a closed server may have become drained."""
        pool._servers.add(self)

    @property
    def topic(self) -> str:
        """The topic that it serves."""
        return self._handler.topic

    @property
    def closed(self) -> bool:
        """Whether it has stopped taking requests."""
        return self._source is None or self._is_closed or self._is_aborted

    def close(self) -> None:
        """Stops taking requests, so that callers get `NotTakenError`. Those that were taken are still answered."""
        if self._source is not None and self._process == os.getpid():
            self._source.close()
            self._is_closed = True
            self._progress.set()
            self._on_readable()

    async def drain(self, timeout: Seconds | None) -> bool:
        """Waits until the server is closed and has answered all requests. Returns false if the timeout expires first.

        It closes nothing, so call `close` before it. A handler doesn't wait for itself, nor for requests that need its
        task. A task that a handler starts does wait for those requests, unless the handler awaits it.
        """
        if self._process != os.getpid():
            return True
        _draining.append(task := asyncio.current_task())
        try:
            async with time_limit(optional_seconds(timeout)):
                while True:
                    with waiting_for(self._tasks) as tasks:
                        is_stuck = not tasks and self.closed and not self._has_free_task()
                        # If the handlers wait for a drain, the queued requests can begin only after it.
                        if not tasks and self._source is None or is_stuck and self._are_all_draining():
                            break
                        self._progress.clear()
                        with suppress(TimeoutError):
                            async with asyncio.timeout(LOOK_AGAIN if is_stuck else None):
                                await self._progress.wait()
        except TimeoutError:
            return False
        finally:
            _draining.remove(task)
        return True

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None, /
    ) -> None:
        await self._end(CLOSE_TIMEOUT)

    def __repr__(self) -> str:
        return f"<gossip.aio.RequestServer for {self.topic!r}, {'closed' if self.closed else 'open'}>"

    def _watch(self, fileno: Callable[[], int]) -> None:
        """Reads the source whenever its file descriptor is readable."""
        try:
            self._watched = fileno()
            self._loop.add_reader(self._watched, self._on_readable)
        except BaseException:
            self.close()
            raise

    def _are_all_draining(self) -> bool:
        """Whether each handler waits for a drain. A task that a handler has merely started doesn't hold it up."""
        draining = [task for task in _draining.copy() if task and task.get_loop() is self._loop]
        return with_waiters(draining).issuperset(self._tasks)

    async def _end(self, timeout: float) -> None:
        """Closes the server, waits for its handlers, and cancels those that take longer."""
        self.close()
        try:
            if await self.drain(timeout):
                return
        except asyncio.CancelledError:
            self._cancel_handlers()
            raise
        self._cancel_handlers()
        await self.drain(min(timeout, CANCEL_TIMEOUT))

    def _cancel_handlers(self) -> None:
        self._is_aborted = True
        self._on_readable()
        with waiting_for(self._tasks) as tasks:
            for task in tasks:
                # The handler may ignore the cancellation.
                if responder := self._tasks[task]:
                    responder.fail("the server has stopped")
                task.cancel()

    def _abort(self) -> None:
        self._is_aborted = True
        if (source := self._source) is not None:
            # This makes the file descriptor readable, and the loop does the rest.
            with suppress(ForkedError):
                source.close()
            if self._tasks_max is not None and self._watched >= 0 and self._process == os.getpid():
                # The loop may not be watching, or be closed.
                with suppress(RuntimeError):
                    self._loop.call_soon_threadsafe(self._on_readable)

    def _join(self, deadline: float | None) -> bool:
        """Doesn't wait, because a thread must not wait for the loop."""
        return True

    def _on_readable(self) -> None:
        if self._source is None:
            return
        if self._is_aborted or self._loop.is_closed():
            while requests := self._source.take(BATCH):
                for _, responder in requests:
                    responder.refuse()
        if (pending := self._source.pending()) is None:
            if self._watched >= 0 and not self._loop.is_closed():
                self._loop.remove_reader(self._watched)
            self._source = None
            return self._release_if_ended()
        for _ in range(min(pending - self._starting, BATCH)):
            if not self._has_free_task():
                break
            # Counted first, because a task factory may start the task at once.
            self._starting += 1
            task = self._loop.create_task(self._answer())
            self._tasks.setdefault(task)
            task.add_done_callback(self._task_ended)
        self._set_saturated(not self._has_free_task())

    def _has_free_task(self) -> bool:
        return self._tasks_max is None or len(self._tasks) < self._tasks_max

    def _set_saturated(self, is_saturated: bool) -> None:
        if is_saturated == self._is_saturated or self._source is None:
            return
        self._is_saturated = is_saturated
        if self._watched < 0 or self._loop.is_closed():
            return
        if is_saturated:
            self._loop.remove_reader(self._watched)
        else:
            self._loop.add_reader(self._watched, self._on_readable)

    async def _answer(self) -> None:
        task = asyncio.current_task()
        if task is None or self._source is None or self._is_aborted or not (requests := self._source.take(1)):
            return
        [(fields, responder)] = requests
        self._tasks[task] = responder
        self._starting -= 1
        current_hook_runner.set(task)
        try:
            reply = self._handler.begin(fields, responder)
            self._handler.finish(responder, await reply if isawaitable(reply) else reply)
        except asyncio.CancelledError, GeneratorExit, KeyboardInterrupt, SystemExit:
            raise
        # Not only `Exception`: `pytest.fail`, for example, would otherwise not be logged.
        except BaseException as error:
            self._handler.fail(responder, error)
        # The callback would cost another iteration of the loop.
        if task.remove_done_callback(self._task_ended):
            self._task_ended(task)

    def _task_ended(self, task: asyncio.Task[None]) -> None:
        if responder := self._tasks.pop(task):
            # This has no effect on a request that was answered.
            responder.fail("the handler was cancelled")
        else:
            self._starting -= 1
        # A simulated source has no file descriptor that would report its end.
        if self._is_closed or self._is_saturated:
            # The next handler must not inherit the context variables of this one.
            self._context.copy().run(self._on_readable)
        self._release_if_ended()

    def _release_if_ended(self) -> None:
        if self.closed:
            self._progress.set()
        if self._source is None and not self._tasks:
            self._pool._servers.discard(self)
