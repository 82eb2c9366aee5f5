"""Lets a backend's pool follow a rotation of another pool that has the same key file.

`GOSSIP_KEY_FILE` gives a site's `connect` and its backend one file, but a rotation reaches only the members of one
pool. The backend's running processes would keep the old key, and refuse each process that starts with the new one.
"""

import logging
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from threading import Event, Thread

from .._base.wait import monotonic
from .._core import parse_keys
from .._pools.keyring import Keyring
from .._pools.pool import Pool
from .._process.signal_mask import with_signals_blocked
from ..errors import GossipError

__all__ = ["following_key_file"]

INTERVAL = 0.25
"""Seconds between two readings of the file."""

SPEAK_AFTER = 1.0
"""Seconds after a change at which all processes accept the file's keys, so that each can encrypt with the first one."""

REQUIRE_AFTER = 10.0
"""Seconds after a change at which no process encrypts with a removed key any more."""

_RETIRED = "the key file %s has a retired key again, which this process does not use; put the current file back"


@contextmanager
def following_key_file(pool: Pool, log: logging.Logger) -> Iterator[None]:
    """Takes the steps that the pool's key file shows. The file already has each result, so the pool doesn't write it."""
    if not (path := pool.config.key_file):
        yield
        return
    closing = Event()
    thread = Thread(target=_follow, args=(Path(path), pool.keyring, closing, log), name="gossip-keys", daemon=True)
    with_signals_blocked(thread.start)
    try:
        yield
    finally:
        closing.set()
        thread.join()


def _follow(path: Path, keyring: Keyring, closing: Event, log: logging.Logger) -> None:
    stored: list[bytes] = []
    retired: set[bytes] = set()
    changed_at, is_done = monotonic(), False
    while not closing.wait(INTERVAL):
        try:
            if (found := parse_keys(path.read_bytes())) != stored:
                stored, changed_at, is_done = found, monotonic(), False
                if retired.intersection(stored):
                    log.warning(_RETIRED, path)
            wanted = [key for key in stored if key not in retired]
            if wanted and not is_done:
                is_done = _take_steps(keyring, wanted, monotonic() - changed_at, retired)
        except (OSError, ValueError, GossipError) as error:
            # An editor may be replacing the file. The pool keeps its keys meanwhile.
            log.debug("cannot follow the key file: %s", error)


def _take_steps(keyring: Keyring, stored: list[bytes], age: float, retired: set[bytes]) -> bool:
    """Returns whether the pool has exactly the stored keys. It adds the keys that it removes to `retired`."""
    present = keyring.keys()
    for key in stored:
        if key not in present:
            keyring.add(key)
    if age >= SPEAK_AFTER and present[0] != stored[0]:
        keyring.use(stored[0])
    if age >= REQUIRE_AFTER:
        for key in present:
            if key not in stored:
                keyring.remove(key)
                retired.add(key)
    return present[0] == stored[0] and set(present) == set(stored)
