"""Subscriptions to kinds of events, for coroutines."""

from typing import overload

from .._pools.event_source import EventSource as SyncSource
from .._pools.subscription import Subscription as SyncSubscription
from .._values.events import Dropped, Event, Kept, Overflow
from ._subscription import Subscription

__all__ = ["EventSource"]


class EventSource:
    """A pool or a node."""

    @overload
    def events[A: Kept](self, kind: type[A], /, *, maxsize: int = 4096, snapshot: bool = True) -> Subscription[A]: ...
    @overload
    def events[A: Kept, B: Kept](
        self, first: type[A], second: type[B], /, *, maxsize: int = 4096, snapshot: bool = True
    ) -> Subscription[A | B]: ...
    @overload
    def events[A: Kept, B: Kept, C: Kept](
        self, first: type[A], second: type[B], third: type[C], /, *, maxsize: int = 4096, snapshot: bool = True
    ) -> Subscription[A | B | C]: ...
    @overload
    def events[D: Dropped](
        self, kind: type[D], /, *, maxsize: int = 4096, snapshot: bool = True
    ) -> Subscription[D | Overflow]: ...
    @overload
    def events(self, *kinds: type[Event], maxsize: int = 4096, snapshot: bool = True) -> Subscription[Event]: ...
    def events(self, *kinds: type[Event], maxsize: int = 4096, snapshot: bool = True) -> Subscription[Event]:  # type: ignore[misc]
        """Subscribes to events of these kinds, in order. The default is changes of membership.

        A node's subscription covers all its pools, including those that are registered later. With `snapshot`, it
        starts with a `MemberJoined` for each current member, and with `Isolated` if that applies, so that you miss
        nothing.

        If `maxsize` events are queued, further ones are dropped, and you receive an `Overflow` whether you asked for it
        or not. Changes of membership are never dropped.
        """
        return self._wrap(self._source().events(*kinds, maxsize=maxsize, snapshot=snapshot))

    def _source(self) -> SyncSource:
        """Returns the same pool or node in the synchronous API."""
        raise NotImplementedError

    def _wrap[T](self, subscription: SyncSubscription[T]) -> Subscription[T]:
        return Subscription(subscription)
