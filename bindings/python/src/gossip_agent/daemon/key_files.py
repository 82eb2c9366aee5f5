"""Applies changed key files to running pools, and follows rotations. The pools write the files themselves."""

import errno
import os
import stat
import threading
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from gossip import Pool, PoolConfig

from ..binding import allow_unsaved_key, set_key_file
from ..config.keys import fingerprint, read_keys
from ..config.settings import Settings
from ..status import Failure
from .systemd import is_credential

__all__ = ["KeyFiles", "with_key_file"]


def with_key_file(pool: PoolConfig, settings: Settings) -> PoolConfig:
    """The configuration with which a pool saves its keys, if they come from a file that can keep them."""
    file = settings.key_files.get(pool.id)
    return pool if file is None or _why_unsaved(file) else pool.replace(key_file=file)


def _why_unsaved(file: str | None) -> str | None:
    """Why a source of keys can't keep changes. Neither the agent nor an operator can update it while the agent runs."""
    if file is None:
        return "its keys come from GOSSIP_KEY"
    if is_credential(file):
        return f"{file} cannot be written: it is a systemd credential"
    if Path(file).is_fifo():
        return f"{file} cannot be written: it is not a regular file"
    if file.encode(errors="replace").decode().strip() != file:
        return f"{file} cannot be written: its name is not UTF-8, or begins or ends with a space"
    return None


def _is_read_only(file: str) -> bool:
    """Whether a pool cannot write a file. It respects the mode even if it runs as root."""
    try:
        return not os.stat(file).st_mode & stat.S_IWUSR or not os.access(file, os.W_OK)
    except OSError:
        return False


