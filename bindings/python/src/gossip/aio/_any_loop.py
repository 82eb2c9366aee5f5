"""Lets any number of event loops use the node of `connect`."""

import asyncio
import weakref
from collections.abc import Awaitable
from contextlib import suppress
from typing import Any

from .. import _core
from .._base.wait import seconds_until
from .._values.events import RawEvent
from .._workers.lazy_worker import LazyWorker, ready_deadline, time_left
from .._workers.worker import Worker
from ._calls import Calls
from ._pool import Pool
from ._time_limit import time_limit

__all__ = ["AnyLoopCalls", "pool_on_this_loop", "settle"]


class AnyLoopCalls:
    """Stands in for `Calls`. It waits for readiness, and then uses the calls of the running loop."""

    def __init__(self, lazy: LazyWorker) -> None:
        self._lazy = lazy

    def run(self, _: object, operation: _core.Operation, timeout: float | None, progress: Any = None) -> Awaitable[Any]:
        """Not a coroutine itself, which would slow every call down."""
        if (worker := self._lazy.ready) is None:
            return self._run_when_ready(operation, timeout, progress)
        return _calls_of_this_loop(worker).run(worker.pool._core, operation, timeout, progress)

    async def take_or_wait(self, queue: _core.Events) -> RawEvent | None:
        """Opens no node, because a subscription ends with its own."""
        if (worker := self._lazy.latest) is None or worker.ended.count:
            queue.close()
            return None
        return await _calls_of_this_loop(worker).take_or_wait(queue)

    async def _run_when_ready(self, operation: _core.Operation, timeout: float | None, progress: Any) -> Any:
        deadline = ready_deadline(timeout)
        await settle(worker := self._lazy.worker(), deadline)
        core = worker.ready_core(0.0)
        return await _calls_of_this_loop(worker).run(core, operation, time_left(timeout, deadline), progress)


async def settle(worker: Worker, deadline: float | None) -> None:
    """Waits until the node is ready or has failed, at most until the deadline."""
    with suppress(TimeoutError):
        async with time_limit(seconds_until(deadline)):
            await worker.settled.wait_async(0)


def pool_on_this_loop(worker: Worker) -> Pool:
    """Returns an ordinary pool for the running loop."""
    return Pool(worker.pool, _calls_of_this_loop(worker))


def _calls_of_this_loop(worker: Worker) -> Calls:
    """Only the loop keeps them alive, because many programs create a loop for each request, and never close it."""
    known: dict[int, weakref.ref[Calls]] = worker.loop_calls
    key = id(asyncio.get_running_loop())
    if (reference := known.get(key)) and (calls := reference()):
        return calls
    if not worker.has_had_loop:
        worker.has_had_loop = True
        worker.at_end.callback(_close_all, known)
    calls = Calls()
    calls.give_to_loop()
    # They refer to their loop, so its id isn't used again before this callback.
    known[key] = weakref.ref(calls, lambda _: known.pop(key, None))
    return calls


def _close_all(known: dict[int, weakref.ref[Calls]]) -> None:
    for reference in known.copy().values():
        if calls := reference():
            calls.close_from_any_thread()
