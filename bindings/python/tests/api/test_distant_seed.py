"""A seed behind NAT advertises another address, and so looks like a load balancer."""

import asyncio

from gossip import Config, PoolConfig, aio
from support import DEADLINE


async def copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    while data := await reader.read(65536):
        writer.write(data)
    writer.close()


async def is_ready_after_one_join() -> bool:
    connections: list[asyncio.StreamWriter] = []

    async def translate(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Further joins take longer than the wait."""
        connections.append(writer)
        if len(connections) == 1:
            far_reader, far_writer = await asyncio.open_connection(*server.address)
            connections.append(far_writer)
            await asyncio.gather(copy(reader, far_writer), copy(far_reader, writer), return_exceptions=True)

    async with (
        aio.Gossip(Config(name="server", bind_addr="127.0.0.1", bind_port=0)) as server,
        aio.Gossip(Config(name="script", bind_addr="127.0.0.2", bind_port=0)) as script,
        await asyncio.start_server(translate, "127.0.0.9", 0) as router,
    ):
        server.register_pool(PoolConfig.lan(1))
        pool = script.register_pool(PoolConfig.lan(1, seeds=[router.sockets[0].getsockname()]))
        await pool.wait_for(2, timeout=DEADLINE)
        result = await pool.wait_ready(timeout=0.5)
        await script.shutdown()
        for connection in connections:
            connection.close()
        return bool(result)


def test_a_short_wait_needs_only_the_first_join() -> None:
    assert asyncio.run(is_ready_after_one_join())
