"""Listeners that worker processes share.

The process that owns the node accepts each connection, and passes it through a pair of UNIX sockets. All workers hold
the other end, and the next free worker receives the connection. So workers need no port, node or library thread.
"""

import errno
import os
import socket
import sys
import threading
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, nullcontext, suppress
from time import sleep
from typing import Any, NoReturn, Protocol, final

from .. import _core
from .._base.wait import deadline_of, readable
from .._base.weakset import SafeWeakSet
from .._process.signal_mask import with_signals_blocked
from .._values.types import HostPort
from .proxy import ProxiedSocket
from .watched_socket import NO_DESCRIPTOR, WatchedSocket, refuse_uvloop

__all__ = ["Channel", "SharedListener"]


class _Accepting(Protocol):
    @property
    def id(self) -> int | None: ...
    @property
    def address(self) -> HostPort: ...
    def fileno(self) -> int: ...
    def getsockname(self) -> Any: ...
    def _accept(self, timeout: float | None) -> tuple[socket.socket, Any]: ...


@final
class SharedListener(WatchedSocket):
    """A listener for worker processes, created by `Listener.share()`.

    To servers it looks like a listening `socket.socket`. A worker can inherit it through a fork, or receive it from
    `multiprocessing` or as a file descriptor (`from_fd`). Close it in processes that don't accept. Once the original
    listener is closed and the queue is empty, `accept` raises `OSError` with `EBADF`, and iteration ends.
    """

    def __init__(self, fileno: int, address: Any, id: int | None) -> None:
        super().__init__(fileno)
        self._address = address
        self._id = id

    @classmethod
    def from_fd(cls, fd: int, /) -> SharedListener:
        """Creates a listener from an inherited file descriptor, and takes ownership of it.

        The node's address is unknown, so `getsockname` returns `("", 0)`.
        """
        shared = cls(fd, ("", 0), None)
        if shared.getsockopt(socket.SOL_SOCKET, socket.SO_TYPE) != socket.SOCK_STREAM:
            shared.detach()
            raise TypeError(f"file descriptor {fd} must be that of listener.share(); {NO_DESCRIPTOR}")
        return shared

    @property
    def id(self) -> int | None:
        """The id with which its connections start, or `None`."""
        return self._id

    @property
    def address(self) -> HostPort:
        """The address to which the node is bound."""
        host, port, *_ = self._address
        return host, port

    @property
    def family(self) -> socket.AddressFamily:
        """The family of that address."""
        return socket.AF_INET6 if ":" in self._address[0] else socket.AF_INET

    @property
    def type(self) -> socket.SocketKind:
        """`SOCK_STREAM`."""
        return socket.SOCK_STREAM

    def getsockname(self) -> Any:
        """The address to which the node is bound."""
        return self._address

    def setblocking(self, flag: bool, /) -> None:
        """Sets the blocking mode. Raises `RuntimeError` under uvloop, which would bypass this object."""
        if not flag:
            refuse_uvloop(self)
        super().setblocking(flag)

    def listen(self, backlog: int = 0, /) -> None:
        """Does nothing, because the socket is already listening."""

    def accept(self) -> tuple[socket.socket, Any]:
        """Waits for a connection, within this socket's timeout."""
        name, descriptor = self._take()
        if descriptor is None:
            self._ended()
        connection = socket.socket(fileno=descriptor)
        connection.set_inheritable(False)
        # As the standard library's accept does.
        connection.settimeout(socket.getdefaulttimeout())
        host, *numbers = name.removeprefix(_PROXIED).decode().split()
        address: Any = (host, *map(int, numbers))
        return ProxiedSocket(connection, address) if name.startswith(_PROXIED) else connection, address

    def __iter__(self) -> Iterator[tuple[socket.socket, Any]]:
        """Accepts connections until the listener is closed. Without free file descriptors, it waits and retries."""
        while True:
            try:
                accepted = self.accept()
            except OSError as error:
                if error.errno == errno.EBADF:
                    return
                if error.errno not in EXHAUSTED:
                    raise
                sleep(PAUSE)
            else:
                yield accepted

    def _take(self) -> tuple[bytes, int | None]:
        """Returns the peer's address and the connection's file descriptor, which is `None` at the end.

        It never blocks in `recvmsg`: all processes share the blocking mode, and compete for the same connections.
        """
        timeout = self.gettimeout()
        deadline = deadline_of(timeout)
        while True:
            try:
                with self._interruptible() as receiver:
                    # Not `socket.recv_fds`, which forgets the flags.
                    name, rights, _, _ = receiver.recvmsg(_RECORD, socket.CMSG_LEN(_INT), _FLAGS)
            except BlockingIOError:
                if timeout == 0:
                    raise
                readable(self.fileno(), deadline)
            except ConnectionResetError:
                # The sender has closed its socket without reading a confirmation.
                return b"", None
            else:
                if name and ACKNOWLEDGE:
                    with suppress(OSError):
                        self.send(b"\0", socket.MSG_DONTWAIT)
                if name and not rights:
                    # This process has no room for another descriptor; the connection is lost.
                    raise OSError(errno.EMFILE, os.strerror(errno.EMFILE))
                return name, int.from_bytes(rights[0][2][:_INT], sys.byteorder) if rights else None

    def _interruptible(self) -> AbstractContextManager[socket.socket]:
        """Returns the socket to receive from. With a timeout, Python waits in `recvmsg` and ignores an `Interrupt`."""
        if not (self.gettimeout() and _core.check_interrupt()):
            return nullcontext(self)
        copy = socket.fromfd(self.fileno(), socket.AF_UNIX, socket.SOCK_STREAM)
        copy.setblocking(False)
        return copy

    def _is_empty(self) -> bool:
        """Whether no connection is queued."""
        try:
            return not self.recv(1, socket.MSG_PEEK | socket.MSG_DONTWAIT)
        except BlockingIOError, ConnectionResetError:
            return True

    def _ended(self) -> NoReturn:
        """Raises `EBADF`, and makes an event loop stop watching the socket, which stays readable."""
        if asyncio := sys.modules.get("asyncio"):
            with suppress(RuntimeError):
                asyncio.get_running_loop().remove_reader(self.fileno())
        raise OSError(errno.EBADF, "listener is closed")

    def __reduce_ex__(self, protocol: Any, /) -> tuple[Callable[..., SharedListener], tuple[Any, ...]]:
        # As multiprocessing does with sockets: to a new process, or through its pipes and queues.
        from multiprocessing.reduction import DupFd

        return _arrived, (DupFd(self.fileno()), self._address, self._id)

    def __repr__(self) -> str:
        kind = "native" if self._id is None else f"id {self._id:#06x}"
        return f"<gossip.SharedListener {kind} on {self.address}>"


