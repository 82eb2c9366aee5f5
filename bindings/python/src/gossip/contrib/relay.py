"""Puts a server that can only listen by itself, such as grpcio's, on the gossip port."""

import asyncio
import logging
import os
import select
import shutil
import socket
import ssl as tls
import sys
import tempfile
import threading
from collections.abc import Iterator
from concurrent.futures import Future
from contextlib import contextmanager, suppress
from types import TracebackType
from typing import Self, final

from .. import _core
from .._base.wait import SLICE, deadline_of, seconds_until
from .._process.signal_mask import with_signals_blocked
from .._values.address import Seconds, optional_seconds
from ..aio import AnyListener, start_server
from ..aio._queues import socket_without_tls

__all__ = ["Relay"]

log: logging.Logger = logging.getLogger("gossip.relay")

CHUNK: int = 256 << 10
"""The most bytes that are read at once. A slow reader holds back its sender, so buffers stay near this size."""

CONNECT_TIMEOUT = 10.0
"""Seconds that a connection waits for a server that is starting, or whose backlog is full."""

RETRY = 0.02
"""Seconds between attempts to connect."""

RECHECK = 1.0
"""The most seconds between checks whether a server that has finished sending has also closed the connection."""

LONGEST_PATH = 103
"""The bytes of a Unix socket's path. Linux allows 107, and macOS 103."""

FOLDERS = ("/tmp", "/run", "/dev/shm")
"""Where the socket goes if the temporary folder is unsuitable. Containers can write to the last one."""


