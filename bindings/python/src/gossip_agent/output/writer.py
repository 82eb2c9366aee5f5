"""Writes to an output that may be full for a while. Each line is either complete or dropped."""

import fcntl
import os
import select
import stat
from typing import TextIO

__all__ = ["Output"]


class Output:
    """Writes lines to a stream. Bypasses its buffer, which would keep the data after a write error."""

    def __init__(self, stream: TextIO) -> None:
        self._stream = stream
        self._rest = b""
        self._end = 0
        self._failed = False
        self._error = OSError()
        try:
            self._descriptor: int | None = stream.fileno()
            if stat.S_ISREG(os.fstat(self._descriptor).st_mode):
                # Without O_APPEND, the first line after a copytruncate would follow a run of zero bytes.
                flags = fcntl.fcntl(self._descriptor, fcntl.F_GETFL)
                fcntl.fcntl(self._descriptor, fcntl.F_SETFL, flags | os.O_APPEND)
        except (OSError, ValueError):
            self._descriptor = None

    def write(self, line: str) -> None:
        """Writes a line; `OSError` or `ValueError` if it is lost."""
        if self._descriptor is None:
            self._stream.write(line + "\n")
            self._stream.flush()
            return
        if self._failed:
            self._recover(self._descriptor)
        data = f"{line}\n".encode(self._stream.encoding or "utf-8", "backslashreplace")
        if len(rest := self._put(self._descriptor, data)) == len(data):
            raise self._error
        self._rest = rest

    def _recover(self, descriptor: int) -> None:
        """Writes the rest of the line that was cut off, unless the file has been emptied meanwhile."""
        status = os.fstat(descriptor)
        if stat.S_ISREG(status.st_mode) and status.st_size < self._end:
            self._rest = b""
        self._rest = self._put(descriptor, self._rest)
        if self._rest:
            raise self._error
        self._failed = False

    def _put(self, descriptor: int, data: bytes) -> bytes:
        """Writes as much as possible, and returns the rest."""
        while data:
            try:
                data = data[os.write(descriptor, data) :]
            except BlockingIOError:
                # Shared with a program that has made it non-blocking.
                select.select([], [descriptor], [])
            except OSError as error:
                self._error, self._failed, self._end = error, True, os.fstat(descriptor).st_size
                break
        return data
