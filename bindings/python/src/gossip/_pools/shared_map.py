"""The shared map of a pool."""

import weakref
from collections.abc import Callable, ItemsView, Iterable, Iterator, Mapping, MutableMapping, ValuesView
from contextlib import suppress
from functools import partial
from typing import Any, TypeVar, cast, final, overload

from .. import _core
from .._base.record import record
from .._values.address import Seconds, count, name_of, seconds
from .._values.types import Buffer
from ..errors import ForkedError, GossipError, NotStartedError
from .map_watch import MapChanges, MapWatch, Watched

__all__ = ["MapEntry", "OwnMap", "SharedMap"]

T = TypeVar("T")

_REQUIRED: Any = object()


@final
@record(uncompared=("expires_at",))
class MapEntry:
    """An entry of the shared map, with its writer and times."""

    key: str
    """The key."""
    value: bytes
    """The value."""
    writer: str
    """The name of the member that wrote it."""
    own: bool
    """Whether the entry belongs to its writer, and disappears with it."""
    written_at: float
    """The Unix time of the write by the writer's clock, but later than that of the entry that it replaced."""
    expires_at: float | None = None
    """The Unix time at which the entry expires by this node's clock, or `None`. Not used by `==`."""


class BaseMap(MutableMapping[str, bytes]):
    """The methods for shared entries and for this node's own entries.

    Entries can disappear between two calls, so `items`, `values`, `pop` and `clear` read only once.
    """

    _is_own = False

    def __init__(self, pool: _core.Pool) -> None:
        self._pool = pool

    def put(self, key: str, value: Buffer, *, ttl: Seconds | None = None) -> None:
        """Writes an entry, which expires after `ttl` seconds if that is given.

        This node sees it immediately, and the others milliseconds later. A key has 1 to 255 bytes of UTF-8 without
        NUL, and a value up to 1 MiB; otherwise this raises a `ValueError`. Raises `MapFullError` beyond `map_size`.
        """
        if isinstance(value, str):
            raise TypeError("a value of the map must be bytes, not str; use .encode()")
        self._pool.put(
            _checked(key),
            value,
            self._is_own,
            None if ttl is None else seconds(ttl, "ttl"),
        )

    def put_many(
        self, entries: Mapping[str, Buffer] | Iterable[tuple[str, Buffer]], *, ttl: Seconds | None = None
    ) -> None:
        """Writes entries in order, as `put` does, but with less work for each.

        It isn't a transaction. Readers may see a part of the batch. If the map refuses an entry, the earlier ones stay,
        and the exception's attribute `written` is their number.
        """
        pairs = cast("Iterable[tuple[str, Buffer]]", entries.items() if isinstance(entries, Mapping) else entries)
        lifetime = None if ttl is None else seconds(ttl, "ttl")
        self._put_each([(_checked(key), value, lifetime) for key, value in pairs])

    def update(self, other: Any = (), /, **more: bytes) -> None:
        """Like `dict.update`. It writes a `dict` or a `list` with `put_many`, and an iterator as its entries arrive."""
        if isinstance(other, (dict, list, tuple)):
            given: Any = cast("Any", other)
            other = [(key, value) for key, value in (given.items() if hasattr(given, "items") else given)]
            # With a wrong type among them, the earlier entries are still written, one at a time.
            if all(isinstance(key, str) and isinstance(value, bytes) for key, value in other):
                self.put_many(other)
                other = ()
        super().update(other, **more)

    def _put_each(self, entries: list[tuple[str, Buffer, float | None]]) -> None:
        """Like `put_many`, with a time to live for each entry."""
        written, error = self._pool.put_many(entries, self._is_own)
        if error is not None:
            vars(error)["written"] = written
            try:
                raise error
            finally:
                # The traceback refers to this frame, which would keep the pool alive in a cycle.
                del error

    def entry(self, key: str, /) -> MapEntry | None:
        """Returns an entry with its writer and times, or `None`."""
        row = self._pool.map().entry(_checked(key), self._owner())
        return None if row is None else self._entry(row)

    def copy(self) -> dict[str, bytes]:
        """Returns a snapshot, sorted by key. Unlike `dict(map)`, this is safe while entries disappear."""
        return self._pool.map().items(self._owner())

    def items(self) -> ItemsView[str, bytes]:
        """Returns a snapshot of the keys and values, sorted by key."""
        return self.copy().items()

    def values(self) -> ValuesView[bytes]:
        """Returns a snapshot of the values, sorted by key."""
        return self.copy().values()

    @overload
    def pop(self, key: str, /) -> bytes: ...
    @overload
    def pop(self, key: str, /, default: bytes) -> bytes: ...
    @overload
    def pop(self, key: str, /, default: T) -> bytes | T: ...
    def pop(self, key: str, /, default: object = _REQUIRED) -> object:
        """Deletes an entry, and returns its value. This isn't atomic: two members can pop the same entry.

        With a `default`, it also deletes an entry that hasn't arrived yet.
        """
        value = self[key] if default is _REQUIRED else self.get(key, default)
        self._pool.remove(key, self._is_own)
        return value

    def clear(self) -> None:
        """Deletes all entries of this mapping that the node has received so far."""
        for key in self:
            self._pool.remove(key, self._is_own)

    def __getitem__(self, key: str) -> bytes:
        if (value := self._pool.map().get(_checked(key), self._owner())) is None:
            raise KeyError(key)
        return value

    def __setitem__(self, key: str, value: Buffer) -> None:
        self.put(key, value)

    def __delitem__(self, key: str) -> None:
        if not self._pool.remove(_checked(key), self._is_own):
            raise KeyError(key)

    def __contains__(self, key: object) -> bool:
        return isinstance(key, str) and self._pool.map().contains(key, self._owner())

    def __iter__(self) -> Iterator[str]:
        return iter(self._pool.map().keys(self._owner()))

    def __len__(self) -> int:
        return self._pool.map().len(self._owner())

    def __repr__(self) -> str:
        try:
            return f"<gossip.{type(self).__name__} with {len(self)} entries>"
        except GossipError as error:
            return f"<gossip.{type(self).__name__}: {error}>"

    def __reduce__(self) -> tuple[object, ...]:
        """Pickles and copies as a `dict`."""
        return dict, (self.copy(),)

    def _owner(self) -> bytes | None:
        if not self._is_own:
            return None
        try:
            return name_of(self._pool.local_node()[0])
        except NotStartedError:
            # The map is still empty.
            return b""

    def _entry(self, row: tuple[Any, ...]) -> MapEntry:
        key, value, writer, own, written_at, expires, _ = row
        expires_at = None if expires is None else self._pool.wall_clock(expires)
        return MapEntry(
            key=key,
            value=value,
            writer=writer,
            own=own,
            written_at=written_at,
            expires_at=expires_at,
        )