@final
class Relay:
    """Forwards the connections of a listener to a server's Unix socket, in a thread of its own.

        with Relay(node.listen_prefix(b"PRI * HTTP/2.0")) as relay:
            server.add_insecure_port(f"unix:{relay.path}")
            server.start()
            stopping.wait()  # an event that your handler for SIGTERM sets
            server.stop(grace=20).wait()

    The server doesn't learn the client's address. Without a `path`, the relay chooses one in a temporary folder that
    only this user can open. With `ssl`, clients use TLS, and the server gets the decrypted bytes, but not the client's
    certificate. If it needs that, leave TLS to the server, as with grpcio's `add_secure_port`.
    """

    def __init__(
        self, listener: AnyListener, path: str | os.PathLike[str] | None = None, *, ssl: tls.SSLContext | None = None
    ) -> None:
        self._listener = socket_without_tls(listener, "ssl=context")
        self._folder = _make_folder() if path is None else None
        self._path = os.path.join(self._folder or "", "socket" if path is None else path)
        if (size := len(os.fsencode(self._path))) > LONGEST_PATH + (4 if sys.platform == "linux" else 0):
            raise ValueError(f"path has {size} bytes, too many for a Unix socket; use at most {LONGEST_PATH}")
        self._dropped = 0
        self._has_stopped_accepting = threading.Event()
        # Its result is the timeout of `close`.
        self._closing: Future[float | None] = Future()
        self._closing.set_running_or_notify_cancel()
        self._once = threading.Lock()
        self._thread = threading.Thread(target=self._run, args=(ssl,), name="gossip-relay", daemon=True)
        with_signals_blocked(self._thread.start)

    @property
    def path(self) -> str:
        """The Unix socket on which the server must listen."""
        return self._path

    @property
    def dropped(self) -> int:
        """The number of connections closed because the server couldn't be reached."""
        return self._dropped

    def wait(self, timeout: Seconds | None = None) -> None:
        """Waits until the listener has ended, as after its `close()`. Raises `TimeoutError`.

        Open connections continue until you close the relay.
        """
        deadline = deadline_of(optional_seconds(timeout))
        while True:
            rest = seconds_until(deadline)
            if self._has_stopped_accepting.wait(SLICE if rest is None else min(rest, SLICE)):
                return
            if rest == 0:
                raise TimeoutError("timed out")
            _core.check_interrupt()

    def close(self, timeout: Seconds | None = 5.0) -> None:
        """Closes the listener, and the connections that haven't ended within the timeout. Stop the server first."""
        wait = optional_seconds(timeout)
        if self._once.acquire(blocking=False):
            self._closing.set_result(wait)
        self._thread.join()

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None, /
    ) -> None:
        self.close()

    def __repr__(self) -> str:
        return f"<gossip.contrib.relay.Relay from {self._listener!r} to {self._path!r}>"

    def _run(self, ssl: tls.SSLContext | None) -> None:
        try:
            with asyncio.Runner(loop_factory=asyncio.SelectorEventLoop) as runner:
                runner.run(self._serve(ssl))
        finally:
            self._has_stopped_accepting.set()
            if self._folder is not None:
                shutil.rmtree(self._folder, ignore_errors=True)

    async def _serve(self, ssl: tls.SSLContext | None) -> None:
        async with await start_server(self._forward, self._listener, limit=CHUNK, ssl=ssl) as server:
            server._accepting.add_done_callback(lambda _: self._has_stopped_accepting.set())
            timeout = await asyncio.wrap_future(self._closing)
            server.close()
            if not await server.drain(timeout):
                server._cancel_handlers()

    async def _forward(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with _closing(writer):
            try:
                server = await _connect(self._path)
            except OSError as error:
                self._dropped += 1
                # Powers of two keep the log short.
                if self._dropped.bit_count() == 1:
                    text = "closed a connection, because %s cannot be reached (%s); start the server on that socket"
                    log.warning(text, self._path, error)
                return
            with server:
                async with asyncio.TaskGroup() as group:
                    requests = group.create_task(_to_server(reader, server))
                    responses = group.create_task(_to_client(server, writer))
                    await asyncio.wait([requests, responses], return_when=asyncio.FIRST_COMPLETED)
                    # Either side may have only finished sending, and still expect the other's bytes.
                    is_gone = group.create_task(_hung_up(server) if responses.done() else _wait_closed(writer))
                    rest = requests if responses.done() else responses
                    await asyncio.wait([rest, is_gone], return_when=asyncio.FIRST_COMPLETED)
                    rest.cancel()
                    is_gone.cancel()


def _make_folder() -> str:
    """Creates a private folder whose path is short enough for a socket."""
    problems = []
    for parent in (None, os.environ.get("XDG_RUNTIME_DIR") or None, *FOLDERS):
        try:
            folder = tempfile.mkdtemp(prefix="gossip-", dir=parent)
        except OSError as error:
            problems.append(str(error))
            continue
        if len(os.fsencode(os.path.join(folder, "socket"))) <= LONGEST_PATH:
            return folder
        os.rmdir(folder)
        problems.append(f"{os.path.dirname(folder)} is too long")
    raise OSError(f"no folder suits the relay's socket ({problems[0]}); pass path= with a short, writable one")


@contextmanager
def _closing(writer: asyncio.StreamWriter) -> Iterator[None]:
    connection = writer.get_extra_info("socket")
    try:
        yield
    finally:
        # After a second `close`, a TLS transport of asyncio can't be aborted any more.
        if not writer.is_closing():
            writer.close()
        # asyncio would wait 30 s for the client to confirm the end of TLS. This ends the wait, and loses nothing.
        with suppress(AttributeError, OSError):
            if not writer.can_write_eof() and not writer.transport.get_write_buffer_size():
                connection.shutdown(socket.SHUT_RD)


async def _connect(path: str) -> socket.socket:
    """Connects to the server. Not with `sock_connect`, which takes a full backlog for success."""
    deadline = deadline_of(CONNECT_TIMEOUT)
    while True:
        server = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        try:
            server.setblocking(False)
            server.connect(path)
        except OSError as error:
            server.close()
            may_pass = isinstance(error, FileNotFoundError | ConnectionRefusedError | BlockingIOError)
            if not may_pass or seconds_until(deadline) == 0:
                raise
        else:
            return server
        await asyncio.sleep(RETRY)


async def _to_server(reader: asyncio.StreamReader, server: socket.socket) -> None:
    """Forwards the client's bytes until it stops sending, or the server stops reading."""
    loop = asyncio.get_running_loop()
    with suppress(OSError):
        while data := await reader.read(CHUNK):
            await loop.sock_sendall(server, data)
    with suppress(OSError):
        server.shutdown(socket.SHUT_WR)


async def _to_client(server: socket.socket, writer: asyncio.StreamWriter) -> None:
    """Forwards the server's bytes until it stops sending."""
    loop = asyncio.get_running_loop()
    with suppress(OSError):
        while data := await loop.sock_recv(server, CHUNK):
            writer.write(data)
            await writer.drain()
            # Neither call waits while data flows, and other connections need their turn.
            await asyncio.sleep(0)
    with suppress(OSError):
        if writer.can_write_eof():
            writer.write_eof()
        elif not writer.is_closing():
            writer.close()


async def _hung_up(server: socket.socket) -> None:
    """Waits until a server that has finished sending doesn't read any more either. asyncio can't watch for that."""
    poll, pause = select.poll(), RETRY
    poll.register(server, select.POLLHUP)
    while not poll.poll(0):
        await asyncio.sleep(pause)
        pause = min(2 * pause, RECHECK)


async def _wait_closed(writer: asyncio.StreamWriter) -> None:
    with suppress(OSError):
        await writer.wait_closed()
