"""Entries of the shared map as JSON, one bounded page at a time."""

import base64
import codecs
from collections.abc import Mapping
from datetime import UTC, datetime
from typing import Any

from gossip import MapEntry, Pool

from ..binding import map_preview
from .http import HttpError

__all__ = ["PAGE_MAX", "listing", "lookup"]

PAGE = 100
PAGE_MAX = 1000
PREVIEW = 256
"""Bytes of each value in a listing."""
LATEST = 253402300799
"""The last second of the year 9999, where `datetime` ends. A writer's clock can say anything."""


def listing(pool: Pool, query: Mapping[str, str], with_values: bool) -> dict[str, Any]:
    """The page that the query's `prefix`, `start` and `limit` select."""
    _require_map(pool)
    start, limit = _number(query, "start", 0, 1 << 31), _number(query, "limit", PAGE, PAGE_MAX)
    try:
        total, found = map_preview(pool, query.get("prefix", ""), start, limit, PREVIEW if with_values else 0)
    except ValueError as error:
        raise HttpError(400, f"the prefix is invalid: {error}") from None
    entries = [
        {
            **_describe(entry, size),
            "text": _text(entry.value, size) if with_values else None,
            "shortened": with_values and size > PREVIEW,
        }
        for entry, size in found
    ]
    return {
        "pool": pool.id,
        "total": total,
        "complete": pool.map.is_complete,
        "values": with_values,
        "entries": entries,
    }


def lookup(pool: Pool, key: str, member: str | None) -> dict[str, Any]:
    """A shared entry, or the own entry of a member, with its whole value."""
    _require_map(pool)
    value = pool.map.get(key) if member is None else pool.map.each(key).get(member)
    if value is None:
        what = f"own entry {key!r} of {member}" if member else f"shared entry {key!r}; for an own entry, add --member"
        more = "" if pool.map.is_complete else "; the agent has not received the whole map yet"
        raise HttpError(404, f"pool {pool.id} has no {what}{more}")
    return {"pool": pool.id, "key": key, "data": base64.b64encode(value).decode()}


def _require_map(pool: Pool) -> None:
    if not pool.config.map_size:
        raise HttpError(404, f"pool {pool.id} has no map; set map_size in the agent's configuration of the pool")


def _number(query: Mapping[str, str], name: str, default: int, most: int) -> int:
    text = query.get(name, str(default))
    if not (text.isascii() and text.isdigit() and len(text) <= 10 and int(text) <= most):
        raise HttpError(400, f"{name} must be a number from 0 to {most}")
    return int(text)


def _text(start: bytes, size: int) -> str:
    """The start of a value as text, without a last character that was cut in two."""
    return codecs.getincrementaldecoder("utf-8")("backslashreplace").decode(start, final=len(start) == size)


def _describe(entry: MapEntry, size: int) -> dict[str, Any]:
    return {
        "key": entry.key,
        "writer": entry.writer,
        "own": entry.own,
        "written": _time(entry.written_at),
        "expires": None if entry.expires_at is None else _time(entry.expires_at),
        "size": size,
    }


def _time(seconds: float) -> str:
    time = datetime.fromtimestamp(min(max(seconds, 0), LATEST), UTC)
    return time.isoformat(timespec="milliseconds").replace("+00:00", "Z")
