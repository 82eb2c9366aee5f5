"""The commands that change the shared map. They write only shared entries: own entries would end with the agent."""

import math
import time
from typing import Any

from gossip import Pool

from ..dashboard.entries import KEY_MAX, VALUE_MAX, require_map, room_of
from ..dashboard.http import HttpError
from .fields import data_field, text_field

__all__ = ["delete", "load", "room", "set_entry"]


def set_entry(pool: Pool, body: dict[str, Any]) -> Any:
    """Writes `data` under `key`, for `ttl` seconds if that is given."""
    require_map(pool)
    key, value, ttl = _key(body), data_field(body), _number(body, "ttl")
    if ttl is not None and ttl <= 0:
        raise ValueError(f"ttl is {ttl:g}, must be more than 0 seconds")
    pool.map.put(key, value, ttl=ttl)
    return {"pool": pool.id, "key": key, "bytes": len(value), "ttl": ttl}


def delete(pool: Pool, body: dict[str, Any]) -> Any:
    """Deletes the shared entry `key`."""
    require_map(pool)
    key = _key(body)
    if key not in pool.map:
        why = "; only their members can delete own entries" if pool.map.each(key) else ""
        more = "" if pool.map.is_complete else "; the agent has not received the whole map yet"
        raise HttpError(404, f"pool {pool.id} has no shared entry {key!r}{why}{more}")
    pool.map.pop(key, None)
    return {"pool": pool.id, "key": key}


def load(pool: Pool, body: dict[str, Any]) -> Any:
    """Writes `entries`, except those whose Unix time `expires` has passed. It checks all of them first."""
    require_map(pool)
    entries = [(_key(entry), data_field(entry), _number(entry, "expires")) for entry in _entries(body)]
    for key, value, _ in entries:
        if len(value) > VALUE_MAX:
            raise ValueError(f"the value of {key!r} has {len(value)} bytes, must have at most {VALUE_MAX}")
    loaded = 0
    for key, value, expires in entries:
        ttl = None if expires is None else expires - time.time()
        if ttl is None or ttl > 0:
            pool.map.put(key, value, ttl=ttl)
            loaded += 1
    return {"pool": pool.id, "loaded": loaded, "expired": len(entries) - loaded}


def room(pool: Pool, body: dict[str, Any]) -> Any:
    """The free bytes of the map, and how many of them the `entries` with `key`, `size` and `expires` would need."""
    require_map(pool)
    needed = 0
    for entry in _entries(body) if "entries" in body else ():
        key, size, expires = _key(entry), int(_number(entry, "size") or 0), _number(entry, "expires")
        if expires is None or expires > time.time():
            present = pool.map.get(key)
            needed += room_of(key, size) if present is None else max(size - len(present), 0)
    map_size = pool.config.map_size
    free = max(map_size - int(pool.stats().counters["map_bytes"]), 0)
    return {"pool": pool.id, "map_size": map_size, "free": free, "needed": needed}


def _entries(body: dict[str, Any]) -> list[dict[str, Any]]:
    entries = body.get("entries")
    if not isinstance(entries, list) or not all(isinstance(entry, dict) for entry in entries):
        raise ValueError("entries must be a list of objects")
    return entries


def _key(fields: dict[str, Any]) -> str:
    key = text_field(fields, "key")
    try:
        size = len(key.encode())
    except UnicodeEncodeError:
        raise ValueError("the key is not UTF-8") from None
    if size > KEY_MAX or "\0" in key:
        raise ValueError(f"the key has {size} bytes, must have 1 to {KEY_MAX} and no zero byte")
    return key


def _number(fields: dict[str, Any], name: str) -> float | None:
    number = fields.get(name)
    if number is None:
        return None
    is_number = isinstance(number, int | float) and not isinstance(number, bool)
    if not is_number or abs(number) > 1e15 or math.isnan(number):
        raise ValueError(f"{name} must be a number below 10^15")
    return float(number)