@final
class OwnMap(BaseMap):
    """The entries that belong to this node. They disappear when it leaves, fails or restarts.

    Every member can have its own entry for the same key; `SharedMap.each` returns them all.
    """

    _is_own = True


@final
class SharedMap(BaseMap):
    """Small data that every member holds in memory. As a mapping, it has the entries that any member may write.

    No method waits for the network, so you can use it from threads, hooks and coroutines. The map is eventually
    consistent: of two concurrent writes to a key, one is lost. That includes `setdefault`, so it isn't a lock.

        >>> import gossip
        >>> with gossip.Gossip(gossip.Config(name="ada", bind_addr="127.0.0.1", bind_port=0)) as node:
        ...     pool = node.register_pool(gossip.PoolConfig.lan(1, map_size=64 << 20))
        ...     pool.map["theme"] = b"dark"
        ...     pool.map.own["web"] = b"10.0.0.7:8080"
        ...     pool.map.copy(), pool.map.each("web")
        ({'theme': b'dark'}, {'ada': b'10.0.0.7:8080'})
    """

    def __init__(self, pool: _core.Pool, follow: Callable[[_core.Pool], MapChanges] = MapChanges) -> None:
        super().__init__(pool)
        self._follow = follow
        self._followed: Callable[[], MapChanges | None] = lambda: None

    @property
    def own(self) -> OwnMap:
        """The entries that belong to this node, and disappear with it."""
        return OwnMap(self._pool)

    @property
    def is_complete(self) -> bool:
        """Whether the node has received the map from other members, or has found that they have none.

        It is false after a load that ended early, and while the node drops entries because its `map_size` is too small.
        """
        return self._pool.is_map_complete()

    def each(self, key: str, /) -> dict[str, bytes]:
        """Returns every live member's own entry for this key, by the member's name."""
        return self._pool.map().each(_checked(key))

    def entries(self, prefix: str = "", limit: int | None = None) -> list[MapEntry]:
        """Returns the shared and own entries whose keys start with `prefix`, sorted by key and member."""
        rows = self._pool.map().entries(_checked(prefix), 0, None if limit is None else count(limit, "limit"), None)
        return [self._entry(row) for row in rows]

    @overload
    def watch(self, key: str) -> MapWatch[bytes | None]: ...
    @overload
    def watch(self, key: str, default: T) -> MapWatch[bytes | T]: ...
    @overload
    def watch(self, *, prefix: str) -> MapWatch[list[MapEntry]]: ...
    def watch(self, key: str | None = None, default: object = None, *, prefix: str | None = None) -> MapWatch[object]:
        """Yields `get(key, default)` or `entries(prefix)` now, and again whenever that result has changed.

        Use `for` in a thread, and `async for` in a coroutine. A slow reader skips states, but always gets the newest.
        A node that is still loading the map reports its changes when the map is complete.

            >>> import gossip
            >>> with gossip.Gossip(gossip.Config(name="ada", bind_addr="127.0.0.1", bind_port=0)) as node:
            ...     pool = node.register_pool(gossip.PoolConfig.lan(1, map_size=64 << 20))
            ...     for theme in pool.map.watch("theme", b"light"):
            ...         print(theme)
            ...         if theme == b"dark":
            ...             break
            ...         pool.map["theme"] = b"dark"
            b'light'
            b'dark'
        """
        if key is not None and prefix is None:
            return MapWatch(self._changes, _checked(key), False, lambda pool, _: SharedMap(pool).get(key, default))
        if key is None and default is None and prefix is not None:
            return MapWatch(self._changes, _checked(prefix), True, partial(_watched_entries, prefix))
        raise TypeError('watch needs either a key or a prefix, as in watch("theme", b"light") or watch(prefix="room/")')

    def _changes(self) -> MapChanges:
        with suppress(ForkedError):
            if (changes := self._followed()) and not changes.has_ended():
                return changes
        changes = self._follow(self._pool)
        self._followed = weakref.ref(changes)
        return changes

    def _preview(self, prefix: str, start: int, limit: int, max_value: int) -> tuple[int, list[tuple[MapEntry, int]]]:
        """For the dashboard: the number of matches, and a page of entries with truncated values and their full sizes."""
        view = self._pool.map()
        return view.count(prefix), [
            (self._entry(row), row[-1]) for row in view.entries(prefix, start, limit, max_value)
        ]


def _watched_entries(prefix: str, pool: _core.Pool, watched: Watched) -> list[MapEntry]:
    return watched.entries(pool.map(), prefix, SharedMap(pool)._entry)


def _checked(key: str) -> str:
    if not isinstance(key, str):
        raise TypeError(f"a key of the map must be str, not {type(key).__name__}")
    return key
