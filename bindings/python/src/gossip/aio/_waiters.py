"""Finds out whether one task is waiting for another."""

import asyncio
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import Any

__all__ = ["with_waiters"]


def with_waiters(tasks: Iterable[object]) -> set[object]:
    """These tasks, and those that await one: directly, or with `gather`, `shield`, `wait`, `wait_for` or a task group.

    It misses a task that waits in another way, for example for an event that one of them will set.
    """
    found: set[object] = set()
    pending = list(tasks)
    while pending:
        if asyncio.isfuture(future := pending.pop()) and future not in found:
            found.add(future)
            for callback, _ in getattr(future, "_callbacks", None) or ():
                pending += _referents(callback)
    return found


def _referents(callback: Any) -> Iterator[object]:
    """The objects that the done callback of a future may wake."""
    owner = getattr(callback, "__self__", None)
    yield getattr(owner, "_parent_task", owner)
    yield from getattr(callback, "args", ())
    for cell in getattr(callback, "__closure__", None) or ():
        with suppress(ValueError):  # the cell is empty
            yield cell.cell_contents
