"""The compiled pool of a simulated host, and the results that outlive its process."""

from asyncio import CancelledError
from collections.abc import Callable
from functools import partial
from typing import Any, TypeVar
from weakref import WeakSet

from .. import _core
from .._address import Peer
from .._types import Buffer
from ..errors import ClosedError

__all__ = ["Handle", "Operation"]

T = TypeVar("T")

READABLE = ("health_score", "local_node", "map", "max_broadcast_size", "metrics", "num_members")
"""The methods without arguments that a real pool still answers after its shutdown."""


class Operation:
    """A command or a waiting broadcast of the core. Its number is valid only until the pool stops."""

    def __init__(
        self, is_done: Callable[[], bool], result: Callable[[], Any], drop: Callable[[], None] | None = None
    ) -> None:
        self.is_done: Callable[[], bool] = is_done
        self.result: Callable[[], Any] = result
        self._drop = drop

    def settle(self, result: Callable[[], Any]) -> None:
        """Ends the operation with a result that doesn't depend on the core."""
        self.is_done = lambda: True
        self.result = result

    def cancel(self) -> None:
        """Ends a request, or drops a broadcast that is still waiting. Commands continue."""
        if self._drop is not None and not self.is_done():
            self._drop()
            self.settle(partial(_raise, CancelledError()))


class Handle:
    """Passes calls on to the compiled pool. That forgets everything when it stops, so this keeps the last answers."""

    def __init__(self, pool: _core.SimulatedPool) -> None:
        self._pool = pool
        self._operations: WeakSet[Operation] = WeakSet()
        self._last: dict[str, Callable[..., Any]] = {}

    def __getattr__(self, name: str) -> Any:
        return self._last.get(name) or getattr(self._pool, name)

    def operation(self, number: int) -> Operation:
        """Follows a task of the core."""
        operation = Operation(partial(self._pool.is_done, number), partial(self._pool.result, number))
        self._operations.add(operation)
        return operation

    def wait_ready(self, timeout: float | None) -> Operation:
        """Begins and follows a wait until the node is ready."""
        number = self._pool.wait_ready(timeout)
        operation = Operation(partial(self._pool.is_done, number), partial(self._pool.readiness, number))
        self._operations.add(operation)
        return operation

    def request(self, members: list[Peer], topic: str, data: Buffer, timeout: float) -> Operation:
        """Begins and follows a request."""
        number = self._pool.request(members, topic, data, timeout)
        end: tuple[Any, ...] | None = None

        def take_end() -> tuple[Any, ...] | None:
            nonlocal end
            end = end or self._pool.take_request_end(number, timeout)
            return end

        operation = Operation(lambda: take_end() is not None, take_end, partial(self._pool.cancel_request, number))
        self._operations.add(operation)
        return operation

    def waiting_broadcast(self, number: int) -> Operation:
        """Follows a broadcast that waits for room."""
        operation = Operation(
            partial(self._pool.is_broadcast_done, number),
            partial(self._pool.broadcast_result, number),
            partial(self._pool.cancel_broadcast, number),
        )
        self._operations.add(operation)
        return operation

    def stop(self, stop: Callable[[], None], reason: str) -> None:
        """Calls `stop`. Operations that are done keep their results, and the others fail with `reason`."""
        failure = partial(_raise, ClosedError(reason))
        results = {each: _frozen(each.result) if each.is_done() else failure for each in self._operations}
        stop()
        for operation, result in results.items():
            operation.settle(result)
        self._operations.clear()
        self._last = {}

    def shut_down(self, reason: str) -> None:
        """Stops the pool, which remains readable until the next `stop`."""
        last: dict[str, Callable[..., Any]] = {name: _frozen(getattr(self._pool, name)) for name in READABLE}
        members, start = self._pool.members(None), self._pool.wall_clock(0.0)
        self.stop(self._pool.shutdown, reason)
        self._last = {**last, "members": lambda _: members, "wall_clock": lambda received: start + received}


def _frozen(call: Callable[[], T]) -> Callable[[], T]:
    """Calls a function now, and returns one that repeats its result or exception."""
    try:
        value = call()
    except (Exception, CancelledError) as error:
        return partial(_raise, error)
    return lambda: value


def _raise(error: BaseException) -> Any:
    raise error.with_traceback(None)
