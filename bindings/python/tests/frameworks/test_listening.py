"""A Socket.IO manager listens without having a client."""

import asyncio
import json
from typing import Any

import gossip
from support import DEADLINE, eventually, need, pool_config


def is_heard(pool: gossip.Pool, heard: list[Any]) -> bool:
    pool.publish("socket.io:socketio", json.dumps({"method": "emit", "host_id": "other"}).encode())
    return bool(heard)


def test_initialize_makes_the_manager_listen(node: gossip.Gossip) -> None:
    pool, heard = node.register_pool(pool_config()), list[Any]()
    manager = need("gossip.contrib.socketio").GossipManager(pool=pool)
    need("socketio").Server(client_manager=manager, async_mode="threading")
    manager._handle_emit = heard.append
    manager.initialize()

    eventually(lambda: is_heard(pool, heard))
    manager.close()


def async_server(pool: gossip.Pool) -> Any:
    manager = need("gossip.contrib.socketio").AsyncGossipManager(pool=pool)
    return need("socketio").AsyncServer(client_manager=manager, async_mode="asgi")


def test_initialize_makes_the_asyncio_manager_listen(node: gossip.Gossip) -> None:
    pool, heard = node.register_pool(pool_config()), list[Any]()
    manager = async_server(pool).manager
    manager._handle_emit = lambda message: asyncio.to_thread(heard.append, message)

    async def main() -> None:
        manager.initialize()
        await asyncio.to_thread(eventually, lambda: is_heard(pool, heard))
        await manager.close()

    asyncio.run(main())


def test_a_first_call_is_answered_after_an_initialize_without_a_loop(node: gossip.Gossip) -> None:
    pool = node.register_pool(pool_config())
    caller, other = async_server(pool), async_server(pool)
    caller.manager.initialize()

    async def main() -> None:
        sid = await other.manager.connect("transport", "/")
        other._send_packet = lambda *_: other.manager.trigger_callback(sid, 1, ["pong"])
        assert await caller.call("ping", to=sid, timeout=DEADLINE) == "pong"
        await caller.manager.close()
        await other.manager.close()

    asyncio.run(main())