EXHAUSTED = {errno.EMFILE, errno.ENFILE, errno.ENOBUFS, errno.ENOMEM, errno.ETOOMANYREFS, errno.EMSGSIZE}
"""Errors from a temporary lack of file descriptors or memory."""

PAUSE = 0.1
"""Seconds until the next try."""

# Programs that another thread starts at this moment must not inherit the connection. macOS has no such flag.
_FLAGS = socket.MSG_DONTWAIT | getattr(socket, "MSG_CMSG_CLOEXEC", 0)

_INT = 4
"""The size of a file descriptor, in bytes."""

_RECORD = 128
"""Bytes that accompany a connection: the peer's address as text, padded with spaces.

macOS has no `SOCK_SEQPACKET`, so the sockets are streams. With a fixed size, each read still gets exactly one record.
"""

_PROXIED = b"proxied "
"""The start of a record whose address comes from a PROXY header."""

ACKNOWLEDGE = sys.platform == "darwin"
"""Whether the sender keeps a connection open until a worker confirms it, as `multiprocessing.reduction` does on macOS."""

_ACK_TIMEOUT = 5.0
"""Seconds after which the sender continues anyway, because a worker may have died before it could confirm."""


def _arrived(duplicate: Any, address: Any, id: int | None) -> SharedListener:
    return SharedListener(duplicate.detach(), tuple(address), id)


