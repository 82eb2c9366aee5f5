"""One handler of SIGTERM for all servers in the main thread."""

import asyncio
import os
import signal
import threading
from collections.abc import AsyncIterator, Collection
from contextlib import asynccontextmanager
from typing import Protocol

from .._process.sigterm_handler import OwnHandler, exit_soon, is_unclaimed, restore

__all__ = ["exit_on_sigterm", "wind_down"]

POLL = 0.05
"""Seconds between checks whether the servers can end."""


class Stoppable(Protocol):
    """A server that stops in two steps."""

    def can_end(self) -> bool:
        """Whether its wind-down is over. The first call begins it."""
        ...

    def drain(self) -> None:
        """Makes it accept no more connections, and end after the last one."""


async def wind_down(servers: Collection[Stoppable]) -> None:
    """Ends the servers together, because the requests of one may need the listener or the port of another."""
    # A list, so that every server is asked.
    while not all([server.can_end() for server in servers]):  # noqa: C419
        await asyncio.sleep(POLL)
    for server in servers:
        server.drain()


class _Servers(OwnHandler):
    """The running servers of a loop. This object is the signal handler, so a server that starts later finds it."""

    def __init__(self) -> None:
        self.loop = asyncio.get_running_loop()
        self.process = os.getpid()
        self.replaced = signal.getsignal(signal.SIGTERM)
        self.running: list[Stoppable] = []
        self.stopping: asyncio.Task[None] | None = None
        self.have_ended = asyncio.Event()
        self.is_terminated = False
        self.has_exited = False

    def __call__(self, number: int, frame: object) -> None:
        # A forked child has no servers.
        if os.getpid() != self.process:
            signal.signal(number, signal.SIG_DFL)
            signal.raise_signal(number)
        # Launchers such as `uv run` repeat the signal.
        if not self.is_terminated:
            self.is_terminated = True
            self.loop.call_soon_threadsafe(self.stop)

    def add(self, server: Stoppable) -> None:
        self.running.append(server)
        if self.is_terminated:
            self.stop()

    def remove(self, server: Stoppable) -> None:
        self.running.remove(server)
        is_installed = signal.getsignal(signal.SIGTERM) is self
        if not self.running:
            self.have_ended.set()
            # After a signal the handler stays, because the nodes still have to leave.
            if not self.is_terminated and is_installed:
                restore(self.replaced)

    def stop(self) -> None:
        if self.stopping is None or self.stopping.done():
            self.stopping = self.loop.create_task(wind_down(self.running))


def _join() -> _Servers | None:
    """Returns the servers that share the handler, or `None` if the program handles the signal itself."""
    if threading.current_thread() is not threading.main_thread():
        return None
    handler = signal.getsignal(signal.SIGTERM)
    if isinstance(handler, _Servers):
        # Another loop means that this is a forked child, or that the handler's loop was abandoned.
        if handler.loop is asyncio.get_running_loop() and handler.running:
            return handler
    elif not is_unclaimed():
        return None
    servers = _Servers()
    signal.signal(signal.SIGTERM, servers)
    return servers


@asynccontextmanager
async def exit_on_sigterm(server: Stoppable) -> AsyncIterator[None]:
    """If SIGTERM would kill the process, makes it stop the server instead, and exits when all such blocks have ended.

    Only one of the blocks raises `SystemExit`. A second one would interrupt the loop while the nodes leave.
    """
    servers = _join()
    if servers is not None:
        servers.add(server)
    try:
        yield
    finally:
        if servers is not None:
            servers.remove(server)
    if servers is not None and servers.is_terminated:
        await servers.have_ended.wait()
        if not servers.has_exited:
            servers.has_exited = True
            exit_soon(servers.replaced)
            raise SystemExit(0)
