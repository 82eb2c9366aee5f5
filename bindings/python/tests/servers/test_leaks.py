"""The end of a server leaves no connection open."""

import asyncio
import socket
import ssl
from collections.abc import Callable
from pathlib import Path

import gossip
import pytest
from gossip import aio
from loops import Main, until
from support import DEADLINE

from servers.test_servers import certificate

__all__ = ["certificate"]


@pytest.mark.parametrize("unsent", [0, 16 << 20])
@pytest.mark.parametrize("closes", [False, True])
def test_a_tls_connection_is_closed_though_its_client_is_silent(
    run: Callable[[Main], None],
    node: gossip.Gossip,
    certificate: Path,
    monkeypatch: pytest.MonkeyPatch,
    closes: bool,
    unsent: int,
) -> None:
    """asyncio can't abort a TLS transport that was closed twice, as by the server and then by its handler."""
    monkeypatch.setattr("gossip.aio._server.LINGER", 0.05)
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(certificate)
    trusting = ssl.create_default_context(cafile=certificate)

    def connect() -> socket.socket:
        plain = gossip.dial(node.address, 0x0101, timeout=DEADLINE)
        return trusting.wrap_socket(plain, server_hostname=node.address[0])

    async def main() -> None:
        served: asyncio.Queue[socket.socket] = asyncio.Queue()

        async def handle(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            writer.write(bytes(unsent))
            served.put_nowait(writer.get_extra_info("socket"))
            await until(lambda: listener.fileno() < 0)
            if closes:
                writer.close()

        listener = node.listen(0x0101)
        async with await aio.start_server(handle, listener, ssl=context):
            client = await asyncio.to_thread(connect)
            connection = await served.get()
        with client:
            assert connection.fileno() < 0

    run(main)
