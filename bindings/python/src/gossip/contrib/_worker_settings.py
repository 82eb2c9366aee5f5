"""Turns the keywords of a framework's backend into the settings of a worker."""

import os
from collections.abc import Callable
from typing import Any

from .._values.config import Config, PoolConfig
from .._workers.app_settings import as_given_now, resolve_with

__all__ = ["NAME", "WorkerSettings"]

NAME = "backend"
"""What messages call the application."""

VARIABLES = (b"GOSSIP_KEY", b"GOSSIP_KEY_FILE", b"GOSSIP_ALLOW_UNENCRYPTED")
"""The other variables name the ports and files of the site's `connect`, which a second pool must not use."""

DEFAULTS: dict[str, Any] = {
    # So that an ordinary agent can be the seed.
    "label": "",
    "map_size": 0,
    # A site may have any number of processes, and the default range may belong to its `connect`.
    "worker_ports": "0",
    # A new process that gets the seed port may know no other member. The others must find it while their logs, which
    # hold 10 s, still have what it has missed.
    "reconnect_interval": 2.0,
    # A worker never returns under its name, and the seeds heal longer network partitions.
    "reconnect_timeout": 300.0,
    # Redis queues 32 MiB for a subscriber (`client-output-buffer-limit`), and the sockets hold some more.
    "subscription_queue_size": 64 << 20,
    # The last messages are delivered during the leave.
    "leave_timeout": 5.0,
}


class WorkerSettings:
    """The settings of `connect`, and the pool's `id`. They are checked at once."""

    def __init__(self, settings: dict[str, Any], site_label: Callable[[], str] = str) -> None:
        """`site_label` returns a label that tells this site from others that have the same generated key."""
        self._site_label = site_label
        for name in settings.keys() & {"hosts", "url"}:
            raise TypeError(f"{name} is a setting for Redis; remove it, and list the hosts of your servers in seeds")
        self._settings = DEFAULTS | as_given_now(settings)
        self._id: int = self._settings.pop("id", 1)
        self._settings["worker_ports"] = _range_as_text(self._settings["worker_ports"])
        # The program may set the variable with the key later, so a missing key is noticed when the node opens.
        node, pool = self._resolve(self._settings | {"allow_unencrypted": True}, [])
        if node.worker_ports == "0" and not pool.seeds:
            raise ValueError("with bind_port 0, seeds must be set, or the processes cannot find each other")

    def configs(self) -> tuple[Config, PoolConfig]:
        """Returns the configurations, with the present variables for keys."""
        variables = [(name, os.environb[name]) for name in VARIABLES if name in os.environb]
        node, pool = self._resolve(self._settings, variables)
        has_generated_key = not (pool.keys or pool.key_file or pool.allow_unencrypted)
        # A seed may be an agent, which has no label.
        if has_generated_key and not any(map(self._settings.get, ("label", "framing", "seeds"))):
            pool = pool.replace(label=self._site_label())
        return node, pool

    def _resolve(self, settings: dict[str, Any], variables: list[tuple[bytes, bytes]]) -> tuple[Config, PoolConfig]:
        node, pool = resolve_with(NAME, settings, variables)
        if (pool.keys or pool.key_file) and settings.get("seeds") and "bind_addr" not in settings:
            # A seed on loopback may be an agent that connects several hosts.
            node = node.replace(bind_addr=Config().bind_addr)
        if "-" in node.worker_ports:
            # The lowest port is often the seed port of a second site.
            node = node.replace(worker_ports=f"{node.worker_ports.removesuffix(' random')} random")
        return node, pool.replace(id=self._id)


def _range_as_text(ports: object) -> str:
    """Also accepts a pair of the first and the last port, one port, or a `range`."""
    if isinstance(ports, range) and ports.step == 1:
        return f"{ports.start}-{ports.stop - 1}"
    if isinstance(ports, tuple | list):
        return "-".join(map(str, ports))
    return str(ports).strip() or "0"
