"""Queues of events, for coroutines."""

import asyncio
from collections.abc import AsyncIterator
from types import TracebackType
from typing import Generic, Self, TypeVar, final

from .._base.wait import handles_signals
from .._pools.subscription import Subscription as SyncSubscription
from .._pools.subscription import must_withhold
from .._process import lifecycle, loop_ending
from .._values.types import QueueStats
from ..errors import ClosedError
from ._calls import Calls
from ._watch import Watch

__all__ = ["Subscription"]

# A type parameter would be inferred as invariant, because `drain` returns a list.
T_co = TypeVar("T_co", covariant=True)


@final
class Subscription(Generic[T_co]):  # noqa: UP046
    """A bounded queue of the events of a pool or node, for the tasks of one loop. Each event goes to one task.

    Use `async for` or `get`. It ends with its pool or node, or when it is closed or garbage-collected. You can still
    read the remaining events. A full queue drops and counts events, except changes of membership.
    `Pool.subscribe` describes the limit for publications.
    """

    def __init__(self, subscription: SyncSubscription[T_co], /) -> None:
        self._sync = subscription
        self._watch = Watch(subscription.fileno, repr(subscription))
        self._calls: Calls | None = None

    @classmethod
    def _without_descriptor(cls, subscription: SyncSubscription[T_co], calls: Calls) -> Self:
        """Wraps a subscription so that its readers wait with the file descriptor of the node's calls."""
        wrapped = cls(subscription)
        wrapped._calls = calls
        return wrapped

    @property
    def sync(self) -> SyncSubscription[T_co]:
        """The same subscription in the synchronous API."""
        return self._sync

    async def get(self) -> T_co:
        """Waits for the next event. Raises `ClosedError` if the subscription has ended and is empty.

        Cancelling the wait loses no event.
        """
        if self._watch.should_yield():
            await asyncio.sleep(0)
        while (event := self._sync.try_get()) is None:
            if self._calls is None:
                await self._watch.ready()
            elif (raw := await self._calls.take_or_wait(self._sync._queue)) and (event := self._sync._make(raw)):
                break
        return event

    def try_get(self) -> T_co | None:
        """Returns the next event or `None`. Raises `ClosedError` if the subscription has ended and is empty."""
        return self._sync.try_get()

    def drain(self, limit: int | None = None) -> list[T_co]:
        """Returns up to `limit` queued events without waiting. To detect the end, check `ended`."""
        return self._sync.drain(limit)

    @property
    def ended(self) -> bool:
        """Whether the subscription is closed, or its pool or node is shut down."""
        return self._sync.ended

    @property
    def dropped(self) -> int:
        """The number of events dropped because the queue was full."""
        return self._sync.dropped

    def stats(self) -> QueueStats:
        """Returns the counters of the queue. Its `limit` doesn't apply to publications."""
        return self._sync.stats()

    def close(self) -> None:
        """Ends the subscription, and wakes all waiting readers."""
        self._watch.wake()
        self._sync.close()

    async def __aiter__(self) -> AsyncIterator[T_co]:
        while True:
            try:
                event = await self.get()
            except ClosedError:
                break
            except SystemExit:
                # The exit ends waiting threads in this way. Here it would stop the whole loop, which `atexit` may need.
                if handles_signals() or not lifecycle.is_exiting():
                    raise
                break
            if not (loop_ending.has_begun and must_withhold(event)):
                yield event
        await loop_ending.end_async_loop(lambda: self._sync.closed)

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None, /
    ) -> None:
        self.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None, /
    ) -> None:
        self.close()

    def __repr__(self) -> str:
        return f"<gossip.aio.Subscription {'ended' if self.ended else 'open'}>"
