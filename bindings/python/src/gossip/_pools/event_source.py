"""The method `events` of pools and nodes."""

from typing import overload

from .._values.address import count
from .._values.events import MEMBERSHIP, Dropped, Event, Kept, Overflow, hooks_of
from .subscription import Subscription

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

            >>> import gossip
            >>> config = gossip.Config(name="a", bind_addr="127.0.0.1", bind_port=0)
            >>> with gossip.Gossip(config) as node:
            ...     events = node.register_pool(gossip.PoolConfig.local(1)).events()
            ...     match events.get(timeout=10):
            ...         case gossip.MemberJoined(member=member):
            ...             print("+", member.name)
            + a
            >>> list(events)[-1]
            PoolEnded(pool_id=1)
        """
        return self._events(hooks_of(kinds or MEMBERSHIP), count(maxsize, "maxsize"), snapshot)

    def _events(self, hooks: list[str], maxsize: int, snapshot: bool) -> Subscription[Event]:
        raise NotImplementedError
