"""Stops loops over watches and subscriptions while SIGTERM ends the process.

If the leave ended such a loop, the code after it would run as if its wait had succeeded. An exception could be caught,
or let the code that waits for its thread or task go on. So the loop stays where it is, as in any program that is killed.
"""

import time
from collections.abc import Callable

from ._wait import SLICE

__all__ = ["has_begun", "suspend", "suspend_async"]

has_begun: bool = False
"""Set by `_sigterm`, which then ends the process within seconds."""


def suspend(is_closed: Callable[[], bool]) -> None:
    """After SIGTERM, returns only if the program closes what the loop reads."""
    while has_begun and not is_closed():
        time.sleep(SLICE)


async def suspend_async(is_closed: Callable[[], bool]) -> None:
    """The same for a task."""
    import asyncio

    while has_begun and not is_closed():
        await asyncio.sleep(SLICE)
