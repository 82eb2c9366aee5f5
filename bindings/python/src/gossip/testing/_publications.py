"""The publications and subscriptions of a simulated pool."""

import asyncio
from collections import deque
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import NoReturn, cast
from weakref import WeakValueDictionary

from .. import _core
from .._core import Operation
from .._pools.arguments import check_prefix
from .._values.address import Seconds, optional_seconds
from .._values.events import RawEvent
from .._values.publications import Publication, PublicationsLost, publication
from .._values.types import Buffer
from ._clock import Clock
from ._errors import ViolationError
from ._handle import Handle
from ._subscription import BlockingSubscription, Readers
from ._task import Task

__all__ = ["Publications"]

_ALL = 1 << 30


class Queue:
    """Like `_core.Events`. Publications stay in the host until they are read, so that a slow reader delays publishers."""

    def __init__(self, pool: _core.SimulatedPool, id: int) -> None:
        self.readers: Readers = Readers()
        self._pool = pool
        self._id = id
        self._kept: deque[RawEvent] = deque()
        self._last_counts: tuple[int, int, int] | None = None
        self._is_closed = False

    def take(self, limit: int) -> list[RawEvent] | None:
        if self._kept:
            return [self._kept.popleft() for _ in range(min(limit, len(self._kept)))]
        return None if self._is_closed else self._pool.take_publications(self._id, limit)

    def keep_unread(self) -> None:
        """Copies the events that the host is about to forget."""
        if not self._is_closed:
            self._kept.extend(self._pool.take_publications(self._id, _ALL))
            self._last_counts = self._last_counts or self._pool.subscription_counts(self._id)

    def close(self) -> None:
        # The end of a `with` block must not raise a violation a second time.
        with suppress(ViolationError):
            self.keep_unread()
            self._pool.unsubscribe(self._id)
        self._is_closed = True
        self.readers.wake()

    def is_closed(self) -> bool:
        return self._is_closed

    def fileno(self) -> NoReturn:
        raise NotImplementedError("a simulated subscription to subjects has no file descriptor; use get or drain")

    def stats(self) -> tuple[int, int, int, int]:
        accepted, dropped, pending = self._last_counts or self._pool.subscription_counts(self._id)
        return accepted, dropped, pending + len(self._kept), 1

    def __del__(self) -> None:
        # Another thread may be advancing the simulation.
        with suppress(ViolationError, RuntimeError):
            self._pool.unsubscribe(self._id)


class Publications:
    """Publishes and subscribes for one node, across its restarts."""

    def __init__(self, clock: Clock, host: Handle, name: str) -> None:
        self._clock = clock
        self._host = host
        self._pool = cast(_core.SimulatedPool, host)
        self._name = name
        self._queues: WeakValueDictionary[int, Queue] = WeakValueDictionary()

    def publish(
        self, subject: str, data: Buffer, headers: Mapping[str, str] | None, timeout: Seconds | None, *, yields: bool
    ) -> Task[None]:
        """Begins a publication. If it `yields`, its task isn't done before time has advanced."""
        wait, begun = optional_seconds(timeout), self._clock.now
        call = self._host.follow(self._pool.start(Operation.publish(subject, data, headers), wait))

        def is_done() -> bool:
            return call.is_done() and not (yields and self._clock.now == begun)

        return Task(f"publish of {self._name}", is_done, lambda: call.result())

    def subscribe(self, subject: str, prefix: bool) -> Task[BlockingSubscription[Publication | PublicationsLost]]:
        """Begins a subscription. Cancelling the task before its result is read ends the subscription."""
        id, begun = self._pool.subscribe_to(subject, check_prefix(prefix))
        call = self._host.follow(begun)
        queue = self._queues[id] = Queue(self._pool, id)
        subscription = BlockingSubscription(cast(_core.Events, queue), publication, self._clock, queue.readers)
        is_delivered = False

        def read() -> BlockingSubscription[Publication | PublicationsLost]:
            nonlocal is_delivered
            call.result()
            is_delivered = True
            return subscription

        def cancel() -> None:
            if not is_delivered:
                subscription.close()
                call.settle(_cancelled)

        return Task(f"subscribe of {self._name}", lambda: call.is_done(), read, cancel)

    def wake(self, id: int) -> None:
        """Wakes the readers of a subscription that has new events."""
        if (queue := self._queues.get(id)) is not None:
            queue.readers.wake()

    @contextmanager
    def ending(self) -> Iterator[None]:
        """Ends the subscriptions after a block that stops the pool. Their events can still be read."""
        queues = list(self._queues.values())
        for queue in queues:
            queue.keep_unread()
        yield
        self._queues.clear()
        for queue in queues:
            queue.close()


def _cancelled() -> NoReturn:
    raise asyncio.CancelledError
