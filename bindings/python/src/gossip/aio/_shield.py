"""Waits that can't be cancelled."""

import asyncio
import sys
from collections.abc import Callable, Coroutine
from contextlib import nullcontext
from typing import Any

__all__ = ["shielded"]


async def shielded[T](work: Coroutine[Any, Any, T], cancel: Callable[[], object] = lambda: None) -> T:
    """Awaits `work` to its end. A cancellation calls `cancel` immediately, and is raised afterwards."""
    task = asyncio.get_running_loop().create_task(work)
    cancelled: asyncio.CancelledError | None = None
    # Without a shield, a cancel scope of anyio cancels again in each turn of the loop.
    anyio: Any = sys.modules.get("anyio")
    with anyio.CancelScope(shield=True) if anyio else nullcontext():
        while not task.done():
            try:
                await asyncio.wait([task])
            except asyncio.CancelledError as error:
                cancelled = error
                cancel()
    if cancelled is not None:
        raise cancelled from (None if task.cancelled() else task.exception())
    return task.result()
