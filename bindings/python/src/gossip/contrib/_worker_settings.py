"""Turns the keywords of a framework's backend into the settings of a node in each process."""

import os
import re
import socket
from dataclasses import fields
from ipaddress import ip_address
from typing import Any

from .._config import Config, PoolConfig
from ._seed_addresses import is_loopback

__all__ = ["WorkerSettings"]

LOOPBACK = "127.0.0.1"

POOL_DEFAULTS: dict[str, Any] = {
    # A new process that gets the seed port may know no other member. The others must find it while their logs, which
    # hold 10 s, still have what it has missed.
    "reconnect_interval": 2.0,
    # A worker never returns under its name, and the seeds heal longer network partitions.
    "reconnect_timeout": 300.0,
    # Redis queues 32 MiB for a subscriber (`client-output-buffer-limit`), and the sockets hold some more.
    "subscription_queue_size": 64 << 20,
}


class WorkerSettings:
    """`worker_ports`, and fields of `Config` and `PoolConfig`, checked at once. `bind_port` is the seed port of each host."""

    def __init__(self, settings: dict[str, Any]) -> None:
        if "advertise_port" in settings:
            raise TypeError("advertise_port cannot be set, because each process has a port of its own")
        for name in settings.keys() & {"hosts", "url"}:
            raise TypeError(f"{name} is a setting for Redis; remove it, and list the hosts of your servers in seeds")
        settings = dict(settings)
        self.ports: range | None = _port_range(settings.pop("worker_ports", None))
        node_fields = {field.name for field in fields(Config)}
        of_node = {name: value for name, value in settings.items() if name in node_fields}
        of_pool = {name: value for name, value in settings.items() if name not in node_fields}
        if not of_pool.get("seeds"):
            # Without seeds there are no other hosts, so the network gets no access.
            of_node.setdefault("bind_addr", LOOPBACK)
            address = _first_address(Config(**of_node))
            of_pool["seeds"] = [{"0.0.0.0": LOOPBACK, "::": "::1"}.get(address, address)]
        self._node = Config(**of_node)
        self.seed_port: int = self._node.bind_port
        if self.ports == range(self.seed_port, self.seed_port + 1):
            raise ValueError(f"worker_ports must have other ports than bind_port, which is {self.seed_port}")
        pool = PoolConfig.lan(of_pool.pop("id", 1), **POOL_DEFAULTS | of_pool)
        self.pool: PoolConfig = pool.replace(seeds=[_with_port(str(seed), self.seed_port) for seed in pool.seeds])
        if self.seed_port and not pool.map_size:
            # It protects only a map, and values that were chosen for 0.1.5 count a seed node on each host.
            self.pool = self.pool.replace(min_members=PoolConfig.lan(pool.id).min_members)
        # `localhost` is what people had for Redis. With a key, it may be an agent that connects several hosts.
        hosts = dict.fromkeys(_host(str(seed)) for seed in self.pool.seeds)
        if "bind_addr" not in of_node and not pool.keys and not pool.key_file and all(map(is_loopback, hosts)):
            self._node = self._node.replace(bind_addr=list(hosts))

    def seed_hosts(self) -> set[str]:
        """Returns the hosts of the seeds that are at the seed port."""
        return {_host(seed) for seed in map(str, self.pool.seeds) if seed.endswith(f":{self.seed_port}")}

    def family(self) -> str:
        """Returns the start of the names of this process's nodes."""
        return f"{self._node.name or socket.gethostname()}-{os.getpid()}"

    def node(self) -> Config:
        """Returns the settings of a worker."""
        # The lowest port is often the seed port of a second site, and backends have no label that keeps sites apart.
        return self._node.replace(worker_ports=f"{self.ports[0]}-{self.ports[-1]} random" if self.ports else "0")


def _first_address(config: Config) -> str:
    """The core has checked `bind_addr`, so all characters that can't be in an address are separators."""
    return str(ip_address(re.findall("[0-9A-Fa-f.:]+", ",".join(map(str, config.bind_addr)))[0]))


def _host(seed: str) -> str:
    """Returns the host of a complete seed, and an address for `localhost`."""
    host = seed.rpartition("/")[2].rpartition(":")[0].strip("[] ")
    return LOOPBACK if host.lower() == "localhost" else host


def _with_port(seed: str, port: int) -> str:
    """Completes a seed, so that its host can be split off, and warnings show its port."""
    name, slash, host = seed.strip().rpartition("/")
    if host.startswith("dnssrv+") or re.fullmatch(r"(\[.*\]|[^:]*):\d+", host):
        return seed.strip()
    if port == 0:
        raise ValueError(f"with bind_port 0, seeds must be set and have ports, but {seed!r} has none")
    if ":" in host and not host.startswith("["):
        host = f"[{host}]"
    return f"{name}{slash}{host}:{port}"


def _port_range(value: object) -> range | None:
    """Reads text such as `7947-7999`, a pair of the first and the last port, one port, or a `range`."""
    text = "-".join(map(str, value)) if isinstance(value, tuple | list) else str(value)
    if value is None or not text.strip():
        return None
    if isinstance(value, range) and value.step == 1:
        text = f"{value.start}-{value.stop - 1}"
    # iptables and ufw write a range with a colon.
    if found := re.fullmatch(r"(\d{1,5})(?:\s*[-:]\s*(\d{1,5}))?", text.strip()):
        first, last = int(found[1]), int(found[2] or found[1])
        if 1 <= first <= last <= 65535:
            return range(first, last + 1)
    raise ValueError(f"worker_ports is {value!r}, must be a range of ports from 1 to 65535, such as '7947-7999'")
