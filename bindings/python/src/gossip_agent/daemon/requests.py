"""The commands `request`, which calls a topic of a member, and `call`, which calls the servers of a topic."""

import asyncio
import base64
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

from gossip import ClosedError, NotTakenError, Pool, RequestError

from ..dashboard.http import HttpError
from .fields import data_field, headers_field, text_field, timeout_field

__all__ = ["REQUEST_LONGEST", "REQUEST_TIMEOUT", "Requests"]

REQUEST_TIMEOUT = 10.0
REQUEST_LONGEST = 300.0
RUNNING = 16
"""The limit of concurrent requests. It leaves connections for other commands."""
REPLIES_LIMIT = 32 << 20
"""The most bytes of replies in one response. With base64 they stay below what the command `gossip` reads."""

NO_REPLY = (RequestError, NotTakenError, TimeoutError, ConnectionError, ClosedError)


class Requests:
    """Makes requests on threads of their own, so that a slow member delays no other command."""

    def __init__(self) -> None:
        self._threads = ThreadPoolExecutor(RUNNING, "gossip-request")
        self._running = 0

    async def run(self, pool: Pool, body: dict[str, Any]) -> dict[str, Any]:
        """Returns each of the four results. An exception means that no request was made."""
        to, topic, data = text_field(body, "to"), text_field(body, "topic"), data_field(body)
        timeout, headers = timeout_field(body, REQUEST_TIMEOUT, REQUEST_LONGEST), headers_field(body)
        result = await self._on_thread(lambda: _request(pool, to, topic, data, timeout, headers))
        return {"pool": pool.id, "to": to, "topic": topic, **result}

    async def call(self, pool: Pool, body: dict[str, Any]) -> dict[str, Any]:
        """Like `run`, for one server of a topic. With `all`, it returns a result for each server."""
        topic, data = text_field(body, "topic"), data_field(body)
        timeout, headers = timeout_field(body, REQUEST_TIMEOUT, REQUEST_LONGEST), headers_field(body)
        key, to_all = body.get("key"), body.get("all", False)
        if not isinstance(key, str | None):
            raise ValueError(f"key is {key!r}, must be text")
        if not isinstance(to_all, bool):
            raise ValueError(f"all is {to_all!r}, must be true or false")
        if to_all and key is not None:
            raise ValueError("key must not be used with all")
        if to_all:
            result = await self._on_thread(lambda: _call_all(pool, topic, data, timeout, headers))
        else:
            result = await self._on_thread(lambda: _call(pool, topic, key, data, timeout, headers))
        return {"pool": pool.id, "topic": topic, **result}

    async def _on_thread(self, request: Callable[[], dict[str, Any]]) -> dict[str, Any]:
        if self._running >= RUNNING:
            raise HttpError(503, f"{RUNNING} requests are already running; try again", {"Retry-After": "1"})
        self._running += 1
        begun = time.monotonic()
        try:
            result = await asyncio.wrap_future(self._threads.submit(request))
        finally:
            self._running -= 1
        return {**result, "took_ms": round((time.monotonic() - begun) * 1000, 3)}


def _request(pool: Pool, to: str, topic: str, data: bytes, timeout: float, headers: dict[str, str]) -> dict[str, Any]:
    try:
        return _replied(pool.request(to, topic, data, timeout=timeout, headers=headers))
    except NO_REPLY as error:
        return _no_reply(error)


def _call(
    pool: Pool, topic: str, key: str | None, data: bytes, timeout: float, headers: dict[str, str]
) -> dict[str, Any]:
    try:
        member, reply = pool.call(topic, data, key=key, timeout=timeout, headers=headers)
    except NO_REPLY as error:
        tried = getattr(error, "member", None)
        return {"to": tried and tried.name, **_no_reply(error)}
    return {"to": member.name, **_replied(reply)}


def _call_all(pool: Pool, topic: str, data: bytes, timeout: float, headers: dict[str, str]) -> dict[str, Any]:
    try:
        results = pool.request_all(topic, data, timeout=timeout, headers=headers)
    except ClosedError as error:
        return {"results": [{"to": None, **_no_reply(error)}]}
    rows, room = [], REPLIES_LIMIT
    for name, reply, failure in results:
        if reply is None:
            row = _no_reply(failure)
        elif len(reply) > room:
            text = f"the reply of {name} is left out, because all replies together exceed {REPLIES_LIMIT >> 20} MiB"
            row = {"result": "replied", "error": f"{text}; ask that member alone"}
        else:
            row, room = _replied(reply), room - len(reply)
        rows.append({"to": name, **row})
    return {"results": rows}


def _replied(reply: bytes) -> dict[str, Any]:
    return {"result": "replied", "reply_base64": base64.b64encode(reply).decode()}


def _no_reply(error: Exception | None) -> dict[str, Any]:
    if isinstance(error, RequestError):
        return {"result": "failed", "error": str(error), "reason": error.text}
    if isinstance(error, NotTakenError):
        return {"result": "not_taken", "error": str(error), "reason": error.reason.value}
    return {"result": "in_doubt", "error": str(error)}
