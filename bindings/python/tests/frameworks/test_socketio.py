"""The client managers for python-socketio, with real servers and clients."""

import asyncio
import os
import pickle
import signal
from contextlib import AsyncExitStack
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import gossip
import pytest
from examples.test_examples import Process
from support import DEADLINE, eventually, need, pool_config

from frameworks.deployment import Deployment
from frameworks.deployment import deployment as deployment

LOST = "lost"


class Client:
    """A client of the next server that the process announces."""

    def __init__(self, server: Process) -> None:
        _, self.url, process = server.says("at ").split()
        self.process = int(process)
        self.events: asyncio.Queue[Any] = asyncio.Queue()
        self.sio = need("socketio").AsyncClient(reconnection=False, handle_sigint=False)
        self.sio.on("said", self.events.put_nowait)
        self.sio.on("publications_lost", lambda: self.events.put_nowait(LOST))
        self.sio.on("question", lambda: {"answer": b"\xff\x00"})

    async def connect(self, stack: AsyncExitStack, transport: str) -> None:
        await self.sio.connect(self.url, transports=[transport], wait_timeout=DEADLINE)
        stack.push_async_callback(self.sio.disconnect)
        self.sid = self.sio.get_sid()

    async def call(self, event: str, *arguments: Any) -> Any:
        return await self.sio.call(event, arguments, timeout=DEADLINE)


# The polling client of python-socketio sometimes leaves a connection of aiohttp open when it disconnects.
@pytest.mark.filterwarnings("ignore:Unclosed connection Connection<:ResourceWarning")
def test_clients_of_three_servers_share_rooms(deployment: Deployment, monkeypatch: pytest.MonkeyPatch) -> None:
    for package in ("socketio", "aiohttp", "uvicorn", "websockets"):
        need(package)
    from frameworks.socketio_app import BURST

    # A polling client disconnects if one response has more than 16 events.
    monkeypatch.setattr("engineio.payload.Payload.max_decode_packets", 2 * BURST)
    forking, uvicorn = (deployment.start("socketio_app.py", role) for role in ("forking", "asyncio"))
    parent, child = sorted((Client(forking), Client(forking)), key=lambda each: each.process != forking.process.pid)
    modern = Client(uvicorn)
    clients = [parent, child, modern]

    async def main() -> None:
        async with asyncio.timeout(DEADLINE), AsyncExitStack() as stack:
            for client in clients:
                await client.connect(stack, "websocket" if client is modern else "polling")
            await parent.call("enter", parent.sid, "news")
            await parent.call("enter", modern.sid, "news")
            await parent.call("enter", child.sid, "news")

            for sender in clients:
                data = {"from": sender.sid, "bytes": b"\x00\xff"}
                await sender.call("say", "news", data)
                assert [await client.events.get() for client in clients] == [data] * 3
            assert (
                await parent.call("ask", modern.sid) == await modern.call("ask", child.sid) == {"answer": b"\xff\x00"}
            )

            script = deployment.start("socketio_app.py", "script")
            assert await asyncio.to_thread(script.end) == 0
            for client in clients:
                assert [await client.events.get() for _ in range(BURST)] == list(range(BURST))

            # A server that stops raises no alarm, but one that is killed does.
            observer = deployment.observer()
            await asyncio.to_thread(observer.wait_for, 4, timeout=DEADLINE)
            left = observer.events(gossip.MemberLeft)
            uvicorn.process.terminate()
            assert not (await asyncio.to_thread(left.get, DEADLINE)).failed
            await child.call("say", "news", "still here")
            assert await parent.events.get() == "still here"
            await child.sio.disconnect()
            os.kill(child.process, signal.SIGKILL)
            assert await parent.events.get() == LOST

    asyncio.run(main())


class Trap:
    def __init__(self, path: Path) -> None:
        self.path = path

    def __reduce__(self) -> tuple[Any, ...]:
        return os.mkdir, (str(self.path),)


def test_invalid_events_are_logged_and_never_unpickled(
    node: gossip.Gossip, tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    pool, contrib = node.register_pool(pool_config()), need("gossip.contrib.socketio")
    manager = contrib.GossipManager(pool=pool)
    need("socketio").Server(client_manager=manager, async_mode="threading")
    manager.start()
    manager.connect("transport", "/")
    sid = manager.sid_from_eio_sid("transport", "/")

    invalid = [pickle.dumps(Trap(tmp_path / "unpickled")), b"[]", b'{"method": "callback"}']
    for data in invalid:
        pool.publish("socket.io:socketio", data)
    contrib.GossipManager(pool=pool, write_only=True).enter_room(sid, "/", "news")
    eventually(lambda: "news" in manager.get_rooms(sid, "/"))
    manager.close()

    assert caplog.text.count("dropped an invalid event from 'a'") == len(invalid)
    assert not (tmp_path / "unpickled").exists() and not node.closed


def test_the_asyncio_manager_tells_each_namespace_of_a_loss(deployment: Deployment) -> None:
    manager = need("gossip.contrib.socketio").AsyncGossipManager(lost_event="reload", **deployment.settings)
    server = need("socketio").AsyncServer(client_manager=manager, async_mode="asgi")

    async def main() -> None:
        sent: asyncio.Queue[str] = asyncio.Queue()
        server.eio.send_packet = lambda transport, packet: sent.put(packet.data)
        async with asyncio.timeout(DEADLINE):
            for namespace in ("/", "/admin"):
                await manager.connect("transport", namespace)
            publisher = deployment.observer()
            await asyncio.to_thread(publisher.wait_ready, DEADLINE)
            await asyncio.to_thread(publisher.publish, "other", b"")
            # Without a leave.
            publisher.shutdown()
            assert [await sent.get(), await sent.get()] == ['2["reload"]', '2/admin,["reload"]']
            await manager.close()

    asyncio.run(main())


def test_a_server_with_greenlets_is_refused() -> None:
    manager = need("gossip.contrib.socketio").GossipManager()

    with pytest.raises(ValueError, match="async_mode='threading'"):
        manager.set_server(SimpleNamespace(eio=SimpleNamespace(async_mode="gevent")))
