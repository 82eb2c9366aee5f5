"""The base of `Listener` and `Packets`: a socket that reads from a queue of the core.

Its file descriptor is one end of a socket pair. It is readable while the queue has items for which no thread is already
waiting. So `select`, asyncio and existing servers can watch it.
"""

import contextlib
import errno
import logging
import os
import socket
import sys
import threading
from collections.abc import Callable
from typing import Any, NoReturn, Protocol

from .. import _core
from .._base.log_records import log
from .._base.wait import handles_signals
from .._base.weakset import SafeWeakSet
from .._process.node_logs import nodes
from .._values.types import HostPort, QueueStats
from ..errors import ForkedError

__all__ = ["NO_DESCRIPTOR", "QueueSocket", "WatchedSocket", "calling_package", "refuse_uvloop"]


NO_DESCRIPTOR = (
    "listener.fileno() only signals that a connection is queued; pass the listener itself, "
    "or use gossip.contrib.relay for a server that takes no socket object"
)
"""The advice for a program that gives a listener's file descriptor to a server."""


class Source[T](Protocol):
    """A queue of the core."""

    def readiness_fd(self) -> int: ...
    def take(self) -> T | None: ...
    def wait(self, timeout: float | None, handles_signals: bool) -> T | None: ...
    def stats(self) -> tuple[int, int, int, int]: ...
    def close(self) -> None: ...


class ClosedSource:
    """Replaces a closed queue, which would keep two file descriptors for as long as its socket object exists."""

    def __init__(self, stats: tuple[int, int, int, int]) -> None:
        self._stats = stats

    def stats(self) -> tuple[int, int, int, int]:
        return self._stats

    def take(self) -> NoReturn:
        raise OSError(errno.EBADF, os.strerror(errno.EBADF))

    def wait(self, timeout: float | None, handles_signals: bool) -> NoReturn:
        self.take()

    def close(self) -> None:
        pass


class Watcher(Protocol):
    """The tasks of `gossip.aio` that wait for a socket."""

    def release(self, done: Callable[[], None]) -> None: ...


class _Descriptor:
    """A file descriptor that is closed when each of its watchers has called `done`, or has dropped this object.

    Dropping isn't enough without the GIL, where an object may live on until the thread that created it runs again.
    """

    def __init__(self, number: int, watchers: int) -> None:
        # The last `pop` gets the number.
        self._shares = [number, *[-1] * (watchers - 1)]

    def done(self) -> None:
        if (number := self._shares.pop()) >= 0:
            os.close(number)

    def __del__(self) -> None:
        while self._shares:
            self.done()


class WatchedSocket(socket.socket):
    """A socket that notifies its watchers when it is closed, because an event loop doesn't notice that."""

    def __init__(self, fileno: int) -> None:
        super().__init__(fileno=fileno)
        self._watchers: SafeWeakSet[Watcher] = SafeWeakSet()
        # Held while the file descriptor is read or closed. Reentrant, because a signal handler may call `close`.
        self._lock = threading.RLock()
        self._lock_pid = os.getpid()
        self._ignored_options: set[int] = set()

    def setsockopt(self, *arguments: Any) -> None:
        """Sets an option of the file descriptor, which isn't the port's socket. Logs a warning if it has no effect."""
        # The file descriptor refuses all levels except `SOL_SOCKET`.
        super().setsockopt(*arguments)
        option = arguments[1]
        if not self._apply_option(option) and option not in self._ignored_options:
            self._ignored_options.add(option)
            names = (name for name, number in vars(socket).items() if name.startswith("SO_") and number == option)
            name = next(names, f"the socket option {option}")
            text = f"{name} has no effect on {self!r}; {self._option_advice(option)}"
            log(nodes, logging.WARNING, "a socket option is ignored", text, option=name)

    def _apply_option(self, option: int) -> bool:
        """Takes over a new value of the file descriptor. Returns whether the port now behaves like a socket with it."""
        # The first matters only before `bind`, and accepted connections always have the second.
        return option == socket.SO_REUSEADDR or (option == socket.SO_KEEPALIVE and self._is_on(option))

    def _option_advice(self, option: int) -> str:
        return "set it on each accepted connection, or on sockets that you pass to the node"

    def _is_on(self, option: int) -> bool:
        return bool(socket.socket.getsockopt(self, socket.SOL_SOCKET, option))

    def close(self) -> None:
        """Closes the socket, and wakes all waiting tasks."""
        # In a child that was forked during a `close`, the lock is never released.
        if self._lock_pid != os.getpid():
            self._lock, self._lock_pid = threading.RLock(), os.getpid()
        # Without the GIL, two threads could both close the number, which may be another file's by then.
        with self._lock:
            if (watchers := list(self._watchers)) and (number := self.detach()) >= 0:
                descriptor = _Descriptor(number, len(watchers))
                for watcher in watchers:
                    watcher.release(descriptor.done)
            super().close()


