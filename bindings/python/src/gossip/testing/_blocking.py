"""The synchronous API of a simulated pool."""

import asyncio
from collections.abc import Callable, Iterable, Mapping
from functools import wraps
from typing import Any, TypeVar

from .._pools.arguments import as_predicate, check_topic, positive
from .._pools.pool import Pool
from .._pools.request_server import RequestServer, blocking_handler
from .._pools.subscription import Subscription
from .._values.address import Seconds, Target, as_bytes, optional_seconds
from .._values.events import RawEvent
from .._values.publications import Publication, PublicationsLost
from .._values.results import RequestResult
from .._values.types import Buffer, Message, Readiness, Reply
from ._loop import Loop
from ._subscription import HANG_LIMIT, finite
from ._task import Task

__all__ = ["BlockingPool"]

T = TypeVar("T")


def _blocking(method: Callable[..., object]) -> Any:
    """Calls the node's method of the same name, and waits for its task."""

    @wraps(method)
    def call(self: "BlockingPool", *args: Any, **named: Any) -> Any:
        task = getattr(self._node, method.__name__)(*args, **named)
        return None if task is None else self._wait(task, named.get("timeout"))

    return call


class BlockingPool(Pool):
    """A `gossip.Pool` whose blocking methods advance the simulation."""

    add_seeds = _blocking(Pool.add_seeds)
    dial = _blocking(Pool.dial)
    doctor = _blocking(Pool.doctor)
    host_metrics = _blocking(Pool.host_metrics)
    all_metrics = _blocking(Pool.all_metrics)
    join = _blocking(Pool.join)
    leave = _blocking(Pool.leave)
    migrate = _blocking(Pool.migrate)
    ping = _blocking(Pool.ping)
    send = _blocking(Pool.send)
    send_reliable = _blocking(Pool.send_reliable)
    update_node = _blocking(Pool.update_node)

    def shutdown(self, timeout: Seconds | None = 5.0) -> None:
        task = self._node.shutdown(timeout)
        # Coroutines also run while time stands still, when they are cancelled at the end.
        if not (self._node._clock.is_running or isinstance(asyncio._get_running_loop(), Loop)):
            self._wait(task, timeout)

    def broadcast(self, message: Buffer, *, name: str | Buffer = b"", timeout: Seconds | None = 0.0) -> None:
        self._wait(self._node._broadcast(as_bytes(name, "broadcast name"), message, optional_seconds(timeout)), timeout)

    def request(
        self,
        member: Target,
        topic: str,
        data: Buffer,
        *,
        timeout: Seconds | None = None,
        headers: Mapping[str, str] | None = None,
    ) -> bytes:
        return self.request_first([member], topic, data, timeout=timeout, headers=headers).data

    def request_first(
        self,
        members: Iterable[Target],
        topic: str,
        data: Buffer,
        *,
        timeout: Seconds | None = None,
        headers: Mapping[str, str] | None = None,
    ) -> Reply:
        self._check_may_wait()
        reply: Reply = self._wait(
            self._node.request_first(members, topic, data, timeout=timeout, headers=headers), timeout
        )
        return reply

    def call(
        self,
        topic: str,
        data: Buffer,
        *,
        key: str | Buffer | None = None,
        timeout: Seconds | None = None,
        headers: Mapping[str, str] | None = None,
    ) -> Reply:
        self._check_may_wait()
        reply: Reply = self._wait(self._node.call(topic, data, key=key, timeout=timeout, headers=headers), timeout)
        return reply

    def request_all(
        self,
        topic: str,
        data: Buffer,
        *,
        members: Iterable[Target] | None = None,
        timeout: Seconds | None = None,
        headers: Mapping[str, str] | None = None,
    ) -> list[RequestResult]:
        self._check_may_wait()
        task: Task[list[RequestResult]] = self._node.request_all(
            topic, data, members=members, timeout=timeout, headers=headers
        )
        return self._wait(task, timeout)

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

    def _subscribe(
        self, make: Callable[[RawEvent], T | None], hooks: list[str], maxsize: int, snapshot: bool
    ) -> Subscription[T]:
        subscription: Subscription[T] = self._node._subscribe(make, hooks, maxsize, snapshot)
        return subscription

    def _check_may_wait(self) -> None:
        """Call it before a request begins, or the request would be sent although the call fails."""
        if self._node._clock.is_running:
            raise RuntimeError("the simulation is already advancing; a handler that makes requests must await them")

    def _wait(self, task: Task[T], timeout: Seconds | None) -> T:
        clock, longest = self._node._clock, HANG_LIMIT + (finite(optional_seconds(timeout)) or 0.0)
        if not clock.run_until(lambda: task.done, longest):
            raise clock.unreached(f"{task!r} is not done after {longest:g} s")
        return task.result()
