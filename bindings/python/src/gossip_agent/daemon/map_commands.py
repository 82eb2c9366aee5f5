"""The commands of the shared map. They write only shared entries: own entries would end with the agent."""

import math
import time
from collections.abc import Callable, Sequence
from dataclasses import asdict
from typing import Any

from gossip import MapFullError, Pool

from ..binding import put_each
from ..dashboard.entries import INCOMPLETE, KEY_MAX, VALUE_MAX, lookup, require_map, room_of
from ..dashboard.http import HttpError
from .fields import as_seconds, data_field, text_field
from .map_room import Need, Room

__all__ = ["COMMANDS", "run"]

FIRST_WRITE = 0.25
"""Seconds that a first write waits for the map to become complete."""


def run(command: str, pool: Pool, body: dict[str, Any], map_size: int | None = None) -> Any:
    """Runs one of `COMMANDS`. Its result or its error says if the map isn't complete.

    `map_size` limits writes, if the other members have less room than this node.
    """
    require_map(pool)
    is_complete = pool.map.is_complete
    more = "" if is_complete else f"; {INCOMPLETE}"
    try:
        result = COMMANDS[command](pool, body, map_size or pool.config.map_size)
    except HttpError as error:
        raise HttpError(error.status, f"{error}{more}") from None
    except MapFullError as error:
        raise HttpError(409, f"{error}{more}") from None
    if not is_complete and command in ("set", "load") and not pool.config.seeds:
        is_complete = _becomes_complete(pool)
    return {**result, "complete": is_complete}


def _becomes_complete(pool: Pool) -> bool:
    """The map of a node without seeds is complete a moment after its first write, and no event says so."""
    deadline = time.monotonic() + FIRST_WRITE
    while not pool.map.is_complete and time.monotonic() < deadline:
        time.sleep(0.005)
    return pool.map.is_complete


def _get(pool: Pool, body: dict[str, Any], _map_size: int) -> dict[str, Any]:
    return lookup(pool, text_field(body, "key"), text_field(body, "member") if "member" in body else None)


def _set(pool: Pool, body: dict[str, Any], map_size: int) -> dict[str, Any]:
    """Writes `data` under `key`, for `ttl` seconds if that is given."""
    key, value, ttl = _key(body), data_field(body), _number({"ttl": as_seconds(body.get("ttl"))}, "ttl")
    if ttl is not None and ttl <= 0:
        raise ValueError(f"ttl is {ttl:g}, must be more than 0 seconds")
    if map_size < pool.config.map_size and (lack := Room.of(pool, map_size).lack(Need.of(pool, [(key, len(value))]))):
        raise HttpError(409, lack)
    pool.map.put(key, value, ttl=ttl)
    return {"pool": pool.id, "key": key, "bytes": len(value), "ttl": ttl}


def _delete(pool: Pool, body: dict[str, Any], _map_size: int) -> dict[str, Any]:
    """Deletes the shared entry `key`."""
    key = _key(body)
    if key not in pool.map:
        why = "; only their members can delete own entries" if pool.map.each(key) else ""
        raise HttpError(404, f"pool {pool.id} has no shared entry {key!r}{why}")
    pool.map.pop(key, None)
    return {"pool": pool.id, "key": key}


def _load(pool: Pool, body: dict[str, Any], map_size: int) -> dict[str, Any]:
    """Writes `entries`, except those whose Unix time `expires` has passed. It checks them and the room first."""
    entries = [(_key(entry), data_field(entry), _number(entry, "expires")) for entry in _entries(body)]
    for key, value, _ in entries:
        if len(value) > VALUE_MAX:
            raise ValueError(f"the value of {key!r} has {len(value)} bytes, must have at most {VALUE_MAX}")
    room = Room.of(pool, map_size)
    if sum(room_of(key, len(value)) for key, value, _ in entries) > room.free and (
        lack := room.lack(_need(pool, [(key, len(value), expires) for key, value, expires in entries]))
    ):
        raise HttpError(409, lack)
    now = time.time()
    live = [(key, value, None if end is None else end - now) for key, value, end in entries if end is None or end > now]
    try:
        put_each(pool, live)
    except MapFullError as error:
        key = live[vars(error)["written"]][0]
        raise HttpError(409, f"other writes have filled the map, so the entries from {key!r} on are missing") from None
    return {"pool": pool.id, "loaded": len(live), "expired": len(entries) - len(live)}


def _room(pool: Pool, body: dict[str, Any], map_size: int) -> dict[str, Any]:
    """The free bytes of the map, and how many of them the `entries` with `key`, `size` and `expires` would need."""
    given = _entries(body) if "entries" in body else ()
    need = _need(pool, [(_key(each), int(_number(each, "size") or 0), _number(each, "expires")) for each in given])
    room = Room.of(pool, map_size)
    return {**asdict(room), **asdict(need), "free": max(room.free, 0)}


COMMANDS: dict[str, Callable[[Pool, dict[str, Any], int], dict[str, Any]]] = {
    "get": _get,
    "set": _set,
    "delete": _delete,
    "load": _load,
    "room": _room,
}


def _need(pool: Pool, entries: Sequence[tuple[str, int, float | None]]) -> Need:
    now = time.time()
    return Need.of(pool, [(key, size) for key, size, expires in entries if expires is None or expires > now])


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
