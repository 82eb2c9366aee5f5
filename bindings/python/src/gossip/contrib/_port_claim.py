"""Lets an agent that starts get its port back from a backend that has only stood in for it.

The claim is a Unix socket with an abstract name (unix(7)). Like the port, such a name belongs to a network namespace,
works between users, and ends with its process. Only Linux has them.
"""

import errno
import socket
import time
from collections.abc import Callable
from contextlib import ExitStack, suppress
from typing import TypeVar

from .._share import EXHAUSTED
from .._wait import monotonic

__all__ = ["bind_with_claim", "is_claimed"]

T = TypeVar("T")

ANSWER_TIMEOUT = 1.5
"""Seconds within which a backend that holds the port answers a claim. It checks four times a second."""

HANDOVER_TIMEOUT = 5.0
"""Seconds within which the port is then free. Other backends on the host may get it first, and must give way too."""

RETRY = 0.05
"""Seconds between attempts to bind the port."""


def bind_with_claim(port: int, bind: Callable[[], T]) -> T:
    """Calls `bind`. If the port is in use, claims it, and repeats the call for as long as a handover may take."""
    began, limit = monotonic(), ANSWER_TIMEOUT
    claim: socket.socket | None = None
    with ExitStack() as stack:
        while True:
            try:
                return bind()
            except OSError as error:
                if error.errno != errno.EADDRINUSE or monotonic() > began + limit:
                    raise
                if (claim := claim or _claim(port, stack)) is None:
                    raise
            time.sleep(RETRY)
            with suppress(BlockingIOError):
                claim.recv(1)
                limit = HANDOVER_TIMEOUT


def is_claimed(port: int, *, is_holder: bool = False) -> bool:
    """Whether an agent waits for the port. A holder also answers that it will free the port.

    Raises `OSError` if the process is out of file descriptors or memory.
    """
    try:
        with _socket() as probe:
            probe.connect(_name(port))
            if is_holder:
                probe.send(b"\0")
    except OSError as error:
        if error.errno in EXHAUSTED:
            raise
        return False
    return True


def _claim(port: int, stack: ExitStack) -> socket.socket | None:
    with suppress(OSError):
        claim = stack.enter_context(_socket())
        claim.bind(_name(port))
        return claim
    return None


def _socket() -> socket.socket:
    made = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    made.setblocking(False)
    return made


def _name(port: int) -> str:
    """Agents and backends are updated separately, so this must not change."""
    return f"\0gossip-claim-{port}"
