"""Ports for programs that can't choose one themselves."""

import socket
from contextlib import ExitStack, suppress
from itertools import count

# Below the ports that the system chooses, so that no other process gets one before its program has started.
PORTS = count(22_000)


def free_port() -> int:
    """A port that this run hasn't used before, and that is free for both UDP and TCP."""
    while True:
        port = next(PORTS)
        with suppress(OSError), ExitStack() as sockets:
            for kind in (socket.SOCK_DGRAM, socket.SOCK_STREAM):
                sockets.enter_context(socket.socket(type=kind)).bind(("127.0.0.1", port))
            return port
