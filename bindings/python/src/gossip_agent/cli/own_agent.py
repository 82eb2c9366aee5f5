"""The agent's routes for a node of this process, so that each command works in the same way without an agent."""

import asyncio
import http.client
import os
import re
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
from ..status import UNREACHABLE, Failure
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
        yield _OwnAgent(app, pool, server, loop)
    finally:
        asyncio.run_coroutine_threadsafe(server.close(), loop).result()
        loop.call_soon_threadsafe(loop.stop)
        thread.join()
        loop.close()


async def _make_server(node: Gossip, pool: Pool, map_size: int | None) -> Server:
    view = View(node)
    view.show_pool(pool)
    key_files = {pool.id: os.fspath(pool.config.key_file)} if pool.config.key_file else {}
    settings = Settings(node.config, (pool.config.replace(keys=pool.keyring.keys()),), key_files=key_files)
    commands = Commands(view, lambda: None, KeyFiles(settings), map_size)
    access = Access(trusted=True)
    return Server(App(view, commands, node.metrics).handler(access), body_limit=access.body_limit)


class _OwnAgent(Agent):
    def __init__(self, app: str, pool: Pool, server: Server, loop: asyncio.AbstractEventLoop) -> None:
        super().__init__("localhost", None)
        self.title = f"the node for {app!r}"
        self._app, self._pool, self._server, self._loop = app, pool, server, loop

    def metrics(self) -> str:
        """Those of the workers on this host, without the command's own node."""
        own = re.compile(rf'\w+{{(pool="\d+",)?worker="{self._pool.local_node.address[1]}"')
        lines = [line for line in self._pool.all_metrics().split("\n") if not own.match(line)]
        if not any(line.startswith("gossip_") for line in lines):
            text = f"no worker of {self._app!r} on this host has sent its metrics"
            raise Failure(text, UNREACHABLE)
        return "\n".join(lines)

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
