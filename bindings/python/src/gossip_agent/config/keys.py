"""AES keys: read from files and the environment, never from the command line."""

import base64
import binascii
import hashlib
from collections.abc import Iterable

from gossip import PoolConfig

from ..status import USAGE, Failure
from .files import read_secret

__all__ = [
    "ROTATION_LONGEST",
    "ROTATION_TIMEOUT",
    "fingerprint",
    "key_of",
    "keys_in",
    "parse_keys",
    "read_keys",
    "shared_keys",
    "visible",
]

SIZES = (16, 24, 32)
ROTATION_TIMEOUT = 60.0
"""Default time limit of a rotation, in seconds."""
ROTATION_LONGEST = 3600.0
URL_SAFE = str.maketrans("-_", "+/")
INVISIBLE = "\ufeff\u200b\u2060"
"""Characters that editors and web pages leave in copied text, and that `str.strip` keeps."""


def read_keys(path: str) -> tuple[bytes, ...]:
    """The keys of a file: one per line in base64, the primary key first; `#` begins a comment."""
    return keys_in(read_secret(path, "key file"), f"key file {path}")


def keys_in(text: str, where: str) -> tuple[bytes, ...]:
    """The keys in the text of a key file."""
    return parse_keys([key for line in text.splitlines() if (key := key_of(line))], where)


def key_of(line: str) -> str:
    """The key in a line of a key file; empty if it has none."""
    return _clean(line.split("#")[0])


def _clean(text: str) -> str:
    """Removes surrounding spaces and quotes, and invisible characters."""
    text = visible(text).strip()
    return text[1:-1].strip() if len(text) > 1 and text[0] == text[-1] and text[0] in "\"'" else text


def visible(text: str) -> str:
    """The text without the invisible characters that copying leaves in it."""
    return "".join(character for character in text if character not in INVISIBLE)


def parse_keys(texts: list[str], where: str) -> tuple[bytes, ...]:
    """Decodes keys from base64. Errors never contain a key."""
    keys: list[bytes] = []
    for number, text in enumerate(texts, 1):
        text = _clean(text).translate(URL_SAFE).rstrip("=")
        try:
            key = base64.b64decode(text + "=" * (-len(text) % 4), validate=True)
        except (binascii.Error, ValueError):
            text = f"key {number} of {where} is not base64; create one with: gossip keys generate"
            raise Failure(text, USAGE) from None
        if len(key) not in SIZES:
            raise Failure(f"key {number} of {where} is {len(key)} bytes, must be 16, 24 or 32", USAGE)
        keys.append(key)
    if not keys:
        raise Failure(f"{where} contains no key; create one with: gossip keys generate", USAGE)
    return tuple(keys)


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
