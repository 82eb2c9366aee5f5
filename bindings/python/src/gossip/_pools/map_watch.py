"""Follows keys and prefixes of the shared map. All watches of a map share one event queue."""

import threading
import weakref
from collections.abc import Callable
from contextlib import suppress
from copy import copy
from typing import Any, Self, final

from .. import _core
from .._base.wakeups import Wakeups
from .._process import loop_ending
from .._process.signal_mask import with_signals_blocked
from .._values.events import RawEvent
from ..errors import ForkedError, NotReadyError, NotStartedError

__all__ = ["MapChanges", "MapWatch", "Watched"]


QUEUE_SIZE = 4096
"""Beyond so many unread changes, every watch reads its state again."""

_NO_STATE: Any = object()


class Watched(Wakeups):
    """What the watches of one key or prefix share."""

    def __init__(self, in_filter: _core.KeyWatch) -> None:
        super().__init__()
        self._in_filter = in_filter
        # Replaced as a whole, so that threads and signal handlers need no lock.
        self._latest: tuple[_core.MapRange, list[Any]] = _core.MapRange(), []

    def entries[T](self, view: _core.MapView, prefix: str, records: tuple[type[T], type, _core.Pool]) -> list[T]:
        """Converts only the entries that have changed since the last call. The caller must not change the list.

        The changes come from comparing two snapshots. Events only wake a watch, because they lag behind the map.
        """
        known, old = self._latest
        if (update := known.updated(view, prefix, records)) is None:
            return old
        known, splices = update
        entries = _spliced(old, splices) if splices else old
        self._latest = known, entries
        return entries


def _spliced[T](old: list[T], splices: list[tuple[int, int, list[T]]]) -> list[T]:
    """Replaces parts of a copy in a single step, because each step would move the rest of the list."""
    first = last = splices[0][0]
    middle: list[T] = []
    for start, end, added in splices:
        middle += old[last:start]
        middle += added
        last = end
    entries = old.copy()
    entries[first:last] = middle
    return entries


class MapChanges:
    """Wakes the watches that a change concerns. Only they keep it alive, so a map without watches costs nothing."""

    def __init__(
        self, pool: _core.Pool, is_ready: Callable[[], bool] = lambda: True, on_end: Callable[[], None] = lambda: None
    ) -> None:
        self.pool: _core.Pool = pool
        self.is_ready: Callable[[], bool] = is_ready
        self.on_end: Callable[[], None] = on_end
        """Raises an exception if the pool has ended because of a failure."""
        self._filter = _core.KeyFilter()
        self._queue = self._filter.queue(QUEUE_SIZE)
        self._prefix_lengths: tuple[int, ...] = ()
        self._watched: weakref.WeakValueDictionary[tuple[str, bool], Watched] = weakref.WeakValueDictionary()
        # Reentrant, because a signal handler may begin a watch.
        self._lock = threading.RLock()
        pool.subscribe(self._queue, ["notify_entry"], True)
        self._start()

    def __del__(self) -> None:
        with suppress(ForkedError):
            self._queue.close()

    def has_ended(self) -> bool:
        """Whether the pool is shut down."""
        return self._queue.is_closed()

    def wakeups(self, text: str, is_prefix: bool) -> Watched:
        """Follows a key or a prefix for as long as the result is kept."""
        with self._lock:
            if watched := self._watched.get((text, is_prefix)):
                return watched
            if is_prefix and len(text) not in self._prefix_lengths:
                self._prefix_lengths += (len(text),)
            return self._watched.setdefault((text, is_prefix), Watched(self._filter.watch(text, is_prefix)))

    def wait(self, wakeups: Wakeups, seen: int) -> None:
        """Blocks until the next wake-up after `seen`."""
        wakeups.wait(seen, None)

    def wake_all(self) -> None:
        """Makes every watch read its state again."""
        for reference in self._watched.valuerefs():
            if wakeups := reference():
                wakeups.wake()

    def _wake(self, events: list[RawEvent]) -> None:
        # Not a set, because a simulation needs the same order in each run.
        for key in dict.fromkeys(fields[0] if fields else None for _, _, fields, _ in events):
            if key is None:
                return self.wake_all()
            prefixes = [(key[:length], True) for length in self._prefix_lengths if length <= len(key)]
            for place in [(key, False), *prefixes]:
                if wakeups := self._watched.get(place):
                    wakeups.wake()

    def _start(self) -> None:
        thread = threading.Thread(target=_read, args=(self._queue, weakref.ref(self)), name="gossip-watch", daemon=True)
        with_signals_blocked(thread.start)


def _read(queue: _core.Events, owner: weakref.ref[MapChanges]) -> None:
    while events := queue.wait_on_hook_thread(QUEUE_SIZE):
        if changes := owner():
            changes._wake(events)
        del changes, events
    if changes := owner():
        changes.wake_all()


@final
class MapWatch[T]:
    """The states of a key or a prefix, created by `SharedMap.watch`. One reader uses it with `for` or `async for`.

    It ends when its pool is shut down, or when it is closed or garbage-collected. Cancelling a wait loses nothing.
    A loop can therefore end before the value that it waits for: act inside the loop, or use `for ... else`. The end of
    the process never ends a loop normally.
    """

    _state: T

    def __init__(
        self, changes: Callable[[], MapChanges], text: str, is_prefix: bool, read: Callable[[_core.Pool, Watched], T]
    ) -> None:
        self._changes = changes
        self._place = text, is_prefix
        self._read = read
        self._following: tuple[MapChanges, Watched] | None = None
        self._is_closed = False
        self._seen = -1
        self._state = _NO_STATE

    def close(self) -> None:
        """Ends the iteration. Any thread may call it."""
        self._is_closed = True
        following, self._following = self._following, None
        if following is not None:
            following[1].wake()

    def __iter__(self) -> Self:
        return self

    def __next__(self) -> T:
        while following := self._follow():
            changes, wakeups = following
            if self._update(changes, wakeups):
                return self._result()
            if self._follow():
                changes.wait(wakeups, self._seen)
        loop_ending.end_loop(lambda: self._is_closed)
        raise StopIteration

    def __aiter__(self) -> Self:
        return self

    async def __anext__(self) -> T:
        import asyncio

        # The reader of a busy key may never have to wait, and other tasks need their turn.
        await asyncio.sleep(0)
        while following := self._follow():
            changes, wakeups = following
            if self._update(changes, wakeups):
                return self._result()
            if self._follow():
                await wakeups.wait_async(self._seen)
        await loop_ending.end_async_loop(lambda: self._is_closed)
        raise StopAsyncIteration

    def _follow(self) -> tuple[MapChanges, Watched] | None:
        """Returns `None` at the end. Call it again before a wait, because the last wake-up may be seen already."""
        following = self._following
        if self._is_closed:
            return None
        if following is None:
            changes = self._changes()
            following = self._following = changes, changes.wakeups(*self._place)
        changes, _ = following
        if changes.has_ended():
            changes.on_end()
            return None
        return following

    def _update(self, changes: MapChanges, wakeups: Watched) -> bool:
        """Returns whether there is a new state."""
        count, before = wakeups.count, self._state
        if count != self._seen and changes.is_ready():
            # An event follows when the node has become ready.
            with suppress(NotReadyError, NotStartedError):
                state = self._read(changes.pool, wakeups)
                # The node may have left meanwhile.
                if changes.is_ready():
                    self._state = state
        self._seen = count
        return self._state is not before and self._state != before

    def _result(self) -> T:
        _, is_prefix = self._place
        # The reader may change its list.
        return copy(self._state) if is_prefix else self._state
