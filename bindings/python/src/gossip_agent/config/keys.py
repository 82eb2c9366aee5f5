"""AES keys: read from files and the environment, never from the command line."""

import hashlib
import os
from collections.abc import Iterable

from gossip import PoolConfig

from ..binding import parse_keys
from ..status import USAGE, Failure
from .files import read_secret

__all__ = [
    "ROTATION_LONGEST",
    "ROTATION_TIMEOUT",
    "fingerprint",
    "keys_in",
    "keys_of_variable",
    "read_keys",
    "shared_keys",
]

ROTATION_TIMEOUT = 60.0
"""Default time limit of a rotation, in seconds."""
ROTATION_LONGEST = 3600.0


def read_keys(path: str) -> tuple[bytes, ...]:
    """The keys of a file, the primary key first."""
    if not os.path.lexists(path) and _ends_with_key(path):
        raise Failure(
            "a key file cannot be found, and its name looks like an encryption key; "
            "save the key in a file, and give the path of that file",
            USAGE,
        )
    return keys_in(read_secret(path, "key file"), f"key file {path}")


def _ends_with_key(path: str) -> bool:
    """`hide_keys` recognises a key by its capitals, but the output of `openssl rand -hex 16` is a valid key too."""
    try:
        return bool(parse_keys(os.path.basename(path).encode(errors="replace")))
    except ValueError:
        return False


def keys_in(data: bytes, where: str) -> tuple[bytes, ...]:
    """The keys in the content of a key file. Errors never contain a key."""
    try:
        return tuple(parse_keys(data))
    except ValueError as flaw:
        raise Failure(f"{where} is invalid: {flaw}", USAGE) from None


def keys_of_variable(text: str, name: str) -> tuple[bytes, ...]:
    """Keys separated by commas. Each item must have one, so that an unset `$NEW` in `$NEW,$OLD` is noticed."""
    items = enumerate((item.encode(errors="replace") for item in text.split(",")), 1)
    return tuple(key for number, item in items for key in keys_in(item, f"key {number} of {name}"))


def fingerprint(key: bytes) -> str:
    """Identifies a key without revealing it."""
    return hashlib.sha256(b"gossip key fingerprint\0" + key).hexdigest()[:16]


def shared_keys(pools: Iterable[tuple[PoolConfig, Iterable[bytes]]]) -> list[str]:
    """A warning for each group of pools that would accept each other's packets, given the keys of each pool."""
    # Encryption authenticates the label of a packet, but not the pool id.
    alike: dict[tuple[bytes, str], list[str]] = {}
    for pool, keys in pools:
        for key in dict.fromkeys(keys):
            alike.setdefault((key, pool.label or pool.framing.partition(":")[2]), []).append(str(pool.id))
    return [
        f"pools {', '.join(ids)} have the same key and are not configured with different labels, so a packet for one "
        "can be replayed to another; give each pool its own key or label"
        for ids in dict.fromkeys(tuple(ids) for ids in alike.values() if len(ids) > 1)
    ]
