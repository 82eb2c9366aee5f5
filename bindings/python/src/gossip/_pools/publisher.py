"""The methods `publish` and `subscribe` of a pool."""

from collections.abc import Iterator, Mapping
from contextlib import contextmanager

from .. import _core
from .._core import Operation
from .._values.address import Seconds, optional_seconds
from .._values.publications import Publication, PublicationsLost, publication
from .._values.types import Buffer
from .arguments import check_prefix
from .subscription import Subscription

__all__ = ["Publisher"]


class Publisher:
    """A part of `Pool`."""

    _core: _core.Pool

    def publish(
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
        """
        wait = optional_seconds(timeout)
        if not self._core.publish_at_once(subject, data, headers):
            self._core.run(Operation.publish(subject, data, headers), wait)

    def subscribe(self, subject: str, *, prefix: bool = False) -> Subscription[Publication | PublicationsLost]:
        """Subscribes to the publications to `subject`, or with `prefix` to all whose subjects start with it.

        The empty prefix matches all subjects. Each publication that is made after the return arrives, or a later
        `PublicationsLost` does, unless its publisher ends before it has reached any subscriber that survives.

        The first call waits up to 4 s, for the join and until the members know of it. Further subscriptions begin at
        once. Raises `NotStartedError` before the node has started.

        A subscription holds `subscription_queue_size` bytes. When it is full, publishers wait for a reader that takes
        4 MiB a second. For a slower one they wait about a second, and then `PublicationsLost` replaces its contents. So
        close a subscription that you no longer read.

            >>> import gossip
            >>> with gossip.Gossip(gossip.Config(name="a", bind_addr="127.0.0.1", bind_port=0)) as node:
            ...     pool = node.register_pool(gossip.PoolConfig.local(1))
            ...     with pool.subscribe("room:", prefix=True) as rooms:
            ...         pool.publish("room:42", b"hello")
            ...         rooms.get(timeout=30)
            Publication(subject='room:42', data=b'hello', sender='a', headers={})
        """
        with self._subscribing(subject, prefix) as (operation, subscription):
            self._begin_subscription(operation)
            return subscription

    def _begin_subscription(self, operation: Operation) -> None:
        self._core.run(operation, None)

    @contextmanager
    def _subscribing(
        self, subject: str, prefix: bool
    ) -> Iterator[tuple[Operation, Subscription[Publication | PublicationsLost]]]:
        """Yields a subscription, and the operation that starts it. An exception closes the subscription."""
        queue = _core.Events(1)
        operation = queue.subscribe(subject, check_prefix(prefix))
        subscription = Subscription(queue, publication)
        try:
            yield operation, subscription
        except BaseException:
            # The traceback may keep it alive.
            subscription.close()
            raise
