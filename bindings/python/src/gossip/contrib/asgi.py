"""Makes an ASGI server a member from its start, if its application has no lifespan. End Django's `asgi.py` with:

    application = with_pool(get_asgi_application(), pool)

daphne never runs a lifespan, so call `pool.start()` there instead.
"""

from collections.abc import Awaitable, Callable
from functools import partial
from typing import Any

from .. import aio
from .._workers.connect import ConnectedPool
from ._lifespan import Receive, Send, run_lifespan

__all__ = ["with_pool"]


def with_pool(
    application: Callable[[Any, Any, Any], Awaitable[None]], pool: ConnectedPool | aio.ConnectedPool
) -> Callable[[Any, Receive, Send], Awaitable[None]]:
    """Returns an application that joins when the server starts, and leaves when it stops.

    `pool` is the result of either `connect`. If `application` has a lifespan of its own, that runs in between.
    """
    if not isinstance(pool, ConnectedPool | aio.ConnectedPool):
        raise TypeError(f"pool must be the result of connect, not {type(pool).__name__}")
    connected = aio.ConnectedPool(pool) if isinstance(pool, ConnectedPool) else pool

    async def wrapped(scope: Any, receive: Receive, send: Send) -> None:
        if scope["type"] == "lifespan":
            await run_lifespan(connected.lifespan(application), "the pool", receive, send, partial(application, scope))
        else:
            await application(scope, receive, send)

    return wrapped
