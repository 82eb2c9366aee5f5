"""Queues of events that the application reads."""

import contextlib
from collections.abc import Callable, Iterator
from types import TracebackType
from typing import Generic, Self, TypeVar

from .. import _core
from .._base.wait import deadline_of, handles_signals, seconds_until
from .._process import lifecycle, loop_ending
from .._values.address import Seconds, optional_seconds
from .._values.events import EntryChanged, MemberLeft, PoolEnded, RawEvent, ServersChanged
from .._values.types import QueueStats
from ..errors import ClosedError, ForkedError
from .dispatcher import current_hook_runner

__all__ = ["Subscription", "must_withhold"]

# A type parameter would be inferred as invariant, because `drain` returns a list.
T_co = TypeVar("T_co", covariant=True)


class Subscription(Generic[T_co]):  # noqa: UP046
    """A bounded, thread-safe queue of the events of a pool or node. Each event goes to one reader.

    Iterate over it, call `get`, or watch its `fileno()` and call `drain`. It ends with its pool or node, or when it is
    closed or garbage-collected. You can still read the remaining events.

    A full queue drops messages, conflicts, suspicions, pings and states, and reports them in one `Overflow`. Changes of
    membership are never lost, but a full queue keeps only the latest for each member. `Pool.subscribe` describes the
    limit for publications.
    """

    __slots__ = ("__weakref__", "_closed", "_make", "_queue")

    def __init__(self, queue: _core.Events, make: Callable[[RawEvent], T_co | None]) -> None:
        self._queue = queue
        self._make = make
        self._closed = False

    def get(self, timeout: Seconds | None = None) -> T_co:
        """Waits for the next event, by default without a time limit. Ctrl-C interrupts the wait.

        Raises `TimeoutError`, or `ClosedError` if the subscription has ended and is empty.
        """
        if (event := self._next(optional_seconds(timeout))) is None:
            raise ClosedError("subscription has ended")
        return event

    def try_get(self) -> T_co | None:
        """Returns the next event or `None`. Raises `ClosedError` if the subscription has ended and is empty."""
        while calls := self._queue.take(1):
            if (event := self._make(calls[0])) is not None:
                return event
        if calls is None:
            raise ClosedError("subscription has ended")
        return None

    def drain(self, limit: int | None = None) -> list[T_co]:
        """Returns up to `limit` queued events without waiting. To detect the end, check `ended`."""
        calls = self._queue.take(_ALL if limit is None else limit) if limit != 0 else None
        return [event for event in map(self._make, calls or ()) if event is not None]

    def fileno(self) -> int:
        """Returns a file descriptor that is readable while events are queued and after the end, or -1 after `close`.

        It doesn't become readable for events that go to a thread blocked in `get`. It never changes and belongs to the
        library: only watch it, and stop watching before `close`.
        """
        return -1 if self._closed else self._queue.fileno()

    def close(self) -> None:
        """Ends the subscription, and wakes all waiting readers."""
        self._closed = True
        # In a forked child there is nothing to close.
        with contextlib.suppress(ForkedError):
            self._queue.close()

    @property
    def closed(self) -> bool:
        """Whether `close` has been called."""
        return self._closed

    @property
    def ended(self) -> bool:
        """Whether the subscription is closed, or its pool or node is shut down."""
        return self._queue.is_closed()

    @property
    def dropped(self) -> int:
        """The number of events dropped because the queue was full."""
        return self.stats().dropped

    def stats(self) -> QueueStats:
        """Returns the counters of the queue. Its `limit` doesn't apply to publications."""
        return QueueStats(*self._queue.stats())

    def __iter__(self) -> Iterator[T_co]:
        """Yields events until the subscription has ended and is empty."""
        while (event := self._next(None)) is not None:
            if not (loop_ending.has_begun and must_withhold(event)):
                yield event
        loop_ending.end_loop(lambda: self._closed)

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None, /
    ) -> None:
        self.close()

    def __repr__(self) -> str:
        return f"<gossip.Subscription {'ended' if self.ended else 'open'}>"

    def __reduce__(self) -> tuple[object, ...]:
        raise TypeError("a Subscription cannot be pickled; subscribe in each process")

    def _next(self, timeout: float | None) -> T_co | None:
        """Waits for the next event. Returns `None` at the end."""
        deadline = deadline_of(timeout)
        while (calls := self._queue.take(1) or self._wait(deadline)) is not None:
            if not calls:
                raise TimeoutError("timed out")
            if (event := self._make(calls[0])) is not None:
                return event
        return None

    def _wait(self, deadline: float | None) -> list[RawEvent] | None:
        """Waits for the next call. Returns an empty list at the deadline, and `None` at the end."""
        # The core only checks after 50 ms without an event.
        if (rest := seconds_until(deadline)) != 0 and not self.ended:
            _core.check_interrupt()
        return self._queue.wait(1, rest, handles_signals())


def must_withhold(event: object) -> bool:
    """Whether the leave after SIGTERM may have caused an event. Handlers still get it, as the leave waits for them."""
    if current_hook_runner.get():
        return False
    if isinstance(event, EntryChanged):
        return event.key is None or event.own and event.value is None and lifecycle.has_node(event.member)
    if isinstance(event, MemberLeft):
        return lifecycle.has_node(event.member.name)
    return isinstance(event, PoolEnded | ServersChanged)


_ALL = 1 << 30
