"""Finds hosts that admit connections to their seed port, but not to their workers.

Such workers join, and stay members as long as the firewall admits replies. But they get no publications.
"""

import logging
import socket
from contextlib import suppress
from threading import Event

from .._pool import Pool
from .._types import Member
from ..errors import ClosedError

__all__ = ["watch_firewalls"]

INTERVAL = 5.0
"""Seconds between the checks."""

CONNECT_TIMEOUT = 2.0
"""Seconds. Linux repeats a lost SYN after one second."""


def watch_firewalls(pool: Pool, seed_port: int, closing: Event, log: logging.Logger) -> None:
    """Checks one worker for each new seed on another host, until the pool closes."""
    checked: set[str] = set()
    suspects: set[str] = set()
    with suppress(ClosedError):
        while not closing.wait(INTERVAL):
            members = [member for member in pool if member.host != pool.local_node.host]
            names = {member.name for member in members}
            checked, suspects = checked & names, suspects & names
            for seed, worker in _processes_with_seeds(members, seed_port):
                if worker.name in checked:
                    continue
                if _accepts(worker) or not _accepts(seed):
                    checked.add(worker.name)
                # One failure may be a lost packet.
                elif worker.name not in suspects:
                    suspects.add(worker.name)
                else:
                    checked.add(worker.name)
                    text = (
                        "cannot connect to %r at %s, although its host admits port %d, so it misses messages; "
                        "set worker_ports, and let the firewall admit them for TCP and UDP"
                    )
                    log.warning(text, worker.name, worker.endpoint, seed_port)


def _processes_with_seeds(members: list[Member], seed_port: int) -> list[tuple[Member, Member]]:
    """Pairs each seed with the worker of its process. Their names differ only in the suffix."""

    def process(member: Member) -> tuple[str, str]:
        return member.host, member.name.rpartition("-")[0]

    seeds = {process(member): member for member in members if member.port == seed_port}
    return [(seeds[process(each)], each) for each in members if each.port != seed_port and process(each) in seeds]


def _accepts(member: Member) -> bool:
    with suppress(OSError), socket.create_connection((member.host, member.port), CONNECT_TIMEOUT):
        return True
    return False
