"""The commands `publish` and `subscribe`."""

import asyncio
import json
from collections.abc import AsyncIterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from typing import Any

from gossip import ClosedError, GossipError, Pool, Publication, PublicationsLost, aio

from ..binding import publication_lines
from ..dashboard.http import CHUNK, HttpError
from ..state import now
from .fields import data_field, headers_field, timeout_field

__all__ = ["NO_SUBJECT", "PUBLISH_LONGEST", "PUBLISH_TIMEOUT", "Publications"]

PUBLISH_TIMEOUT = 10.0
PUBLISH_LONGEST = 300.0
RUNNING = 16
"""The limit of concurrent calls of `publish`, and that of subscriptions. Each subscription may queue 4 MiB."""
HEARTBEAT = 1.0
"""Seconds without an event until an empty line is sent. Only a write shows that the client has disconnected."""
NO_SUBJECT = "subject must be text"
"""`gossip publish` recognises this error in agents of any version, so it must not change."""

Received = Publication | PublicationsLost


class Publications:
    """Publishes and subscribes on threads of their own, because these calls can wait for seconds."""

    def __init__(self) -> None:
        self._threads = ThreadPoolExecutor(2 * RUNNING, "gossip-publish")
        self._publishing = 0
        self._subscriptions = 0

    async def publish(self, pool: Pool, body: dict[str, Any]) -> dict[str, Any]:
        """Returns once the publication is in the pool's log."""
        subject, data, headers = _subject(body), data_field(body), headers_field(body)
        timeout, more = timeout_field(body, PUBLISH_TIMEOUT, PUBLISH_LONGEST), _more(body)
        if self._publishing >= RUNNING:
            raise HttpError(503, f"{RUNNING} publications are already waiting; try again", {"Retry-After": "1"})
        self._publishing += 1
        try:
            publishing = self._threads.submit(_publish, pool, subject, [data, *more], headers, timeout)
            sizes = await asyncio.wrap_future(publishing)
        except TimeoutError:
            why = "the agent is still joining, or waits for slow subscribers"
            raise TimeoutError(f"nothing was published within {timeout:g} s: {why}") from None
        finally:
            self._publishing -= 1
        count = {"count": len(sizes)} if "more" in body else {}
        return {"pool": pool.id, "subject": subject, "bytes": sum(sizes), **count}

    async def subscribe(self, pool: Pool, body: dict[str, Any]) -> AsyncIterator[bytes]:
        """Returns the events as JSON lines. The caller must begin to iterate, and then close the iterator."""
        subject, is_prefix = _subject(body), body.get("prefix", False)
        if not isinstance(is_prefix, bool):
            raise ValueError("prefix must be true or false")
        if self._subscriptions >= RUNNING:
            raise HttpError(503, f"{RUNNING} clients have already subscribed", {"Retry-After": "5"})
        self._subscriptions += 1
        try:
            subscription = await asyncio.wrap_future(self._threads.submit(pool.subscribe, subject, prefix=is_prefix))
        except BaseException:
            self._subscriptions -= 1
            raise

        async def lines() -> AsyncIterator[bytes]:
            try:
                async with aio.Subscription(subscription) as events:
                    yield _subscribed(pool.id, subject, is_prefix)
                    with suppress(ClosedError):
                        while True:
                            yield await _next_lines(events)
                            # A fast reader never makes the writer wait, and other requests need their turn.
                            await asyncio.sleep(0)
            finally:
                self._subscriptions -= 1

        return lines()


def _publish(pool: Pool, subject: str, items: list[bytes], headers: dict[str, str], timeout: float) -> list[int]:
    """Returns the sizes of the published items. Only the first may wait or fail, so an error means that none was sent."""
    pool.publish(subject, items[0], headers, timeout)
    sizes = [len(items[0])]
    with suppress(GossipError, OSError):
        for data in items[1:]:
            pool.publish(subject, data, headers, 0)
            sizes.append(len(data))
    return sizes


def _more(body: dict[str, Any]) -> list[bytes]:
    if not isinstance(more := body.get("more", []), list):
        raise ValueError("more must be a list of data in base64")
    return [data_field({"more": data}, "more") for data in more]


def _subject(body: dict[str, Any]) -> str:
    """The library checks its length and its characters."""
    if not isinstance(subject := body.get("subject"), str):
        raise ValueError(NO_SUBJECT)
    return subject


async def _next_lines(events: aio.Subscription[Received]) -> bytes:
    """About `CHUNK` bytes of events. The others stay in the subscription, which is bounded and reports losses."""
    try:
        async with asyncio.timeout(HEARTBEAT):
            return await publication_lines(events, now, CHUNK)
    except TimeoutError:
        return b"\n"


def _subscribed(pool: int, subject: str, is_prefix: bool) -> bytes:
    event = {"time": now(), "event": "subscribed", "pool": pool, "subject": subject, "prefix": is_prefix}
    return json.dumps(event, separators=(",", ":")).encode() + b"\n"
