"""A counter for several threads."""

from threading import get_ident

__all__ = ["Tally"]


class Tally:
    """A counter that loses nothing without the GIL, unlike `+=` on an attribute.

    Each thread counts on its own. A lock could be held for ever in a forked child.
    """

    def __init__(self) -> None:
        self._by_thread: dict[int, int] = {}

    def add(self) -> None:
        """Counts one."""
        thread = get_ident()
        self._by_thread.setdefault(thread, 0)
        self._by_thread[thread] += 1

    def total(self) -> int:
        """The sum over all threads, including those that have ended."""
        return sum(self._by_thread.copy().values())
