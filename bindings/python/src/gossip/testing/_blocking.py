"""The synchronous API of a simulated pool."""

import asyncio
from collections.abc import Callable, Mapping
from functools import wraps
from inspect import iscoroutinefunction
from typing import Any

from .. import aio
from .._pools.arguments import as_predicate, check_topic, positive
from .._pools.pool import Pool
from .._pools.request_server import RequestServer, blocking_handler
from .._pools.subscription import Subscription
from .._values.address import Seconds, optional_seconds
from .._values.events import RawEvent
from .._values.publications import Publication, PublicationsLost
from .._values.types import Buffer, Message, Readiness
from ._loop import Loop
from ._subscription import HANG_LIMIT, finite
from ._task import Task

__all__ = ["BlockingPool"]


def _blocking(method: Callable[..., object]) -> Any:
    """Calls the node's method of the same name, and waits for its task."""

    @wraps(method)
    def call(self: BlockingPool, *args: Any, **named: Any) -> Any:
        task = getattr(self._node, method.__name__)(*args, **named)
        return None if task is None else self._wait(task, named.get("timeout"))

    return call


def _request(method: Callable[..., object]) -> Any:
    """Like `_blocking`, but first checks that it may wait. Otherwise the request would be sent although the call fails."""
    blocking = _blocking(method)

    @wraps(method)
    def call(self: BlockingPool, *args: Any, **named: Any) -> Any:
        if self._node._clock.is_running:
            raise RuntimeError("the simulation is already advancing; a handler that makes requests must await them")
        return blocking(self, *args, **named)

    return call


class BlockingPool(Pool):
    """A `gossip.Pool` whose blocking methods advance the simulation."""

    add_seeds = _blocking(Pool.add_seeds)
    call = _request(Pool.call)
    request = _request(Pool.request)
    request_all = _request(Pool.request_all)
    request_first = _request(Pool.request_first)

    def shutdown(self, timeout: Seconds | None = 5.0) -> None:
        task = self._node.shutdown(timeout)
        # Coroutines also run while time stands still, when they are cancelled at the end.
        if not (self._node._clock.is_running or isinstance(asyncio._get_running_loop(), Loop)):
            self._wait(task, timeout)

    def broadcast(self, message: Buffer, *, name: str | Buffer = b"", timeout: Seconds | None = 0.0) -> None:
        self._wait(self._node._broadcast(message, name, timeout), timeout)

    def serve(
        self, topic: str, handler: Callable[[Message], Buffer], *, limit: int = 1024, threads: int = 1
    ) -> RequestServer:
        positive(threads, "threads")
        checked = blocking_handler(self, check_topic(topic), handler)
        self._node._check_up()
        server: RequestServer = self._node._topics.serve_blocking(checked, positive(limit, "limit"))
        return server

    def publish(
        self, subject: str, data: Buffer, headers: Mapping[str, str] | None = None, timeout: Seconds | None = None
    ) -> None:
        task = self._node._publications.publish(subject, data, headers, timeout, yields=False)
        # A hook, timer or handler can't wait, so its publication waits in the node.
        if task.done or not self._node._clock.is_running:
            self._wait(task, timeout)

    def subscribe(self, subject: str, *, prefix: bool = False) -> Subscription[Publication | PublicationsLost]:
        task = self._node._publications.subscribe(subject, prefix)
        try:
            subscription: Subscription[Publication | PublicationsLost] = self._wait(task, None)
        except BaseException:
            task.cancel()
            raise
        return subscription

    def wait_ready(self, timeout: Seconds | None = 30.0) -> Readiness:
        readiness: Readiness = self._wait(self._node.wait_ready(timeout), timeout)
        return readiness

    def wait_for(self, condition: int | Callable[[Pool], object], *, timeout: Seconds | None = None) -> None:
        is_met = as_predicate(condition)
        if not is_met(self):
            same = condition if isinstance(condition, int) else lambda _: is_met(self)
            self._wait(self._node.wait_for(same, timeout=timeout), timeout)

    def __repr__(self) -> str:
        return f"<gossip.Pool {self.id} of {self._node!r}>"

    def _subscribe[T](
        self, make: Callable[[RawEvent], T | None], hooks: list[str], maxsize: int, snapshot: bool
    ) -> Subscription[T]:
        subscription: Subscription[T] = self._node._subscribe(make, hooks, maxsize, snapshot)
        return subscription

    def _wait[T](self, task: Task[T], timeout: Seconds | None) -> T:
        clock, longest = self._node._clock, HANG_LIMIT + (finite(optional_seconds(timeout)) or 0.0)
        if not clock.run_until(lambda: task.done, longest):
            raise clock.unreached(f"{task!r} is not done after {longest:g} s")
        return task.result()


# A method waits if it is a coroutine in asyncio. Those that the class doesn't define need nothing special.
for name, method in vars(aio.Pool).items():
    if iscoroutinefunction(method) and not name.startswith("_") and name not in vars(BlockingPool):
        setattr(BlockingPool, name, _blocking(getattr(Pool, name)))
