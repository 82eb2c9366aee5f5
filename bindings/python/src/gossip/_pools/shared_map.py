"""The shared map of a pool."""

import weakref
from collections.abc import Callable, Collection, ItemsView, Iterable, Iterator, Mapping, MutableMapping, ValuesView
from contextlib import suppress
from functools import partial
from itertools import chain
from typing import Any, cast, final, overload

from .. import _core
from .._base.record import record
from .._values.address import Seconds, count, name_of, seconds
from .._values.types import Buffer, mutable_twin
from ..errors import ForkedError, GossipError
from .map_watch import MapChanges, MapWatch, Watched

__all__ = ["MapEntry", "OwnMap", "SharedMap"]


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


_MutableEntry = mutable_twin(MapEntry)


class BaseMap(MutableMapping[str, bytes]):
    """The methods for shared entries and for this node's own entries.

    Entries can disappear between two calls, so `items`, `values`, `pop`, `popitem` and `clear` read only once.
    An iterator has the keys of the moment at which it was created. Until it ends, it keeps that moment's values in memory.
    """

    _is_own = False

    def __init__(self, pool: _core.Pool) -> None:
        self._pool = pool
        # The compiled module needs these to build a `MapEntry`.
        self._records = MapEntry, _MutableEntry, pool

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
        and the exception's attribute `written` is their number, so you can resume there. If the disk has failed, `written`
        counts only the entries that the journal has. The map may have further ones, which a restart can undo.
        """
        pairs = cast("Iterable[tuple[str, Buffer]]", entries.items() if isinstance(entries, Mapping) else entries)
        lifetime = None if ttl is None else seconds(ttl, "ttl")
        self._put_each([(_checked(key), value, lifetime) for key, value in pairs])

    def remove_many(self, keys: Iterable[str]) -> None:
        """Deletes entries in order, as `pop(key, None)` does, but with less work for each.

        It isn't a transaction. Readers may see a part of the batch. If the map refuses a key, the earlier ones stay
        deleted, and the exception's attribute `written` is their number, including those that had no entry. If the disk
        has failed, it counts only the deletions that the journal has, as in `put_many`.
        """
        if isinstance(keys, str | bytes):
            raise TypeError("keys must be a list, such as ['theme'], not a single key")
        _end_batch(*self._pool.remove_many([_checked(key) for key in keys], self._is_own))

    def update(self, other: Any = (), /, **more: bytes) -> None:
        """Like `dict.update`. It writes a mapping or a list as one batch, and an iterator as its entries arrive."""
        if isinstance(other, dict | BaseMap):
            self._update_from(cast("Mapping[str, bytes]", other).items())
        elif hasattr(other, "keys"):
            self._update_from((key, other[key]) for key in other.keys())
        elif isinstance(other, Collection):
            self._update_from(cast("Collection[tuple[str, bytes]]", other))
        else:
            super().update(other)
        if more:
            self._update_from(more.items())

    def _update_from(self, pairs: Iterable[tuple[Any, Any]]) -> None:
        entries: list[tuple[Any, Any, float | None]] = [(key, value, None) for key, value in pairs]
        if all(isinstance(key, str) and isinstance(value, bytes) for key, value, _ in entries):
            return self._put_each(entries)
        # With a wrong type among them, the earlier entries are still written.
        for key, value, _ in entries:
            self.put(key, value)

    def _put_each(self, entries: list[tuple[str, Buffer, float | None]]) -> None:
        """Like `put_many`, with a time to live for each entry."""
        _end_batch(*self._pool.put_many(entries, self._is_own))

    def entry(self, key: str, /) -> MapEntry | None:
        """Returns an entry with its writer and times, or `None`."""
        return self._pool.map().entry(_checked(key), self._owner(), self._records)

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
    def pop[T](self, key: str, /, default: T) -> bytes | T: ...
    def pop(self, key: str, /, default: object = _REQUIRED) -> object:
        """Deletes an entry, and returns its value. This isn't atomic: two members can pop the same entry.

        With a `default`, it also deletes an entry that hasn't arrived yet.
        """
        value = self[key] if default is _REQUIRED else self.get(key, default)
        self._pool.remove(key, self._is_own)
        return value

    def popitem(self) -> tuple[str, bytes]:
        """Deletes the entry with the lowest key, and returns its key and value. Like `pop`, this isn't atomic."""
        view, owner = self._pool.map(), self._owner()
        key = next(_keys(view, owner), None)
        if key is None or (value := view.get(key, owner)) is None:
            raise KeyError("the map is empty")
        self._pool.remove(key, self._is_own)
        return key, value

    def clear(self) -> None:
        """Deletes all entries of this mapping that the node has received so far, with `remove_many`."""
        self.remove_many(self)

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
        return _keys(self._pool.map(), self._owner())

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
        return name_of(self._pool.local_node()[0]) if self._is_own else None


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
    Reads and shared writes raise `NotReadyError` while a new node waits for its seeds or for its first join.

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
        most = None if limit is None else count(limit, "limit")
        return self._pool.map().entries(_checked(prefix), most, self._records)

    @overload
    def watch(self, key: str) -> MapWatch[bytes | None]: ...
    @overload
    def watch[T](self, key: str, default: T) -> MapWatch[bytes | T]: ...
    @overload
    def watch(self, *, prefix: str) -> MapWatch[list[MapEntry]]: ...
    def watch(self, key: str | None = None, default: object = None, *, prefix: str | None = None) -> MapWatch[object]:
        """Yields `get(key, default)` or `entries(prefix)` now, and again whenever that result has changed.

        Use `for` in a thread, and `async for` in a coroutine. A slow reader skips states, but always gets the newest.
        On a node that isn't ready, the first state comes when it is.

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


def _watched_entries(prefix: str, pool: _core.Pool, watched: Watched) -> list[MapEntry]:
    return watched.entries(pool.map(), prefix, SharedMap(pool)._records)


def _keys(view: _core.MapView, owner: bytes | None) -> Iterator[str]:
    return chain.from_iterable(view.key_pages(owner))


def _end_batch(written: int, error: Exception | None) -> None:
    if error is not None:
        vars(error)["written"] = written
        try:
            raise error
        finally:
            # The traceback refers to this frame and its callers, which would keep the pool alive in a cycle.
            del error


def _checked(key: str) -> str:
    if not isinstance(key, str):
        raise TypeError(f"a key of the map must be str, not {type(key).__name__}")
    return key