class KeyFiles:
    """Keeps key files and keyrings in sync. Thread-safe."""

    def __init__(self, settings: Settings) -> None:
        self._lock = threading.Lock()
        self._files = dict(settings.key_files)
        self._read = {pool.id: pool.keys for pool in settings.pools}
        self._known = {pool.id: set(pool.keys) for pool in settings.pools}
        self._replaced: dict[int, set[bytes]] = {}
        self._latest: dict[int, bytes] = {}
        self._outgoing: dict[int, set[bytes]] = {}
        # The pools whose keys a command has changed, and whose read-only files may not show that yet.
        self._ahead_of_file: set[int] = set()

    def apply(self, pool: Pool, keys: Sequence[bytes], file: str | None) -> str | None:
        """Applies the changes in the file to the keyring, and returns a warning or `None`.

        Changes that commands have made to the keyring stay.
        """
        with self._lock:
            if file is not None:
                if file != self._files.get(pool.id):
                    set_key_file(pool, None if _why_unsaved(file) else file)
                self._files[pool.id] = file
                # A rotation may have written it since the whole configuration was read. A pipe is read once.
                keys = read_keys(file) if Path(file).is_file() else keys
            before, after = self._read[pool.id], tuple(keys)
            if after == before:
                return None
            if not after:
                return "its configuration no longer has keys; the current keys stay in use until the next start"
            replaced = [key for key in after if key in self._replaced.get(pool.id, ())]
            self._change(pool, before, [key for key in after if key not in replaced])
            self._known[pool.id].update(after)
            self._read[pool.id] = after
        if not replaced:
            return None
        names = ", ".join(map(fingerprint, replaced))
        return f"ignoring {names} in {file or 'GOSSIP_KEY'}: replaced by a rotation; {self._remedy(pool)}"

    def _change(self, pool: Pool, before: Sequence[bytes], after: Sequence[bytes]) -> None:
        ring = pool.keyring
        for key in after:
            if key not in before and key not in ring:
                ring.add(key)
        # A key that is still in the file but no longer in the keyring was removed by a command.
        usable = [key for key in after if key in ring]
        gone = [key for key in before if key not in after and key in ring]
        if usable and (tuple(after[:1]) != tuple(before[:1]) or ring.primary in gone):
            ring.use(usable[0])
        for key in gone:
            if key != ring.primary:
                ring.remove(key)

    def announce(self, pool: Pool, key: bytes) -> None:
        """Notes a generated key. Raises `OSError` if the pool has no file in which to save it."""
        with self._lock:
            if why := _why_unsaved(self._files.get(pool.id)):
                raise OSError(errno.EINVAL, why)
            self._known[pool.id].add(key)
            self._latest[pool.id] = key

    def allow_unsaved(self, pool: Pool, key: bytes) -> None:
        """Lets the pool move to a key that its operator has chosen, even if the key file is read-only.

        After a leak, the key must be replaced at once. A rotation to any other key still stops at such a file, because
        nobody on this machine would know that the agent cannot restart.
        """
        with self._lock:
            if (file := self._files.get(pool.id)) and not _why_unsaved(file) and _is_read_only(file):
                allow_unsaved_key(pool, key)
                self._ahead_of_file.add(pool.id)

    def to_do(self, pool: Pool) -> str | None:
        """What the operator must do before the next start, if the pool's keys are not saved."""
        file, ring = self._files.get(pool.id), pool.keyring.keys()
        why, stored = _why_unsaved(file), self._read[pool.id]
        if file and not why and pool.id in self._ahead_of_file:
            why = f"{file} is read-only"
            with suppress(Failure):
                stored = read_keys(file)
        if not why or not stored:
            return None
        steps = [f"add key {fingerprint(key)}" for key in ring if key not in stored]
        steps += [f"move key {fingerprint(ring[0])} to the top"] if stored[0] != ring[0] and len(ring) > 1 else []
        steps += [f"delete key {fingerprint(key)}" for key in stored if key not in ring]
        if not steps:
            # While there are several keys, a rotation may still move ahead of the file.
            if len(ring) == 1:
                self._ahead_of_file.discard(pool.id)
            return None
        return f"the change is not saved, because {why}; before the next start, {' and '.join(steps)} {_where(file)}"

    def unfinished(self, pool: Pool) -> bytes | None:
        """The new key of an unfinished rotation. Members refuse a different rotation for a while."""
        ring, latest = pool.keyring.keys(), self._latest.get(pool.id)
        # Only keys that the rotation has yet to remove count, not those that were installed later.
        return latest if latest in ring and self._outgoing.get(pool.id, set()).intersection(ring) else None

    def follow(self, pool: Pool, new: bytes | None = None) -> str | None:
        """Notes a step of a rotation, and returns what is left to do by hand.

        `new` is the key of the rotation. By default, it is the key that was added last.
        """
        with self._lock:
            ring = tuple(pool.keyring.keys())
            new = new or next((key for key in reversed(ring) if key not in self._known[pool.id]), None)
            if new is not None and new in ring:
                self._latest[pool.id] = new
                self._outgoing[pool.id] = set(ring) - {new}
            self._known[pool.id].update(ring)
            self._replaced[pool.id] = self._known[pool.id] - set(ring)
        self.note_saved(pool)
        why = _why_unsaved(self._files.get(pool.id))
        new = new if new in ring else None
        return f"{why}; {self._remedy(pool, new)}" if why else self.to_do(pool)

    def note_saved(self, pool: Pool) -> None:
        """Notes what the pool has written to its file, so that a reload doesn't mistake it for an edit."""
        with self._lock, suppress(Failure):
            if (file := self._files.get(pool.id)) is None or _why_unsaved(file):
                return
            stored, ring = read_keys(file), pool.keyring.keys()
            for id in (pool.id, *self.sharing(pool.id)):
                self._read[id] = tuple(key for key in stored if key in ring or key in self._read[id])

    def file(self, id: int) -> str | None:
        """A pool's key file."""
        return self._files.get(id)

    def sharing(self, id: int) -> list[int]:
        """The other pools that use the same key file."""
        if (file := self._files.get(id)) is None:
            return []
        # Links and other spellings lead to the same file.
        path = Path(file).resolve()
        return [other for other, name in self._files.items() if other != id and Path(name).resolve() == path]

    def _remedy(self, pool: Pool, key: bytes | None = None) -> str:
        name, where = fingerprint(key or pool.keyring.primary or b""), _where(self._files.get(pool.id))
        return f"put key {name} {where} before the next start, or the other members will refuse this node"


def _where(file: str | None) -> str:
    return "where LoadCredential copies it from" if file and is_credential(file) else "there"