class QueueSocket[T](WatchedSocket):
    """A socket that is readable while a queue of the core has items."""

    _source: Source[T] | ClosedSource

    def __init__(self, source: Source[T], address: HostPort, kind: socket.SocketKind) -> None:
        super().__init__(source.readiness_fd())
        self._source = source
        self._address = address
        self._gives_pairs = False
        self._kind = kind
        # Whether another library's server has made it non-blocking, and so watches it and will close it.
        self._is_served = False

    @property
    def address(self) -> HostPort:
        """The address to which the node is bound."""
        return self._address[:2]

    @property
    def family(self) -> socket.AddressFamily:
        """The family of that address."""
        return socket.AF_INET6 if ":" in self._address[0] else socket.AF_INET

    @property
    def type(self) -> socket.SocketKind:
        """`SOCK_STREAM` or `SOCK_DGRAM`."""
        return self._kind

    def stats(self) -> QueueStats:
        """Returns the counters of the queue."""
        return QueueStats(*self._source.stats())

    def getsockname(self) -> HostPort:
        """The address to which the node is bound."""
        return self._address

    def setblocking(self, flag: bool, /) -> None:
        """Sets the blocking mode. Raises `RuntimeError` under uvloop, which would bypass this object."""
        if not flag:
            refuse_uvloop(self)
            self._is_served = True
        super().setblocking(flag)

    def close(self) -> None:
        """Unregisters from the port, drops everything that is queued, and wakes all waiting threads."""
        if self.fileno() >= 0:
            try:
                self._source.close()
                self._source = ClosedSource(self._source.stats())
            except ForkedError:
                # The parent still uses the queue, so the child only closes its file descriptor.
                pass
        super().close()

    def _end(self) -> None:
        """Ends the queue when the node is shut down. The file descriptor stays open for servers that watch it."""
        self._source.close()

    def _next(self, timeout: float | None) -> T:
        """Returns the next item. It waits and fails like a socket."""
        if self.fileno() < 0:
            raise OSError(errno.EBADF, os.strerror(errno.EBADF))
        try:
            item = self._source.take()
        except OSError as error:
            # Other errors may come from a signal handler.
            if error.errno == errno.EBADF:
                self._clear_readiness()
            raise
        if item is not None:
            return item
        if timeout == 0:
            raise BlockingIOError(errno.EAGAIN, os.strerror(errno.EAGAIN))
        # The core only checks after 50 ms without an item.
        _core.check_interrupt()
        # The readiness isn't cleared here, so event loops still notice the end.
        if (item := self._source.wait(timeout, handles_signals())) is None:
            raise TimeoutError("timed out")
        return item

    def _clear_readiness(self) -> None:
        """Clears the readiness after the end has been reported. Otherwise an event loop would spin."""
        with self._lock, contextlib.suppress(OSError):
            if (descriptor := self.fileno()) >= 0:
                os.set_blocking(descriptor, False)
                os.read(descriptor, 8)


def calling_package() -> str:
    """The top-level package whose code called the caller of this function."""
    caller = sys._getframe(1).f_back
    return "" if caller is None else str(caller.f_globals.get("__name__")).partition(".")[0]


def refuse_uvloop(what: socket.socket) -> None:
    """Raises `RuntimeError` under uvloop, which would read the file descriptor directly and wait for ever."""
    asyncio = sys.modules.get("asyncio")
    loop = asyncio._get_running_loop() if asyncio else None
    if loop is not None and type(loop).__module__.partition(".")[0] == "uvloop":
        raise RuntimeError(
            f"uvloop cannot use {what!r}, because it reads the file descriptor directly; "
            "use gossip.aio.start_server, gossip.contrib.uvicorn.serve, or asyncio's own loop"
        )
