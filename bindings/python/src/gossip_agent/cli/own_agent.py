"""The agent's routes for a node of this process, so that each command works in the same way without an agent."""

import asyncio
import http.client
import socket
from collections.abc import Iterator
from contextlib import contextmanager
from threading import Thread
from typing import Any

from gossip import Gossip, Pool

from ..config.settings import Settings
from ..daemon.control import Commands
from ..daemon.key_files import KeyFiles
from ..dashboard import Access, App, Server
from ..state import View
from .client import Agent

__all__ = ["own_agent"]


@contextmanager
def own_agent(app: str, node: Gossip, pool: Pool, map_size: int | None) -> Iterator[Agent]:
    """Serves the routes on a thread. Each request has a socket pair, so no other process can reach them."""
    loop = asyncio.new_event_loop()
    server = loop.run_until_complete(_make_server(node, pool, map_size))
    thread = Thread(target=loop.run_forever, name="gossip-routes", daemon=True)
    thread.start()
    try:
        yield _OwnAgent(app, server, loop)
    finally:
        asyncio.run_coroutine_threadsafe(server.close(), loop).result()
        loop.call_soon_threadsafe(loop.stop)
        thread.join()
        loop.close()


async def _make_server(node: Gossip, pool: Pool, map_size: int | None) -> Server:
    view = View(node)
    view.show_pool(pool)
    commands = Commands(view, lambda: None, KeyFiles(Settings(node.config, (pool.config,))), map_size)
    access = Access(trusted=True)
    return Server(App(view, commands, node.metrics).handler(access), body_limit=access.body_limit)


class _OwnAgent(Agent):
    def __init__(self, app: str, server: Server, loop: asyncio.AbstractEventLoop) -> None:
        super().__init__("localhost", None)
        self.title = f"the node for {app!r}"
        self._server, self._loop = server, loop

    def members(self) -> dict[str, Any]:
        """Leaves out the command's own node, which is gone before anyone reads the list."""
        snapshot = super().members()
        for pool in snapshot["pools"]:
            pool["members"] = [member for member in pool["members"] if member["name"] != pool["self"]]
        return snapshot

    def _connection(self, timeout: float) -> http.client.HTTPConnection:
        near, far = socket.socketpair()
        near.settimeout(timeout)
        asyncio.run_coroutine_threadsafe(self._server.serve_connected(far), self._loop).result()
        connection = http.client.HTTPConnection("localhost")
        connection.sock = near
        return connection
