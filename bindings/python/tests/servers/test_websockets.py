"""A server that stops keeps its WebSockets until the load balancers have noticed, so that their clients reconnect elsewhere."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, closing
from typing import Any

import pytest
from gossip import aio
from gossip.contrib import _wind_down
from support import DEADLINE, config, need

SERVICE_RESTART = 1012


async def echo(scope: Any, receive: Any, send: Any) -> None:
    await receive()
    await send({"type": "websocket.accept"})
    while (message := await receive())["type"] == "websocket.receive":
        await send({"type": "websocket.send", "text": message["text"]})


class Client:
    def __init__(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        wsproto = need("wsproto")
        self.reader, self.writer, self.events = reader, writer, wsproto.events
        self.protocol = wsproto.WSConnection(wsproto.ConnectionType.CLIENT)

    async def exchange(self, event: Any) -> Any:
        self.writer.write(self.protocol.send(event))
        return await self.receive()

    async def receive(self) -> Any:
        while not (event := next(self.protocol.events(), None)):
            self.protocol.receive_data(await self.reader.read(4096) or None)
        return event

    async def is_served(self) -> bool:
        return isinstance(await self.exchange(self.events.TextMessage("hello")), self.events.TextMessage)


@asynccontextmanager
async def connected(node: aio.Gossip) -> AsyncIterator[Client]:
    reader, writer = await asyncio.open_connection(*node.address)
    with closing(writer):
        client = Client(reader, writer)
        await client.exchange(client.events.Request(host="web", target="/"))
        yield client


@asynccontextmanager
async def serving(**options: Any) -> AsyncIterator[tuple[aio.Gossip, asyncio.Event]]:
    """A node with a server, and the event that stops it. The block ends when the server has."""
    need("websockets")
    need("wsproto")
    serve, stopping = need("gossip.contrib.uvicorn").serve, asyncio.Event()
    options |= {"lifespan": "off", "log_config": None, "shutdown_trigger": stopping.wait}
    async with asyncio.timeout(DEADLINE), aio.Gossip(config("web")) as node, asyncio.TaskGroup() as tasks:
        tasks.create_task(serve(echo, node.listen_tcp(), **options))
        yield node, stopping


@pytest.mark.parametrize(("limit", "patience"), [(None, 2), (4, 1000)])
def test_a_websocket_is_served_until_load_balancers_have_noticed(
    monkeypatch: pytest.MonkeyPatch, limit: int | None, patience: float
) -> None:
    """Both cases give them 2 s, because the patience is at most half of the limit."""
    monkeypatch.setattr(_wind_down, "PATIENCE", patience)

    async def main() -> None:
        async with serving(timeout_graceful_shutdown=limit) as (node, stopping), connected(node) as client:
            assert await client.is_served()
            began = asyncio.get_running_loop().time()
            stopping.set()

            assert (await client.receive()).code == SERVICE_RESTART
            assert asyncio.get_running_loop().time() - began >= 2

    asyncio.run(main())


def test_the_stop_ends_when_the_last_websocket_has_gone(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(_wind_down, "PATIENCE", 1000)

    async def main() -> None:
        async with serving() as (node, stopping), connected(node) as first:
            stopping.set()
            async with connected(node) as late:
                assert await first.is_served() and await late.is_served()

    asyncio.run(main())
