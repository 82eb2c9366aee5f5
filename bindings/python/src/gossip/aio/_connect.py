"""`connect` for coroutines."""

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from functools import wraps
from types import TracebackType
from typing import TYPE_CHECKING, Any, Self, Unpack, cast

from .._base.wait import deadline_of, seconds_until
from .._core import Operation
from .._node import Gossip
from .._pools.operations import BEFORE_READINESS
from .._process import sigterm_handler
from .._values.address import Seconds, optional_seconds
from .._values.config import PoolConfig
from .._values.config_keywords import ConnectSettings
from .._values.types import PoolStats, Readiness
from .._workers.connect import ConnectedPool as SyncPool
from .._workers.lazy_worker import lazy_worker_of, open_workers
from .._workers.worker import Worker
from ._any_loop import AnyLoopCalls, pool_on_this_loop, settle
from ._calls import Calls
from ._pool import Pool
from ._request_server import RequestServer
from ._shield import shielded
from ._thread import threaded

__all__ = ["ConnectedPool", "connect"]

HANDLERS_END = 0.5
"""Seconds after the leave until handlers are cancelled."""


def connect(app: str, /, **settings: Unpack[ConnectSettings]) -> ConnectedPool:
    """Like `gossip.connect`, for coroutines. With the same arguments, both use the same node.

    Call it at module level, and let the server start and stop the node:

        pool = gossip.aio.connect("shop", map_file="shop.map")
        app = FastAPI(lifespan=pool.lifespan)
    """
    return ConnectedPool(SyncPool(lazy_worker_of(app, settings)))


def _direct(method: Callable[..., Any]) -> Callable[..., Any]:
    """Awaits the method of the node's ordinary pool, which doesn't wait for readiness."""

    @wraps(method)
    async def call(self: ConnectedPool, /, *args: Any, **named: Any) -> Any:
        worker = self._lazy.worker()
        with worker.explaining_closure():
            result = await getattr(pool_on_this_loop(worker), method.__name__)(*args, **named)
        # A wait for readiness ends like this if the node closes before the wait has learnt why.
        if result is Readiness.INCOMPLETE:
            worker.raise_failure()
        return result

    return call


def _within_block(method: Callable[..., Any]) -> Callable[..., Any]:
    @wraps(method)
    def call(self: ConnectedPool, /, *args: Any, **named: Any) -> Any:
        return method(pool_on_this_loop(self._lazy.held()), *args, **named)

    return call


class ConnectedPool(Pool):
    """A `Pool` whose node opens at the first use in each process, created by `connect`. Any event loop may use it.

    It waits for readiness like `gossip.ConnectedPool`. `async with pool:` awaits that for 3 s, and then continues, so
    that a server can start and stop while its pool isn't ready. Without a block, the map and the member list can block
    the loop for those 3 s. The end of the last block leaves, and raises `WritesLostError` if shared writes may be lost.
    """

    # Type checkers see the inherited signatures, which are the same.
    if not TYPE_CHECKING:
        leave = _direct(Pool.leave)
        serve = _within_block(Pool.serve)

    def __init__(self, sync: SyncPool) -> None:
        super().__init__(sync, cast(Calls, AnyLoopCalls(sync._lazy)))
        self._lazy = sync._lazy
        self._map = sync.map
        self._held: list[Worker] = []

    def __reduce__(self) -> tuple[object, ...]:
        return ConnectedPool, (self.sync,)

    @property
    def sync(self) -> SyncPool:
        """The same pool in the synchronous API."""
        return cast(SyncPool, self._sync)

    @property
    def node(self) -> Gossip:
        """The running node, as in `gossip.ConnectedPool`. It has the synchronous API, because it belongs to no loop."""
        return self.sync.node

    @property
    def config(self) -> PoolConfig:
        """The pool's settings, with the defaults and the environment variables."""
        return self.sync.config

    def start(self) -> None:
        """Opens the node without waiting, and keeps it until the process ends. Prefer `async with` or `lifespan`."""
        self.sync.start()

    def stats(self) -> PoolStats:
        """Returns the counters of this process's node."""
        return self.sync.stats()

    @asynccontextmanager
    async def lifespan(self, app: object) -> AsyncIterator[None]:
        """A block for FastAPI and Starlette, whose shutdown fails if writes are lost. For Django, see `gossip.contrib.asgi`."""
        await self.__aenter__()
        self._held[-1].may_be_alone = True
        error = None
        try:
            yield
        except BaseException as raised:
            error = raised
            raise
        finally:
            worker = self._held.pop()
            worker.report(await _end_block(worker, ends_program=True), error)

    async def shutdown(self, timeout: Seconds | None = 5.0) -> None:
        """Closes the node, even within a block. Call `leave` first. The next use opens a new node."""
        if worker := self._lazy.current():
            await shielded(_close(worker, lambda: self.sync.shutdown(timeout)))

    async def wait_for(self, condition: int | Callable[[Pool], object], *, timeout: Seconds | None = None) -> None:
        """Like `Pool.wait_for`, but first waits for readiness within the same timeout."""
        if self._lazy.ready is None:
            deadline = deadline_of(optional_seconds(timeout))
            await settle(worker := self._lazy.worker(), deadline)
            worker.ready_core(0.0)
            timeout = seconds_until(deadline)
        await super().wait_for(condition, timeout=timeout)

    async def __aenter__(self) -> Self:
        while not (worker := self._lazy.opened()).hold():
            await worker.ended.wait_async(0)
        try:
            self._held.append(worker)
            sigterm_handler.begin_block(open_workers)
            await settle(worker, worker.grace_end)
            worker.raise_failure()
        except BaseException as error:
            await self.__aexit__(type(error), error, None)
            raise
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None, /
    ) -> None:
        worker = self._held.pop()
        worker.report(await _end_block(worker, ends_program=False), error)

    async def _begin_subscription(self, operation: Operation) -> None:
        """Doesn't wait for readiness, so that a subscription survives an outage at the start."""
        await pool_on_this_loop(self._lazy.worker())._begin_subscription(operation)

    def __repr__(self) -> str:
        return f"<gossip.aio.ConnectedPool {self._lazy.app!r}>"


for name in BEFORE_READINESS:
    setattr(ConnectedPool, name, _direct(getattr(Pool, name)))


async def _end_block(worker: Worker, *, ends_program: bool) -> str | None:
    """Returns why shared writes may be lost."""
    loss: str | None = None

    def close() -> None:
        nonlocal loss
        loss = worker.close()
        # After SIGTERM another thread leaves, and needs this loop until then.
        worker.finish()

    try:
        if worker.end_block(ends_program=ends_program):
            await shielded(_close(worker, close))
    except asyncio.CancelledError:
        worker.warn(loss)
        raise
    finally:
        sigterm_handler.end_block()
    return loss


async def _close(worker: Worker, close: Callable[[], None]) -> None:
    # In a thread, because the leave waits for the handlers on this loop.
    await threaded(close)
    loop = asyncio.get_running_loop()
    servers = [each for each in worker.pool._servers.copy() if isinstance(each, RequestServer) and each._loop is loop]
    await asyncio.gather(*(server._end(HANDLERS_END) for server in servers))
