"""The backends on the pool of `connect`."""

import asyncio
from collections.abc import Iterator

import gossip
import gossip.testing
import pytest
from gossip import aio
from support import DEADLINE, need

from frameworks.test_channels import numbered, run


@pytest.fixture
def pool() -> Iterator[gossip.ConnectedPool]:
    with gossip.testing.isolated():
        yield gossip.connect("site")


def test_a_layer_keeps_the_node_open_from_its_first_use_until_its_close(pool: gossip.ConnectedPool) -> None:
    worker, sender = (need("gossip.contrib.channels").GossipChannelLayer(pool=pool) for _ in range(2))
    assert pool._lazy.current() is None
    with pool:
        channel = run(worker.new_channel())

    async def main() -> None:
        await sender.send(channel, numbered(1))
        assert await worker.receive(channel) == numbered(1)
        job, _ = await asyncio.gather(worker.receive("jobs"), sender.send("jobs", numbered(2)))
        assert job == numbered(2)
        await sender.close()
        await worker.close()

    run(main())
    assert pool._lazy.current() is None


def test_the_block_of_a_script_that_only_sends_leaves(
    pool: gossip.ConnectedPool, caplog: pytest.LogCaptureFixture
) -> None:
    manager = need("gossip.contrib.socketio").GossipManager(pool=pool, write_only=True)
    with pool, pool.subscribe("socket.io:socketio") as events:
        manager.emit("said", "hello")
        assert isinstance(events.get(DEADLINE), gossip.Publication)

    assert caplog.text.count("no other process was found") == 1
    assert pool._lazy.current() is None


def test_a_manager_on_the_asyncio_pool_reaches_its_clients(pool: gossip.ConnectedPool) -> None:
    manager, sender = (need("gossip.contrib.socketio").AsyncGossipManager(pool=aio.connect("site")) for _ in range(2))
    server = need("socketio").AsyncServer(client_manager=manager, async_mode="asgi")

    async def main() -> None:
        sent: asyncio.Queue[str] = asyncio.Queue()
        server.eio.send_packet = lambda transport, packet: sent.put(packet.data)
        await manager.connect("transport", "/")
        await sender.emit("said", "hello")
        assert await sent.get() == '2["said","hello"]'
        await sender.close()
        await manager.close()

    run(main())


def test_a_layer_works_in_one_isolated_test_after_another() -> None:
    layer = need("gossip.contrib.channels").GossipChannelLayer(pool=gossip.connect("site"))
    for number in range(2):
        with gossip.testing.isolated():
            run(layer.group_add("room", channel := run(layer.new_channel())))
            run(layer.group_send("room", numbered(number)))
            assert run(layer.receive(channel)) == numbered(number)
