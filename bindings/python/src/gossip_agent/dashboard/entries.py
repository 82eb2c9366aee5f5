"""Entries of the shared map as JSON: a page of previews, or a snapshot with whole values."""

import base64
import codecs
import json
from collections.abc import Iterator, Mapping
from datetime import UTC, datetime
from itertools import islice
from typing import Any

from gossip import MapEntry, Pool

from ..binding import MapSnapshot, map_preview
from .http import CHUNK, HttpError

__all__ = [
    "FORMAT_VERSION", "INCOMPLETE", "KEY_MAX", "PAGE_MAX", "VALUE_MAX", "listing", "lookup", "preview", "require_map", "room_of", "snapshot",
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
PREVIEW = 256
"""Bytes of each value in a listing."""
BASE64_PART = 48 << 10
"""Bytes of a value that are encoded at once. A multiple of three needs no padding."""
LATEST = 253402300799
"""The last second of the year 9999, where `datetime` ends. A writer's clock can say anything."""


def listing(pool: Pool, query: Mapping[str, str], with_values: bool) -> dict[str, Any]:
    """The page that the query's `prefix`, `start` and `limit` select."""
    require_map(pool)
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


def snapshot(pool: Pool, query: Mapping[str, str], with_values: bool) -> Iterator[bytes]:
    """The entries that `prefix` and `limit` select, as they are now: a line that counts them, and a line for each.

    The lines are made as they are read, and come in pieces of about `CHUNK` bytes.
    """
    require_map(pool)
    limit = _number(query, "limit", 1 << 31, 1 << 31)
    try:
        found = MapSnapshot(pool, query.get("prefix", ""))
    except ValueError as error:
        raise HttpError(400, f"the prefix is invalid: {error}") from None
    if _flag(query, "complete") and not found.is_complete:
        raise HttpError(503, INCOMPLETE, {"Retry-After": "5"})
    count = min(found.count, limit)
    head = {"pool": pool.id, "count": count, "total": found.count, "complete": found.is_complete, "values": with_values}

    def parts() -> Iterator[bytes]:
        yield _json(head) + b"\n"
        for entry, size in islice(found.entries(None if with_values else 0), count):
            fields = {
                "version": FORMAT_VERSION,
                "pool": head["pool"],
                **_describe(entry, size),
                "text": preview(entry.value) if with_values else None,
                "shortened": with_values and size > PREVIEW,
            }
            yield _json(fields)[:-1] + (b',"value_base64":"' if with_values else b',"value_base64":null')
            for start in range(0, len(entry.value), BASE64_PART):
                yield base64.b64encode(entry.value[start : start + BASE64_PART])
            yield b'"}\n' if with_values else b"}\n"

    return _in_pieces(parts())


def _in_pieces(parts: Iterator[bytes]) -> Iterator[bytes]:
    piece = bytearray()
    for part in parts:
        piece += part
        if len(piece) >= CHUNK:
            yield bytes(piece)
            piece.clear()
    yield bytes(piece)


def _json(fields: Mapping[str, Any]) -> bytes:
    return json.dumps(fields, separators=(",", ":")).encode()


def preview(value: bytes) -> str:
    """The field `text` of an entry."""
    return _text(value[:PREVIEW], len(value))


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
