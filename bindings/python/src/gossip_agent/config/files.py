"""Reads configuration, key and token files."""

import codecs
import errno
import os
import stat
from collections.abc import Callable
from pathlib import Path
from typing import ClassVar

from ..binding import secret_access
from ..status import USAGE, Failure

__all__ = [
    "PIPES",
    "access_warnings",
    "decode",
    "encoding_of",
    "group_warnings",
    "read_secret",
    "read_text",
    "resolve_path",
]

LIMIT = 65536
CONFIG_LIMIT = 1 << 20
# UTF-32 first: its little-endian byte order mark begins with that of UTF-16.
MARKS = (
    (codecs.BOM_UTF8, "utf-8"),
    (codecs.BOM_UTF32_LE, "utf-32-le"),
    (codecs.BOM_UTF32_BE, "utf-32-be"),
    (codecs.BOM_UTF16_LE, "utf-16-le"),
    (codecs.BOM_UTF16_BE, "utf-16-be"),
)


class _Pipes:
    """The content of pipes, by device and inode. After the start, no further pipes are opened."""

    read: ClassVar[dict[tuple[int, int] | None, bytes]] = {}
    are_closed = False


PIPES = _Pipes()


def read_text(path: str, what: str) -> str:
    """The text of a configuration file, whatever the locale is."""
    try:
        data, status = _read(path, CONFIG_LIMIT)
    except OSError as error:
        raise _unreadable(what, path, error) from None
    if len(data) > CONFIG_LIMIT:
        raise Failure(f"{what} {path} is larger than {CONFIG_LIMIT} bytes", USAGE)
    if stat.S_ISREG(status.st_mode) and not data.strip():
        # Probably a full disk or a failed template. The defaults would turn encryption off.
        raise Failure(f"{what} {path} is empty", USAGE)
    try:
        return decode(data)
    except UnicodeDecodeError as error:
        line = data.count(b"\n", 0, error.start) + 1
        raise Failure(f"line {line} of {what} {path} is not UTF-8; save the file as UTF-8", USAGE) from None


def read_secret(path: str, what: str) -> bytes:
    """The content of a file to which only its owner and group have access.

    In a private folder or in a container, any mode is accepted; see `access_warnings`.
    """
    try:
        data, status = _read(path, LIMIT, lambda descriptor: _check_access(descriptor, path, what))
    except OSError as error:
        raise _unreadable(what, path, error) from None
    if len(data) > LIMIT:
        raise Failure(f"{what} {path} is larger than {LIMIT} bytes; check the path", USAGE)
    return data


def resolve_path(path: str, config: str) -> str:
    """A path from a configuration file: relative to the working directory, or else to that file."""
    if "\0" in path:
        raise Failure(f"a path in {config} cannot be read: the path contains a NUL character", USAGE)
    own = Path(os.path.expanduser(path))
    if own.is_absolute() or os.path.exists(own):
        return str(own)
    return str(Path(config).parent / own)


def _read(path: str, limit: int, check: Callable[[int], None] = lambda _: None) -> tuple[bytes, os.stat_result]:
    """Returns up to `limit + 1` bytes of a file, and its status.

    A pipe is read only once. Its writer is gone at a reload, and waiting for another would block the exit.
    """
    if "\0" in path:
        raise Failure(f"{path} cannot be read: the path contains a NUL character", USAGE)
    status = os.stat(path)
    pipe = (status.st_dev, status.st_ino) if stat.S_ISFIFO(status.st_mode) else None
    if pipe in PIPES.read:
        return PIPES.read[pipe], status
    if pipe and PIPES.are_closed:
        raise OSError(errno.EINVAL, "it is a pipe; restart the agent to read it")
    with Path(path).open("rb") as file:
        check(file.fileno())
        data, status = file.read(limit + 1), os.fstat(file.fileno())
    if pipe:
        PIPES.read[pipe] = data
    return data, status


def _check_access(descriptor: int, path: str, what: str) -> None:
    status = os.fstat(descriptor)
    if not stat.S_ISREG(status.st_mode) and not stat.S_ISFIFO(status.st_mode):
        raise Failure(f"{what} {path} is not a file", USAGE)
    mode = stat.S_IMODE(status.st_mode)
    if secret_access(path) == "open":
        raise Failure(
            f"{what} {path} has mode {mode:04o}: other users could read or change it; run: chmod 600 {path}; "
            "if its mode cannot be changed, move it into a private folder or to another file system, "
            "or pass its content through a pipe or a variable such as GOSSIP_KEY",
            USAGE,
        )


def access_warnings(path: str, what: str) -> list[str]:
    """A warning if `read_secret` has accepted a file only because it is in a container."""
    try:
        mode = stat.S_IMODE(os.stat(path).st_mode)
        if secret_access(path) != "open_in_container":
            return []
    except OSError:
        return []
    return [
        f"{what} {path} has mode {mode:04o}: it is open to all users of this container, and perhaps to those of "
        "its host; if it is mounted from the host, keep it in a folder there that other users cannot enter; "
        "otherwise give it mode 600 or 640"
    ]


def group_warnings(path: str, what: str) -> list[str]:
    """A warning if the group can change a file. It is not an error: Kubernetes' `fsGroup` sets it at each mount."""
    try:
        mode = stat.S_IMODE(os.stat(path).st_mode)
        if secret_access(path) != "group_writes":
            return []
    except OSError:
        return []
    return [
        f"{what} {path} has mode {mode:04o}: its group can change it; "
        "run chmod g-w on it, unless that is intended, as with fsGroup in Kubernetes"
    ]


def encoding_of(data: bytes) -> tuple[str, int]:
    """The encoding of text that begins with `data`, and the length of its byte order mark."""
    for mark, encoding in MARKS:
        if data.startswith(mark):
            return encoding, len(mark)
    # UTF-16 without a mark: every second byte of ASCII is zero.
    if data[1:2] == b"\0":
        return "utf-16-le", 0
    if data[:1] == b"\0":
        return "utf-16-be", 0
    return "utf-8", 0


def decode(data: bytes, errors: str = "strict") -> str:
    """Text in UTF-8, UTF-16 or UTF-32, as editors save it."""
    encoding, mark = encoding_of(data)
    if (encoding, mark, errors) == ("utf-8", 0, "replace"):
        # This keeps the bytes of a comment in another code page, for when the file is written again.
        errors = "surrogateescape"
    return data[mark:].decode(encoding, errors)


def _unreadable(what: str, path: str, error: OSError) -> Failure:
    hint = f"; check that user id {os.geteuid()} may read it" if error.errno == errno.EACCES else ""
    return Failure(f"{what} {path} cannot be read: {(error.strerror or str(error)).lower()}{hint}", USAGE)
