"""Key files and the keys of running pools: files are read again on SIGHUP, and written after a rotation."""

import base64
import errno
import os
import stat
import threading
from collections.abc import Mapping, Sequence
from pathlib import Path

from gossip import Pool

from ..config.files import read_secret
from ..config.keys import fingerprint, key_of, keys_in, parse_keys, read_keys
from ..config.settings import Settings
from ..output.files import replace_file
from ..status import Failure
from .systemd import is_credential

__all__ = ["KeyFiles", "write_keys"]

IN_PLACE = (errno.EACCES, errno.EPERM, errno.EBUSY, errno.EROFS)
"""Errors after which the file may still be writable in place: a read-only folder, or a bind-mounted file."""


class KeyFiles:
    """Keeps key files and keyrings in sync. Thread-safe."""

    def __init__(self, settings: Settings, pools: Mapping[int, Pool]) -> None:
        self._pools = pools
        self._lock = threading.Lock()
        self._files = dict(settings.key_files)
        self._read = {pool.id: pool.keys for pool in settings.pools}
        self._known = {pool.id: set(pool.keys) for pool in settings.pools}
        self._replaced: dict[int, set[bytes]] = {}
        self._latest: dict[int, bytes] = {}
        self._outgoing: dict[int, set[bytes]] = {}

    def apply(self, pool: Pool, keys: Sequence[bytes], file: str | None) -> str | None:
        """Applies the changes in the file to the keyring, and returns a warning or `None`.

        Changes that commands have made to the keyring stay.
        """
        with self._lock:
            if file is not None:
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
        """Adds a new key to the file before any member gets it, so that it cannot be lost."""
        with self._lock:
            if (file := self._files.get(pool.id)) is None:
                raise OSError(errno.EINVAL, "its keys come from GOSSIP_KEY")
            # The file may also have keys of other pools and agents.
            keys, _ = self._for_all([pool.id, *self.sharing(pool.id)], read_keys(file))
            write_keys(file, [*keys, key])
            self._known[pool.id].add(key)
            self._latest[pool.id] = key

    def unfinished(self, pool: Pool) -> bytes | None:
        """The new key of an unfinished rotation. Members refuse a different rotation for a while."""
        ring, latest = pool.keyring.keys(), self._latest.get(pool.id)
        # Only keys that the rotation has yet to remove count, not those that were installed later.
        return latest if latest in ring and self._outgoing.get(pool.id, set()).intersection(ring) else None

    def follow(self, pool: Pool, new: bytes | None = None) -> str | None:
        """Writes the keyring to the pool's file after a rotation step, and returns what is left to do by hand.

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
            if (file := self._files.get(pool.id)) is None:
                return f"its keys come from GOSSIP_KEY; {self._remedy(pool)}"
            together = [pool.id, *self.sharing(pool.id)]
            try:
                keys, other = self._for_all(together, read_keys(file))
                write_keys(file, keys)
            except (OSError, Failure) as error:
                why = (error.strerror or str(error)).lower() if isinstance(error, OSError) else str(error)
                return f"{file} cannot be written: {why}; {self._remedy(pool)}"
            for id in together:
                self._read[id] = keys
            if other is None:
                return None
            return (
                f"{file} also serves pool {other}, which has a different key: after the next start, the members of one "
                f"pool will refuse this node; rotate pool {other} too, or give it its own file"
            )

    def _for_all(self, ids: list[int], present: tuple[bytes, ...]) -> tuple[tuple[bytes, ...], int | None]:
        """The keys with which all these pools can start, and a pool that cannot.

        The members of every pool must accept the first key. While the pools are at different steps, that is the
        older key.
        """
        rings = {id: tuple(self._pools[id].keyring.keys()) for id in ids}
        firsts = sorted({ring[0] for ring in rings.values()}, key=lambda key: key in self._latest.values())
        common = [key for key in firsts if all(key in ring for ring in rings.values())]
        first = common[0] if common else present[0]
        # A key that no pool here has used may belong to another agent.
        known = set[bytes]().union(*(self._known[id] for id in ids))
        foreign = [key for key in present if key not in known]
        keys = tuple(dict.fromkeys([first, *(key for ring in rings.values() for key in ring), *foreign]))
        return keys, None if common else next(id for id in ids[1:] if rings[id] != rings[ids[0]])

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

    def _remedy(self, pool: Pool) -> str:
        name, file = fingerprint(pool.keyring.primary or b""), self._files.get(pool.id)
        where = "where LoadCredential copies it from" if file and is_credential(file) else "there"
        return f"put key {name} {where} before the next start, or the other members will refuse this node"


def write_keys(path: str, keys: Sequence[bytes]) -> None:
    """Replaces the keys in a file, and keeps its comments, mode and owner."""
    # Write through a symbolic link instead of replacing it.
    target = Path(path).resolve()
    facts = target.stat()
    if not stat.S_ISREG(facts.st_mode):
        raise OSError(errno.EINVAL, "it is not a regular file")
    text = read_secret(path, "key file")
    if keys_in(text, path) == tuple(keys):
        return
    if not facts.st_mode & stat.S_IWUSR:
        raise PermissionError(errno.EACCES, f"its mode is {stat.S_IMODE(facts.st_mode):04o}")
    data = _with_keys(text, keys).encode("utf-8", "surrogateescape")
    try:
        replace_file(target, [data], facts)
    except OSError as error:
        if error.errno not in IN_PLACE:
            raise
        with target.open("r+b") as file:
            file.write(data)
            file.truncate()
            file.flush()
            os.fsync(file.fileno())


def _with_keys(text: str, keys: Sequence[bytes]) -> str:
    """Replaces the keys in the text of a key file. Keeps comment lines, and the comments of the remaining keys."""
    head: list[str] = []
    tail: list[str] = []
    present: dict[bytes, str] = {}
    for line in text.splitlines():
        if encoded := key_of(line):
            present[parse_keys([encoded], "key file")[0]] = line
        else:
            (tail if present else head).append(line)
    lines = [*head, *(present.get(key) or base64.b64encode(key).decode() for key in keys), *tail]
    return "\n".join(lines) + "\n"
