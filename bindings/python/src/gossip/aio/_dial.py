"""Connects to the listeners of other nodes, for asyncio."""

import asyncio
import socket
import ssl as tls
from collections.abc import Callable

from .._address import Target, check_id, split
from .._interrupt import Interrupt
from .._types import Member, host_port
from ._address import addresses
from ._thread import threaded

__all__ = ["dial", "dial_in_thread", "open_connection"]


async def dial(target: Target, id: int | None = None) -> socket.socket:
    """Connects to the listener `id` of a `Member` or an address, or without an id to its native listener.

    Returns a non-blocking socket. A name is a host name here; `Pool.dial` accepts a member's name. Its addresses are
    tried in order, and the last `OSError` is raised if all fail. For a time limit, use `asyncio.timeout`.
    """
    opening = b"" if id is None else check_id(id).to_bytes(2, "big")
    loop = asyncio.get_running_loop()
    is_asyncio = isinstance(loop, asyncio.BaseEventLoop)
    failed: OSError | None = None
    for family, address in await addresses(target, socket.SOCK_STREAM):
        connection = socket.socket(family, socket.SOCK_STREAM)
        try:
            connection.setblocking(False)
            # uvloop ignores the interface of a link-local address, unless it is part of the host.
            await loop.sock_connect(connection, address if is_asyncio else host_port(address))
            # Sends the id immediately.
            connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
            await loop.sock_sendall(connection, opening)
            return connection
        except OSError as error:
            failed = error
            connection.close()
        except BaseException:
            connection.close()
            raise
    raise failed or OSError(f"resolve {target!r}: no address was found")


async def dial_in_thread(connect: Callable[[], socket.socket]) -> socket.socket:
    """Runs a blocking dial in a thread, and returns a non-blocking socket. A cancellation interrupts it."""
    interrupt = Interrupt()

    def run() -> socket.socket:
        with interrupt:
            return connect()

    def discard(dialled: asyncio.Future[socket.socket]) -> None:
        if dialled.exception() is None:
            dialled.result().close()

    dialling = threaded(run)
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
