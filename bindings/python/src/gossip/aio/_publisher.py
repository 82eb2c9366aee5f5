"""The methods `publish` and `subscribe` of a pool, for coroutines."""

import asyncio
from collections.abc import Mapping
from inspect import markcoroutinefunction

from .. import _core
from .._core import Operation
from .._pools.pool import Pool as SyncPool
from .._values.address import Seconds, optional_seconds
from .._values.publications import Publication, PublicationsLost
from .._values.types import Buffer
from ._calls import Calls
from ._subscribing import Subscribing, SubscribingCoroutine
from ._subscription import Subscription
from ._watch import BATCH

__all__ = ["Publisher"]


class Publisher:
    """A part of `Pool`."""

    _core: _core.Pool
    _sync: SyncPool
    _calls: Calls
    _published = 0

    async def publish(
        self, subject: str, data: Buffer, headers: Mapping[str, str] | None = None, timeout: Seconds | None = None
    ) -> None:
        """Sends up to 1 MiB of data to every subscription to `subject` in the pool, including those of this node.

        A subject has 1 to 255 bytes of UTF-8 without a zero byte, and no character is special. `headers` have the
        limits of those of a `request`. Publications arrive at most once, and in the order of this node's calls.

        The call doesn't wait for the delivery, but `leave` does. The first call waits up to 4 s for the join and for
        the subscribers. Later calls wait only while 4 MiB are undelivered. A subscriber that reads 4 MiB a second
        sets their pace, and a frozen one delays them once, by 2 s. After a `TimeoutError`, nothing was published.

        Raises `JoinError` if a seed refuses this node, or if a subscribing member has this node's name. Raises
        `NotJoinedError` after `leave`.

        If the call is cancelled, the publication may still arrive.
        """
        wait = optional_seconds(timeout)
        if not self._core.publish_at_once(subject, data, headers):
            await self._calls.run(self._core, Operation.publish(subject, data, headers), wait)
            return
        # A loop that only publishes may never have to wait. Yielding first would let later calls overtake this one.
        self._published += 1
        if self._published % BATCH == 0:
            await asyncio.sleep(0)

    # Mocks ask `inspect.iscoroutinefunction`.
    @markcoroutinefunction
    def subscribe(self, subject: str, *, prefix: bool = False) -> Subscribing:
        """Subscribes to the publications to `subject`, or with `prefix` to all whose subjects start with it.

        The empty prefix matches all subjects. Each publication that is made after the return arrives, or a later
        `PublicationsLost` does, unless its publisher ends before it has reached any subscriber that survives.

        The first call waits up to 4 s, for the join and until the members know of it. Further subscriptions begin at
        once. Raises `NotStartedError` before the node has started.

        A subscription holds `subscription_queue_size` bytes. When it is full, publishers wait for a reader that takes
        4 MiB a second. For a slower one they wait about a second, and then `PublicationsLost` replaces its contents. So
        close a subscription that you no longer read.

        Use the result in `async with`, or await it. A subscription needs no file descriptor, so you can have thousands.
        """
        return SubscribingCoroutine(self._subscription(subject, prefix))

    async def _subscription(self, subject: str, prefix: bool) -> Subscription[Publication | PublicationsLost]:
        with self._sync._subscribing(subject, prefix) as (operation, subscription):
            await self._begin_subscription(operation)
            return Subscription._without_descriptor(subscription, self._calls)

    async def _begin_subscription(self, operation: Operation) -> None:
        await self._calls.run(self._core, operation, None)
