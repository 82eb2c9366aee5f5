"""The lifespans that join and leave: that of `with_pool`, and that of the channel layer."""

import asyncio
from typing import Any

import gossip
import pytest
from gossip._workers.lazy_worker import open_workers
from gossip.contrib.asgi import with_pool
from support import DEADLINE, need

from connect.hosts import Host
from connect.hosts import host as host

pool = gossip.connect("shop")

JOINS_AND_LEAVES = [("lifespan.startup.complete", True), ("lifespan.shutdown.complete", False)]


def replies_of(application: Any) -> list[tuple[str, bool]]:
    """Each message to the server, and whether a node was open then."""
    steps, replies = ["startup", "shutdown"], []

    async def receive() -> Any:
        return {"type": f"lifespan.{steps.pop(0)}"}

    async def send(message: Any) -> None:
        replies.append((message["type"], bool(open_workers())))

    asyncio.run(asyncio.wait_for(with_pool(application, pool)({"type": "lifespan"}, receive, send), DEADLINE))
    return replies


@pytest.mark.parametrize("reaction", ["raises", "returns", "responds"])
def test_an_application_without_a_lifespan(reaction: str, caplog: pytest.LogCaptureFixture) -> None:
    async def application(scope: Any, receive: Any, send: Any) -> None:
        if reaction == "raises":
            raise ValueError("only HTTP")
        if reaction == "responds":
            await receive()
            await send({"type": "http.response.start", "status": 200})

    assert replies_of(application) == JOINS_AND_LEAVES
    assert ("failed at lifespan.startup" in caplog.text) == (reaction == "responds")


def test_the_applications_own_lifespan_runs_within() -> None:
    nodes = []

    async def application(scope: Any, receive: Any, send: Any) -> None:
        for _ in range(2):
            step = await receive()
            nodes.append(len(open_workers()))
            await send({"type": f"{step['type']}.complete"})

    assert replies_of(application) == JOINS_AND_LEAVES and nodes == [1, 1]


def test_a_failed_start_stops_the_server(host: Host) -> None:
    async def application(scope: Any, receive: Any, send: Any) -> None:
        await send({"type": "lifespan.startup.failed"})

    assert replies_of(application) == [("lifespan.startup.failed", False)]
    host.set(GOSSIP_MIN_HOSTS="many")
    assert replies_of(print) == [("lifespan.startup.failed", False)]


def test_the_channel_layer_leaves_although_the_import_has_used_the_pool(host: Host) -> None:
    need("channels")
    need("uvicorn")
    departures = pool.events(gossip.MemberLeft)
    server = host.script("""
        import django.conf, uvicorn
        from gossip.contrib.channels import lifespan
        layer = {'BACKEND': 'gossip.contrib.channels.GossipChannelLayer', 'CONFIG': {'pool': pool}}
        django.conf.settings.configure(CHANNEL_LAYERS={'default': layer})
        pool.wait_for(2)
        uvicorn.run(lifespan, host='127.0.0.1', port=0)
    """)
    server.says("Uvicorn running")
    server.process.terminate()
    assert not departures.get(DEADLINE).failed
