"""Connects to the listeners of other nodes, for asyncio."""

import asyncio
import errno
import socket
import ssl as tls
import time
from collections.abc import Callable
from contextlib import ExitStack

from .._port.dial import dial as blocking_dial
from .._process.interrupt import Interrupt
from .._values.address import Target, check_id, split
from .._values.types import HostPort, Member, host_port
from ._address import addresses
from ._thread import in_new_thread

__all__ = ["dial", "dial_in_thread", "open_connection"]

_STALE = 0.25
"""Seconds after which a connection is too old for its id. The receiver's `sniff_timeout` is unknown; its default is 3."""


async def dial(target: Target, id: int | None = None) -> socket.socket:
    """Connects to the listener `id` of a `Member` or an address, or without an id to its native listener.

    Returns a non-blocking socket. A name is a host name here; `Pool.dial` accepts a member's name. Its addresses are
    tried in order, and the last `OSError` is raised if all fail. For a time limit, use `asyncio.timeout`.
    """
    id = None if id is None else check_id(id)
    # A local dial may never wait. A task that retries it must still let the others run.
    await asyncio.sleep(0)
    failed: OSError | None = None
    for family, address in await addresses(target, socket.SOCK_STREAM):
        try:
            return await _dial_address(family, address, id)
        except OSError as error:
            failed = error
    raise failed or OSError(f"resolve {target!r}: no address was found")


async def _dial_address(family: socket.AddressFamily, address: HostPort, id: int | None) -> socket.socket:
    with ExitStack() as closing:
        connection = closing.enter_context(socket.socket(family, socket.SOCK_STREAM))
        connection.setblocking(False)
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        age = await _connect(connection, address)
        if id is None or age < _STALE:
            if id is not None:
                # The send buffer is empty, so this doesn't block.
                connection.sendall(id.to_bytes(2, "big"))
            closing.pop_all()
            return connection
    # The receiver may have stopped waiting for the id. A thread connects and writes, even if the loop stalls again.
    return await dial_in_thread(lambda: blocking_dial(host_port(address), id))


async def _connect(connection: socket.socket, address: HostPort) -> float:
    """Connects, and returns an upper limit for the seconds since the handshake ended.

    `loop.sock_connect` can't tell a slow network from a stalled loop, and yields even if the handshake ends at once.
    """
    unconnected_at = time.monotonic()
    error = connection.connect_ex(address)
    while error in (errno.EINPROGRESS, errno.EALREADY):
        now = time.monotonic()
        error = connection.getsockopt(socket.SOL_SOCKET, socket.SO_ERROR) or connection.connect_ex(address)
        if error == errno.EALREADY:
            unconnected_at = now
            await _writable(connection, _STALE / 2)
    if error not in (0, errno.EISCONN):
        raise OSError(error, f"Connect call failed {address}")
    return time.monotonic() - unconnected_at


async def _writable(connection: socket.socket, timeout: float) -> None:
    """Waits until the socket is writable, or the time is up."""
    loop, woken = asyncio.get_running_loop(), asyncio.Event()
    loop.add_writer(connection.fileno(), woken.set)
    timer = loop.call_later(timeout, woken.set)
    try:
        await woken.wait()
    finally:
        timer.cancel()
        loop.remove_writer(connection.fileno())


async def dial_in_thread(connect: Callable[[], socket.socket]) -> socket.socket:
    """Runs a blocking dial in a thread, and returns a non-blocking socket. A cancellation interrupts it."""
    interrupt = Interrupt()

    def run() -> socket.socket:
        with interrupt:
            return connect()

    def discard(dialled: asyncio.Future[socket.socket]) -> None:
        if dialled.exception() is None:
            dialled.result().close()

    dialling = in_new_thread(run)
    try:
        await asyncio.wait([dialling])
    except asyncio.CancelledError:
        interrupt.set()
        dialling.add_done_callback(discard)
        raise
    connection = dialling.result()
    connection.setblocking(False)
    return connection


async def open_connection(
    target: Target,
    id: int | None = None,
    *,
    ssl: tls.SSLContext | None = None,
    server_hostname: str | None = None,
    limit: int = 65536,
) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    """Connects like `dial`, and returns asyncio streams. The reader buffers `limit` bytes.

    With `ssl`, TLS starts after the id. The certificate must match `server_hostname`, by default the target's host.
    """
    if ssl is not None and server_hostname is None:
        server_hostname = target.host if isinstance(target, Member) else split(target)[0]
    connection = await dial(target, id)
    try:
        return await asyncio.open_connection(sock=connection, limit=limit, ssl=ssl, server_hostname=server_hostname)
    except BaseException:
        connection.close()
        raise
