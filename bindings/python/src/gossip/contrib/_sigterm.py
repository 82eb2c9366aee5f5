"""One handler of SIGTERM for all servers in the main thread."""

import asyncio
import os
import signal
import threading
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager

__all__ = ["exit_on_sigterm"]


class _Servers:
    """The running servers of a loop. This object is the signal handler, so a server that starts later finds it."""

    def __init__(self) -> None:
        self.loop = asyncio.get_running_loop()
        self.process = os.getpid()
        self.drains: list[Callable[[], object]] = []
        self.have_ended = asyncio.Event()
        self.is_terminated = False
        self.has_exited = False

    def __call__(self, number: int, frame: object) -> None:
        # A second signal kills the process. So does the first one in a forked child.
        if self.is_terminated or os.getpid() != self.process:
            signal.signal(number, signal.SIG_DFL)
            signal.raise_signal(number)
        self.is_terminated = True
        self.loop.call_soon_threadsafe(self.drain)

    def add(self, drain: Callable[[], object]) -> None:
        self.drains.append(drain)
        if self.is_terminated:
            self.loop.call_soon(drain)

    def remove(self, drain: Callable[[], object]) -> None:
        self.drains.remove(drain)
        if not self.drains:
            self.have_ended.set()
            if signal.getsignal(signal.SIGTERM) is self:
                signal.signal(signal.SIGTERM, signal.SIG_DFL)

    def drain(self) -> None:
        for drain in self.drains:
            drain()


def _join() -> _Servers | None:
    """Returns the servers that share the handler, or `None` if the program handles the signal itself."""
    if threading.current_thread() is not threading.main_thread():
        return None
    handler = signal.getsignal(signal.SIGTERM)
    if isinstance(handler, _Servers):
        # Another loop means that this is a forked child, or that the handler's loop was abandoned.
        if handler.loop is asyncio.get_running_loop():
            return handler
    elif handler is not signal.SIG_DFL:
        return None
    servers = _Servers()
    signal.signal(signal.SIGTERM, servers)
    return servers


@asynccontextmanager
async def exit_on_sigterm(drain: Callable[[], object]) -> AsyncIterator[None]:
    """If SIGTERM would kill the process, makes it call `drain` instead, and exits when all such blocks have ended.

    Only one of the blocks raises `SystemExit`. A second one would interrupt the loop while the nodes leave.
    """
    servers = _join()
    if servers is not None:
        servers.add(drain)
    try:
        yield
    finally:
        if servers is not None:
            servers.remove(drain)
    if servers is not None and servers.is_terminated:
        await servers.have_ended.wait()
        if not servers.has_exited:
            servers.has_exited = True
            raise SystemExit(0)
