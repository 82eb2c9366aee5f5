"""The command `request`, which calls a topic of a member."""

import asyncio
import base64
import time
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from gossip import ClosedError, NotTakenError, Pool, RequestError

from ..dashboard.http import HttpError
from .fields import data_field, text_field, timeout_field

__all__ = ["REQUEST_LONGEST", "REQUEST_TIMEOUT", "Requests"]

REQUEST_TIMEOUT = 10.0
REQUEST_LONGEST = 300.0
RUNNING = 16
"""The limit of concurrent requests. It leaves connections for other commands."""


class Requests:
    """Makes requests on threads of their own, so that a slow member delays no other command."""

    def __init__(self) -> None:
        self._threads = ThreadPoolExecutor(RUNNING, "gossip-request")
        self._running = 0

    async def run(self, pool: Pool, body: dict[str, Any]) -> dict[str, Any]:
        """Returns each of the four results. An exception means that no request was made."""
        to, topic, data = text_field(body, "to"), text_field(body, "topic"), data_field(body)
        timeout = timeout_field(body, REQUEST_TIMEOUT, REQUEST_LONGEST)
        if self._running >= RUNNING:
            raise HttpError(503, f"{RUNNING} requests are already running; try again", {"Retry-After": "1"})
        self._running += 1
        begun = time.monotonic()
        try:
            result = await asyncio.wrap_future(self._threads.submit(_call, pool, to, topic, data, timeout))
        finally:
            self._running -= 1
        took = round((time.monotonic() - begun) * 1000, 3)
        return {"pool": pool.id, "to": to, "topic": topic, **result, "took_ms": took}


def _call(pool: Pool, to: str, topic: str, data: bytes, timeout: float) -> dict[str, Any]:
    try:
        reply = pool.request(to, topic, data, timeout=timeout)
    except RequestError as error:
        return {"result": "failed", "error": str(error), "reason": error.text}
    except NotTakenError as error:
        return {"result": "not_taken", "error": str(error), "reason": error.reason.value}
    except (TimeoutError, ConnectionError, ClosedError) as error:
        return {"result": "in_doubt", "error": str(error)}
    return {"result": "replied", "reply_base64": base64.b64encode(reply).decode()}
