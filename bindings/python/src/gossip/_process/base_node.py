"""The methods that synchronous and asynchronous nodes share."""

from collections.abc import Mapping
from typing import Literal

from .._core import Gossip as CoreNode
from .._values.config import Config
from .._values.types import HostPort, PortStats, QueueStats
from ..errors import ForkedError

__all__ = ["BaseNode"]


class BaseNode:
    """The methods of a node that never wait."""

    _config: Config
    _core: CoreNode

    @property
    def closed(self) -> bool:
        """Whether the node has been shut down."""
        raise NotImplementedError

    @property
    def config(self) -> Config:
        """The node's configuration."""
        return self._config

    @property
    def node_name(self) -> str:
        """The node's name in all its pools."""
        return self._core.node_name()

    @property
    def address(self) -> HostPort:
        """The first bound address, with the real port."""
        return self.addresses[0]

    @property
    def addresses(self) -> tuple[HostPort, ...]:
        """All bound addresses."""
        return tuple(address[:2] for address in self._core.local_addrs())

    @property
    def advertise_address(self) -> HostPort:
        """The address that the node announces to other members."""
        return self._core.advertise_addr()[:2]

    @property
    def state(self) -> Literal["new", "running", "closed", "forked"]:
        """The state of the node. It is `forked` in the child of a fork."""
        try:
            running = self._core.is_running()
        except ForkedError:
            return "forked"
        return "closed" if self.closed else "running" if running else "new"

    @property
    def udp_recv_buffer(self) -> int:
        """The receive buffer that the system granted, in bytes. With several UDP sockets, the smallest."""
        return self._core.udp_recv_buffer()

    def stop_accepting(self) -> None:
        """Stops accepting TCP connections, also those of other members. To stop only clients, close the listener.

        Listeners still return the connections that have arrived, and then behave like closed sockets. A silent client
        delays that by up to `Config.sniff_timeout`. UDP continues until you close the node. If another process holds
        copies of the sockets, new connections are queued for the next node; otherwise they are refused.
        """
        self._core.stop_accepting()

    def stats(self) -> PortStats:
        """The port's counters."""
        return PortStats(**self._core.stats())

    def listener_stats(self) -> Mapping[str, QueueStats]:
        """Returns the counters of each open listener by its name, and those of `packets`."""
        listeners, packets = self._core.queue_stats()
        named = {name: QueueStats(*numbers) for name, numbers in listeners}
        if packets is not None:
            named["packets"] = QueueStats(*packets)
        return named

    def log_stats(self) -> tuple[int, int]:
        """Returns how many records were passed to `logging`, and how many were dropped."""
        return self._core.log_stats()

    def metrics(self) -> str:
        """The metrics of the port, its listeners and all pools, as text for Prometheus.

        Serve it as `text/plain; version=0.0.4; charset=utf-8`.
        """
        return self._core.metrics()
