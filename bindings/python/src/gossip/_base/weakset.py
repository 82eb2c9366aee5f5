"""A weak set that is safe to iterate over."""

from collections.abc import Iterator
from weakref import ref

__all__ = ["SafeWeakSet"]


class SafeWeakSet[T]:
    """A set that keeps nothing alive.

    Unlike a `WeakSet`, it can be iterated over while other threads, finalizers and signal handlers change it.
    """

    def __init__(self) -> None:
        self._refs: set[ref[T]] = set()

    def add(self, item: T) -> None:
        """Adds an object."""
        self._refs.add(ref(item, self._refs.discard))

    def clear(self) -> None:
        """Removes all objects."""
        self._refs.clear()

    def __iter__(self) -> Iterator[T]:
        """Iterates over a snapshot."""
        # Unlike a loop, `copy` is atomic.
        return iter([item for each in self._refs.copy() if (item := each()) is not None])
