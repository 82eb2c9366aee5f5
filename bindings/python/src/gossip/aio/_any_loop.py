"""Lets any number of event loops use the node of `connect`."""

import asyncio
from collections.abc import Awaitable
from contextlib import suppress
from typing import Any

from .. import _core
from .._connection import Connection, ready_deadline, time_left
from .._events import RawEvent
from .._wait import seconds_until
from .._worker import Worker
from ._calls import Calls
from ._pool import Pool
from ._time_limit import time_limit

__all__ = ["AnyLoopCalls", "pool_on_this_loop", "settle"]


class AnyLoopCalls:
    """Stands in for `Calls`. It waits for readiness, and then uses the calls of the running loop."""

    def __init__(self, connection: Connection) -> None:
        self._connection = connection

    def run(self, _: object, operation: _core.Operation, timeout: float | None, progress: Any = None) -> Awaitable[Any]:
        """Not a coroutine itself, which would slow every call down."""
        if (worker := self._connection.ready) is None:
            return self._run_when_ready(operation, timeout, progress)
        pool = pool_on_this_loop(worker)
        return pool._calls.run(pool._core, operation, timeout, progress)

    async def take_or_wait(self, queue: _core.Events) -> RawEvent | None:
        """Opens no node, because a subscription ends with its own."""
        if (worker := self._connection.ready) is None:
            queue.close()
            return None
        return await pool_on_this_loop(worker)._calls.take_or_wait(queue)

    async def _run_when_ready(self, operation: _core.Operation, timeout: float | None, progress: Any) -> Any:
        deadline = ready_deadline(timeout)
        await settle(worker := self._connection.worker(), deadline)
        core = worker.ready_core(0.0)
        return await pool_on_this_loop(worker)._calls.run(core, operation, time_left(timeout, deadline), progress)


async def settle(worker: Worker, deadline: float | None) -> None:
    """Waits until the node is ready or has failed, at most until the deadline."""
    with suppress(TimeoutError):
        async with time_limit(seconds_until(deadline)):
            await worker.settled.wait_async(0)


def pool_on_this_loop(worker: Worker) -> Pool:
    """Returns an ordinary pool for the running loop."""
    loop = asyncio.get_running_loop()
    pools: dict[asyncio.AbstractEventLoop, Pool] = worker.async_pools
    if (pool := pools.get(loop)) is not None:
        return pool
    if not pools:
        worker.at_end.callback(_release, pools, only_closed=False)
    pool = pools[loop] = Pool(worker.pool, Calls())
    # Django's `async_to_sync` creates a loop for each call.
    _release(pools, only_closed=True)
    return pool


def _release(pools: dict[asyncio.AbstractEventLoop, Pool], *, only_closed: bool) -> None:
    for loop in pools.copy():
        if only_closed and not loop.is_closed() or (pool := pools.pop(loop, None)) is None:
            continue
        with suppress(RuntimeError):  # the loop is closed
            if loop.is_running():
                loop.call_soon_threadsafe(pool._calls.close)
            else:
                pool._calls.close()
