"""Entries of the shared map as JSON: a page of previews, or a snapshot with whole values."""

import base64
import json
from collections.abc import Iterator, Mapping
from typing import Any

from gossip import Pool

from ..binding import MapSnapshot
from .http import CHUNK, HttpError

__all__ = [
    "FORMAT_VERSION", "INCOMPLETE", "KEY_MAX", "PAGE_MAX", "VALUE_MAX", "listing", "lookup", "require_map", "room_of", "snapshot",
]  # fmt: skip

FORMAT_VERSION = 1
"""The version of the JSON in which entries are saved. It rises with each incompatible change."""
INCOMPLETE = "the agent has not received the whole map yet"
KEY_MAX = 255
VALUE_MAX = 1 << 20
ENTRY_COST = 200
"""Bytes of `map_size` that an entry uses besides its key and value."""
PAGE = 100
PAGE_MAX = 1000


def listing(pool: Pool, query: Mapping[str, str], with_values: bool) -> dict[str, Any]:
    """The page that the query's `prefix`, `start` and `limit` select."""
    require_map(pool)
    start, limit = _number(query, "start", 0, 1 << 31), _number(query, "limit", PAGE, PAGE_MAX)
    found = _matching(pool, query)
    return {
        "pool": pool.id,
        "total": found.count,
        "complete": found.is_complete,
        "values": with_values,
        "entries": found.page(start, limit, with_values),
    }


def snapshot(pool: Pool, query: Mapping[str, str], with_values: bool) -> Iterator[bytes]:
    """The entries that `prefix` and `limit` select, as they are now: a line that counts them, and a line for each.

    The lines are made as they are read, and come in pieces of about `CHUNK` bytes.
    """
    require_map(pool)
    limit = _number(query, "limit", 1 << 31, 1 << 31)
    found = _matching(pool, query)
    if _flag(query, "complete") and not found.is_complete:
        raise HttpError(503, INCOMPLETE, {"Retry-After": "5"})
    count = min(found.count, limit)
    head = {"pool": pool.id, "count": count, "total": found.count, "complete": found.is_complete, "values": with_values}

    def pieces() -> Iterator[bytes]:
        yield json.dumps(head, separators=(",", ":")).encode() + b"\n"
        yield from found.lines(f'{{"version":{FORMAT_VERSION},"pool":{pool.id},', count, with_values, CHUNK)

    return pieces()


def _matching(pool: Pool, query: Mapping[str, str]) -> MapSnapshot:
    try:
        return MapSnapshot(pool, query.get("prefix", ""))
    except ValueError as error:
        raise HttpError(400, f"the prefix is invalid: {error}") from None


def room_of(key: str, size: int) -> int:
    """The bytes of `map_size` that an entry with a value of this size uses."""
    return ENTRY_COST + len(key.encode()) + size


def lookup(pool: Pool, key: str, member: str | None) -> dict[str, Any]:
    """A shared entry, or the own entry of a member, with its whole value."""
    require_map(pool)
    value = pool.map.get(key) if member is None else pool.map.each(key).get(member)
    if value is None:
        what = f"own entry {key!r} of {member}" if member else f"shared entry {key!r}; for an own entry, add --member"
        raise HttpError(404, f"pool {pool.id} has no {what}")
    return {"pool": pool.id, "key": key, "data": base64.b64encode(value).decode()}


def require_map(pool: Pool) -> None:
    """Raises unless the pool has a map."""
    if not pool.config.map_size:
        raise HttpError(404, f"pool {pool.id} has no map; set map_size in the agent's configuration of the pool")


def _number(query: Mapping[str, str], name: str, default: int, most: int) -> int:
    text = query.get(name, str(default))
    if not (text.isascii() and text.isdigit() and len(text) <= 10 and int(text) <= most):
        raise HttpError(400, f"{name} must be a number from 0 to {most}")
    return int(text)


def _flag(query: Mapping[str, str], name: str) -> bool:
    if (text := query.get(name, "false")) not in ("true", "false"):
        raise HttpError(400, f"{name} must be true or false")
    return text == "true"
