"""State that a forked child doesn't share with its parent."""

import os
from collections.abc import Callable

__all__ = ["PerProcess"]


class PerProcess[T]:
    """One value for each process, made at its first use.

    There is no lock, because a fork could copy it while it is held. So two threads may both call `make`, which must
    have no side effects.
    """

    def __init__(self, make: Callable[[], T]) -> None:
        self._make = make
        self._values: dict[int, T] = {}

    def get(self) -> T:
        """Returns the value of this process."""
        process = os.getpid()
        value = self._values.get(process)
        return self._values.setdefault(process, self._make()) if value is None else value

    def take(self) -> T | None:
        """Removes the value of this process, so that the next `get` makes a new one."""
        return self._values.pop(os.getpid(), None)
