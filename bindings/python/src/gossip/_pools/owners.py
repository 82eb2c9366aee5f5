"""Assigns keys to members."""

from collections.abc import Iterable

from .. import _core
from .._values.address import name_of
from .._values.types import Buffer, Member

__all__ = ["key_bytes", "owners"]


def key_bytes(key: str | Buffer) -> bytes:
    """Checks and encodes a key that has owners."""
    if isinstance(key, str):
        return key.encode("utf-8", "surrogateescape")
    if not isinstance(key, bytes | bytearray | memoryview):
        raise TypeError(f"a key must be str or bytes, not {type(key).__name__}")
    return bytes(key)


def owners(key: str | Buffer, members: Iterable[Member], count: int | None = None) -> list[Member]:
    """Orders `members` for `key`, by rendezvous hashing. With `count`, it finds only that many.

    The first owns the key, and the next ones succeed it, even if they run on its host. The order depends only on
    the key and the names, and is the same in every language and version. A `str` is encoded as UTF-8.

    >>> members = [Member(name=name, host="192.0.2.1", port=7946) for name in ("ada", "bob", "cy")]
    >>> [member.name for member in owners("user:42", members, 2)]
    ['bob', 'cy']
    """
    encoded = key_bytes(key)
    if count is not None and count < 0:
        raise ValueError(f"count must not be negative, but is {count}")
    candidates = list(members)
    length = len(candidates) if count is None else min(count, len(candidates))
    return _core.owners(encoded, candidates, length, Member, name_of)
