"""Writes files that others cannot read, and that have either their old or their whole new content."""

import os
import stat
import sys
import tempfile
from collections.abc import Callable, Iterable
from contextlib import suppress
from pathlib import Path

from ..status import Failure

__all__ = ["make_output_private", "replace_file"]


def make_output_private() -> None:
    """Call it before printing a secret. With `> file`, the shell has created a file that all users can usually read."""
    try:
        descriptor = sys.stdout.fileno()
        status = os.fstat(descriptor)
    except OSError:
        return
    # With `>> file`, a group may have been given the file's earlier secrets on purpose.
    unwanted = stat.S_IRWXO if status.st_size else stat.S_IRWXO | stat.S_IRWXG
    if not stat.S_ISREG(status.st_mode) or not status.st_mode & unwanted:
        return
    # This fails for another user's file. Some file systems, such as FAT, may also ignore it without an error.
    with suppress(OSError):
        os.fchmod(descriptor, 0o600)
    if (mode := stat.S_IMODE(os.fstat(descriptor).st_mode)) & stat.S_IRWXO:
        raise Failure(
            f"the output file has mode {mode:04o}, which this command cannot change, and other users could read "
            "the secret there; run chmod 600 on the file first, or use a pipe"
        )


def replace_file(
    target: Path,
    pieces: Iterable[bytes],
    status: os.stat_result | None,
    before_rename: Callable[[], None] | None = None,
) -> None:
    """Replaces a file atomically, with the mode and owner of `status`. Without it, only this user can read it."""
    descriptor, name = tempfile.mkstemp(prefix=f".{target.name[:50]}.", dir=target.parent)
    had_file = False
    try:
        with os.fdopen(descriptor, "wb") as file:
            if status is not None:
                os.fchmod(descriptor, stat.S_IMODE(status.st_mode))
                if (os.geteuid(), os.getegid()) != (status.st_uid, status.st_gid):
                    os.fchown(descriptor, status.st_uid, status.st_gid)
            file.writelines(pieces)
            file.flush()
            os.fsync(descriptor)
        if before_rename is not None:
            before_rename()
        had_file = os.path.lexists(target)
        os.replace(name, target)
    except BaseException as error:
        # On SMB, a rename can remove the old file and then fail.
        if had_file and isinstance(error, OSError) and not os.path.lexists(target):
            text = (
                f"{error.strerror}; the failed rename has removed it, and its new content is in a hidden file beside it"
            )
            raise OSError(text) from None
        os.unlink(name)
        raise
    # Without this, a power failure can bring back the old file (fsync(2)). Not every file system supports it.
    with suppress(OSError):
        folder = os.open(target.parent, os.O_RDONLY)
        try:
            os.fsync(folder)
        finally:
            os.close(folder)
