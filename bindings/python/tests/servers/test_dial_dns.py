"""`Pool.dial` asks the name servers in `dns_config_path`."""

import asyncio
import os
import select
import socket
import struct
import threading
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest
from gossip import aio
from loops import cancelled
from support import DEADLINE, config, pool_config

pytestmark = pytest.mark.slow


def answer(connection: socket.socket) -> None:
    """Answers that every name has the addresses 127.0.0.2 and 127.0.0.1."""
    with connection, connection.makefile("rb") as stream:
        query = stream.read(int.from_bytes(stream.read(2)))
        question = query[12 : query.index(b"\0", 12) + 5]
        hosts = ["127.0.0.2", "127.0.0.1"] if question.endswith(b"\0\1\0\1") else []
        reply = query[:2] + struct.pack(">5H", 0x8180, 1, len(hosts), 0, 0) + question
        for host in hosts:
            reply += struct.pack(">3HIH", 0xC00C, 1, 1, 1, 4) + socket.inet_aton(host)
        connection.sendall(len(reply).to_bytes(2) + reply)


@pytest.fixture
def name_server(tmp_path: Path) -> Iterator[socket.socket]:
    """Port 53 of a loopback address, which the file `resolv.conf` names."""
    host = "127.53.{}.{}".format(*divmod(os.getpid() % 65536, 256))
    try:
        listening = socket.create_server((host, 53))
    except OSError as error:
        if os.environ.get("CI") == "true":
            raise
        pytest.skip(f"port 53 cannot be used: {error}")
    (tmp_path / "resolv.conf").write_text(f"nameserver {host}\n")
    with listening:
        yield listening


def test_a_dial_tries_the_addresses_from_the_name_server(name_server: socket.socket, tmp_path: Path) -> None:
    def serve() -> None:
        with suppress(OSError, ValueError):
            while True:
                answer(name_server.accept()[0])

    async def main() -> None:
        async with aio.Gossip(config("a")) as node, node.listen(0x0101):
            pool = node.register_pool(pool_config(dns_config_path=str(tmp_path / "resolv.conf")))
            target = f"service.test:{node.address[1]}"
            with pool.sync.dial(target, 0x0101, timeout=DEADLINE) as connection:
                assert (connection.getpeername(), connection.gettimeout()) == (node.address, None)
            with await pool.dial(target, 0x0101, timeout=DEADLINE) as connection:
                assert (connection.getpeername(), connection.gettimeout()) == (node.address, 0)

    server = threading.Thread(target=serve)
    server.start()
    try:
        asyncio.run(main())
    finally:
        name_server.shutdown(socket.SHUT_RDWR)
        server.join()


def test_a_dial_that_waits_for_the_name_server_can_be_cancelled(name_server: socket.socket, tmp_path: Path) -> None:
    async def main() -> None:
        async with aio.Gossip(config("a")) as node:
            pool = node.register_pool(pool_config(dns_config_path=str(tmp_path / "resolv.conf")))
            await cancelled(pool.dial(("service.test", 1)), lambda: select.select([name_server], [], [], 0)[0])
            assert node._calls.core.open() == 0

    asyncio.run(main())
