"""The compiled pool of a simulated host, and the results that outlive its process."""

from asyncio import CancelledError
from collections.abc import Callable
from functools import partial
from typing import Any
from weakref import WeakSet

from .. import _core
from ..errors import ClosedError

__all__ = ["Call", "Handle"]


READABLE = ("health_score", "local_node", "map", "max_broadcast_size", "metrics", "num_members")
"""The methods without arguments that a real pool still answers after its shutdown."""


class Call:
    """A call of the core, which is valid only until the pool stops."""

    def __init__(self, core: _core.SimulatedCall) -> None:
        self.is_done: Callable[[], bool] = core.is_done
        self.result: Callable[[], Any] = core.result
        self._core = core

    def settle(self, result: Callable[[], Any]) -> None:
        """Ends the call with a result that doesn't depend on the core."""
        self.is_done = lambda: True
        self.result = result

    def cancel(self) -> None:
        """Ends a request, or drops a broadcast that is still waiting. Commands continue."""
        if not self.is_done() and self._core.cancel():
            self.settle(partial(_raise, CancelledError()))


class Handle:
    """Passes calls on to the compiled pool. That forgets everything when it stops, so this keeps the last answers."""

    def __init__(self, pool: _core.SimulatedPool) -> None:
        self._pool = pool
        self._calls: WeakSet[Call] = WeakSet()
        self._last: dict[str, Callable[..., Any]] = {}

    def __getattr__(self, name: str) -> Any:
        return self._last.get(name) or getattr(self._pool, name)

    def follow(self, core: _core.SimulatedCall) -> Call:
        """Keeps the result of a call beyond the end of the pool."""
        call = Call(core)
        self._calls.add(call)
        return call

    def stop(self, stop: Callable[[], None], reason: str) -> None:
        """Calls `stop`. Calls that are done keep their results, and the others fail with `reason`."""
        failure = partial(_raise, ClosedError(reason))
        results = {each: _frozen(each.result) if each.is_done() else failure for each in self._calls}
        stop()
        for call, result in results.items():
            call.settle(result)
        self._calls.clear()
        self._last = {}

    def shut_down(self, reason: str) -> None:
        """Stops the pool, which remains readable until the next `stop`."""
        last: dict[str, Callable[..., Any]] = {name: _frozen(getattr(self._pool, name)) for name in READABLE}
        members, start = self._pool.members(None), self._pool.wall_clock(0.0)
        self.stop(self._pool.shutdown, reason)
        self._last = {
            **last,
            "members": lambda _: members,
            "servers": lambda _: [],
            "wall_clock": lambda received: start + received,
        }


def _frozen[T](call: Callable[[], T]) -> Callable[[], T]:
    """Calls a function now, and returns one that repeats its result or exception."""
    try:
        value = call()
    except (Exception, CancelledError) as error:
        return partial(_raise, error)
    return lambda: value


def _raise(error: BaseException) -> Any:
    raise error.with_traceback(None)
