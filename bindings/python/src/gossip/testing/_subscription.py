"""Subscriptions that wait in virtual time. Their queues are the same as those of real pools."""

import asyncio
from collections.abc import Callable

from .. import _core, aio
from .._base.wakeups import Wakeups
from .._base.weakset import SafeWeakSet
from .._pools.map_watch import QUEUE_SIZE, MapChanges
from .._pools.subscription import Subscription
from .._values.events import RawEvent
from .._values.types import Message
from ..aio._watch import Watch
from ._clock import Clock
from ._loop import Loop
from ._values import LONGEST

__all__ = ["HANG_LIMIT", "BlockingSubscription", "Messages", "Readers", "SimulatedChanges", "finite"]


HANG_LIMIT = 600.0
"""Virtual seconds after which a blocking call without a timeout fails the test instead of hanging."""


def finite(timeout: float | None) -> float | None:
    """Returns `None` for a timeout that a simulation can't reach, such as `math.inf`."""
    return None if timeout is None or timeout > LONGEST - HANG_LIMIT else timeout


class BlockingSubscription[T](Subscription[T]):
    """Advances the simulation while it waits."""

    def __init__(
        self, queue: _core.Events, make: Callable[[RawEvent], T | None], clock: Clock, readers: Readers
    ) -> None:
        super().__init__(queue, make)
        self._clock = clock
        self._readers = readers

    def close(self) -> None:
        super().close()
        self._readers.wake()

    def _next(self, timeout: float | None) -> T | None:
        events: list[T] = []

        def is_ready() -> bool:
            while not events and (calls := self._queue.take(1)):
                if (event := self._make(calls[0])) is not None:
                    events.append(event)
            return bool(events) or self.ended

        timeout = finite(timeout)
        if self._clock.run_until(is_ready, HANG_LIMIT if timeout is None else timeout):
            return events[0] if events else None
        raise self._clock.unreached(f"no event for {HANG_LIMIT:g} s") if timeout is None else TimeoutError("timed out")


class SimulatedChanges(MapChanges):
    """The changes of a simulated map."""

    def __init__(self, pool: _core.Pool, clock: Clock) -> None:
        super().__init__(pool)
        self._clock = clock

    def read(self) -> None:
        """Wakes the watches that the queued changes concern."""
        while events := self._queue.take(QUEUE_SIZE):
            self._wake(events)
        if self.has_ended():
            self.wake_all()

    def wait(self, wakeups: Wakeups, seen: int) -> None:
        """Advances the simulation until the next wake-up after `seen`."""
        if not self._clock.run_until(lambda: wakeups.count != seen, HANG_LIMIT):
            raise self._clock.unreached(f"no change of the map for {HANG_LIMIT:g} s")

    def _start(self) -> None:
        """Needs no thread, because the simulation calls `read`."""
        self.read()


class Readers(Watch):
    """The tasks that wait in the subscriptions of one node. The simulation wakes them, not a file descriptor."""

    def __init__(self) -> None:
        super().__init__(lambda: -1, "a simulated subscription")
        self.map_changes: SafeWeakSet[SimulatedChanges] = SafeWeakSet()

    def wake(self) -> None:
        """Wakes every task of a subscription, and the watches whose entries have changed."""
        super().wake()
        for changes in self.map_changes:
            changes.read()

    async def ready(self) -> None:
        """Waits for `wake`."""
        loop = asyncio.get_running_loop()
        if not isinstance(loop, Loop):
            raise RuntimeError("only a simulated application can await simulated events; use Simulation.run")
        waiter = loop.create_future()
        self._waiting.append(waiter)
        try:
            await waiter
        finally:
            self._waiting.remove(waiter)


class Messages(list[Message]):
    """The messages that a node has received. Call it to subscribe to new ones, as with a real pool."""

    def __init__(self, received: list[Message], subscribe: Callable[..., aio.Subscription[Message]]) -> None:
        super().__init__(received)
        self._subscribe = subscribe

    def __call__(self, *, maxsize: int = 4096) -> aio.Subscription[Message]:
        return self._subscribe(maxsize=maxsize)

    def __reduce__(self) -> tuple[object, ...]:
        return list, (list(self),)
