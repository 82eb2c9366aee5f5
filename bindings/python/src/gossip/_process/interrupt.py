"""Interrupts the blocking calls of another thread."""

import threading
from types import TracebackType
from typing import Self, final

from .. import _core

__all__ = ["Interrupt"]


class _Enclosing(threading.local):
    """Each thread's enclosing interrupts."""

    def __init__(self) -> None:
        self.stack: list[_core.Interrupt | None] = []


@final
class Interrupt:
    """Interrupts blocking calls from another thread, for example when a user cancels a request.

    Create one for each request, and handle the request in its `with` block. After `set`, the current and all later
    blocking calls in the block raise `InterruptError`. This doesn't undo anything that has been sent.

    `leave` and `shutdown` aren't interrupted, because they have their own timeouts. Cancel coroutines instead.

        >>> import gossip, threading
        >>> config = gossip.Config(name="a", bind_addr="127.0.0.1", bind_port=0)
        >>> request = gossip.Interrupt()
        >>> with gossip.Gossip(config) as node:
        ...     pool = node.register_pool(gossip.PoolConfig.local(1))
        ...     threading.Timer(0.1, request.set).start()
        ...     with request:
        ...         pool.wait_for(2)
        Traceback (most recent call last):
        gossip.errors.InterruptError: ended by an Interrupt
    """

    def __init__(self) -> None:
        self._core = _core.Interrupt()
        self._enclosing = _Enclosing()

    def set(self) -> None:
        """Interrupts the current and all later waits. You can call it from a signal handler."""
        self._core.set()

    def is_set(self) -> bool:
        """Whether it has been set."""
        return self._core.is_set()

    def __enter__(self) -> Self:
        self._enclosing.stack.append(_core.attach(self._core))
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None, /
    ) -> None:
        _core.attach(self._enclosing.stack.pop())