_private: SafeWeakSet[socket.socket] = SafeWeakSet()
"""The sockets that a forked child must close: the ends that a `Channel` keeps, and the connections that are being passed on."""

_forking = threading.RLock()
"""Held during a fork, and while a connection is open but not in `_private`."""


class Channel:
    """A socket pair, and a thread that passes a listener's connections into it.

    A listener has one channel for all its shares. The channel keeps a copy of the workers' end, so that connections
    stay queued while workers are replaced.
    """

    def __init__(self, listener: _Accepting) -> None:
        sender, self._exit = socket.socketpair(socket.AF_UNIX, socket.SOCK_STREAM)
        sender.setblocking(True)
        _private.add(sender)
        _private.add(self._exit)
        self._address = listener.getsockname()
        self._id = listener.id
        self._at_end: list[Callable[[], object]] = []
        # Reentrant, because a signal handler may close the listener.
        self._lock = threading.RLock()
        self._feeder = threading.Thread(target=self._feed, args=(listener, sender), name="gossip-share", daemon=True)

    def share(self, at_end: Callable[[], object] | None) -> SharedListener | None:
        """Returns a copy of the workers' end, or `None` if the channel is closed.

        When the listener is closed, the thread calls `at_end` before the workers notice.
        """
        with self._lock:
            if self._exit.fileno() < 0:
                return None
            shared = SharedListener(os.dup(self._exit.fileno()), self._address, self._id)
            if at_end is not None:
                self._at_end.append(at_end)
            if self._feeder.ident is None:
                with_signals_blocked(self._feeder.start)
            return shared

    def close(self) -> None:
        """Closes the channel's own copy, so that the thread doesn't wait for workers that will never come."""
        # In a forked child it is closed already, and the lock may never be released.
        if self._exit.fileno() >= 0:
            with self._lock:
                self._exit.close()

    def _feed(self, listener: _Accepting, sender: socket.socket) -> None:
        with sender:
            _pass_all(listener, sender)
            self.close()
            for at_end in self._at_end:
                at_end()


def _pass_all(listener: _Accepting, sender: socket.socket) -> None:
    """Passes connections on, until the listener is closed."""
    while True:
        try:
            connection, address = _next(listener)
        except OSError as error:
            if error.errno == errno.EBADF:
                return
            sleep(PAUSE)
            continue
        mark = _PROXIED if isinstance(connection, ProxiedSocket) else b""
        try:
            if not _pass_on(sender, connection, (mark + " ".join(map(str, address)).encode()).ljust(_RECORD)):
                return
        finally:
            with _forking:
                connection.close()


def _next(listener: _Accepting) -> tuple[socket.socket, Any]:
    """Waits for a connection that forked children won't keep. The listener's timeout doesn't apply."""
    while True:
        descriptor = listener.fileno()
        with _forking, suppress(BlockingIOError):
            connection, address = listener._accept(0)
            _private.add(connection)
            return connection, address
        # With a limit, because another thread may close the listener and reuse its number.
        with suppress(TimeoutError):
            readable(descriptor, deadline_of(1.0))


def _pass_on(sender: socket.socket, connection: socket.socket, name: bytes) -> bool:
    """Passes a connection to the workers. Returns false if no worker is left."""
    while True:
        try:
            socket.send_fds(sender, [name], [connection.fileno()])
            if ACKNOWLEDGE:
                with suppress(TimeoutError):
                    readable(sender.fileno(), deadline_of(_ACK_TIMEOUT))
                    # Also reads confirmations that came too late.
                    sender.recv(4096)
            return True
        except OSError as error:
            # For ordinary users, Linux limits the file descriptors in transit to `RLIMIT_NOFILE`.
            if error.errno not in EXHAUSTED:
                return False
            sleep(PAUSE)


def _in_child() -> None:
    _forking._at_fork_reinit()  # type: ignore[attr-defined]
    # Otherwise workers would never notice that the listener is closed, nor clients that their connection is.
    for private in _private:
        with suppress(OSError):
            private.close()


os.register_at_fork(before=_forking.acquire, after_in_parent=_forking.release, after_in_child=_in_child)
