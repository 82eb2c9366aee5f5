"""Finds hosts that admit connections to their seed port, but not to their workers.

Such workers join, and stay members as long as the firewall admits replies. But they get no publications.
"""

import logging
import socket
from contextlib import suppress
from threading import Event

from .._node import Gossip
from .._pool import Pool
from .._share import EXHAUSTED
from .._types import Member
from ..errors import ClosedError

__all__ = ["watch_firewalls"]

INTERVAL = 5.0
"""Seconds between the checks."""

CONNECT_TIMEOUT = 2.0
"""Seconds. Linux repeats a lost SYN after one second."""


def watch_firewalls(node: Gossip, pool: Pool, closing: Event, log: logging.Logger) -> None:
    """While this process is the seed of its host, checks one worker on each other host."""
    seed_port = node.config.bind_port
    checked: set[str] = set()
    suspects: set[str] = set()
    with suppress(ClosedError):
        while not closing.wait(INTERVAL):
            if not node._core.holds_seed_port():
                continue
            members = [member for member in pool if member.host != pool.local_node.host and member.port != seed_port]
            names = {member.name for member in members}
            checked, suspects = checked & names, suspects & names
            for worker in _one_on_each_new_host(members, checked):
                try:
                    is_blocked = not _accepts(worker.host, worker.port) and _accepts(worker.host, seed_port)
                except OSError:
                    continue
                if not is_blocked:
                    checked.add(worker.name)
                # One failure may be a lost packet, or a process that has just ended.
                elif worker.name not in suspects:
                    suspects.add(worker.name)
                elif worker.name in pool:
                    checked.add(worker.name)
                    text = (
                        "cannot connect to %r at %s, although its host admits port %d, so it misses messages; "
                        "set worker_ports, and let the firewall admit them for TCP and UDP"
                    )
                    log.warning(text, worker.name, worker.endpoint, seed_port)


def _one_on_each_new_host(members: list[Member], checked: set[str]) -> list[Member]:
    known = {member.host for member in members if member.name in checked}
    return list({member.host: member for member in members if member.host not in known}.values())


def _accepts(host: str, port: int) -> bool:
    """Raises `OSError` if the process is out of file descriptors or memory."""
    try:
        socket.create_connection((host, port), CONNECT_TIMEOUT).close()
    except OSError as error:
        if error.errno in EXHAUSTED:
            raise
        return False
    return True
