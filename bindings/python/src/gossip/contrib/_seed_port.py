"""Keeps a seed at a fixed port of this host, while worker processes come and go."""

import errno
import logging
from contextlib import suppress
from threading import Event, Thread

from .._config import Config
from .._node import Gossip
from .._pool import Pool
from .._signal_mask import with_signals_blocked
from .._wait import monotonic
from ..errors import ClosedError, JoinError
from ._absent_seeds import tolerate_absent_seeds
from ._firewall import watch_firewalls
from ._port_claim import is_claimed
from ._seed_addresses import is_loopback, is_this_host, resolve, source_towards
from ._worker_settings import WorkerSettings, bound_addresses

__all__ = ["SeedPort"]

RETRY = 0.25
"""Seconds between attempts to bind the port, and between checks of the worker's address."""

CHOICE_TIMEOUT = 1.5
"""Seconds to wait until the worker advertises an address that leads to the seeds. It may prefer another one."""


class SeedPort:
    """Runs a second node at the seed port as soon as that is free. The node only lets others join.

    A worker's own node can't do that job. A server that reloads starts its new workers while the old ones have the
    port, and a node can't change its port later.
    """

    def __init__(self, settings: WorkerSettings, worker: Pool, log: logging.Logger, is_stand_in: bool = False) -> None:
        self.is_stand_in = is_stand_in
        """Whether an agent that starts gets the port."""
        self.name: str | None = None
        """The name of the node, once it has the port."""
        self.tried = Event()
        """Set after the first attempt to bind the port."""
        self._settings, self._worker, self._log = settings, worker, log
        self._aliases: list[str] = []
        self._is_address_a_guess = False
        self._lacks_dns_record = False
        self._closing = Event()
        self._thread = Thread(target=self._run, name="gossip-seed", daemon=True)
        with_signals_blocked(self._thread.start)

    def close(self) -> None:
        """Frees the port for another process."""
        self._closing.set()
        self._thread.join()

    def _run(self) -> None:
        with suppress(ClosedError):
            self._look_up_seeds()
        has_warned = False
        while not self._closing.is_set():
            try:
                if not (self.is_stand_in and is_claimed(self._settings.seed_port)):
                    self._hold_port()
                    continue
            except ClosedError:
                return
            except Exception as error:
                is_in_use = isinstance(error, OSError) and error.errno == errno.EADDRINUSE
                if not is_in_use and not has_warned:
                    has_warned = True
                    text = "cannot open the seed port %d: %s; check bind_addr and bind_port"
                    self._log.warning(text, self._settings.seed_port, error)
            self.tried.set()
            self._closing.wait(RETRY)

    def _look_up_seeds(self) -> None:
        """Debian and Ubuntu resolve a host's own name to 127.0.1.1, which says nothing about its networks."""
        hosts = self._settings.seed_hosts()
        addresses = resolve(host for host in hosts if not is_loopback(host))
        loopback = sorted(filter(is_loopback, addresses))
        config = self._settings.node(0)
        bound = bound_addresses(config)
        if any(address.is_unspecified for address in bound):
            self._is_address_a_guess = not config.advertise_addr and 0 < len(loopback) == len(addresses)
            if not config.advertise_addr:
                self._lacks_dns_record = not addresses and not any(map(is_loopback, hosts))
                self._await_choice(addresses.difference(loopback))
        elif not any(address.is_loopback for address in bound):
            # The other processes of this host look for the seed there.
            self._aliases = list(filter(is_this_host, loopback))

    def _await_choice(self, seeds: set[str]) -> None:
        """Until the worker has resolved the seeds too, its address may be one that the other hosts can't reach."""
        sources = {source_towards(seed, self._settings.seed_port) for seed in seeds} - {None}
        deadline = monotonic() + CHOICE_TIMEOUT
        while sources and self._worker.local_node.host not in sources:
            if monotonic() >= deadline or self._closing.wait(0.01):
                return

    def _hold_port(self) -> None:
        """Runs the node until `close` or a claim, or until it needs another address."""
        if self._lacks_dns_record and len(self._worker) == 1:
            return self._hold_port_apart()
        worker = self._worker.local_node
        with Gossip(self._config(worker.host)) as node:
            self.name = node.node_name
            pool = node.register_pool(self._settings.pool.replace(seeds=[worker.endpoint]))
            watch = (pool, self._settings.seed_port, self._closing, self._log)
            Thread(target=watch_firewalls, args=watch, name="gossip-firewall", daemon=True).start()
            self.tried.set()
            while self._keeps_port() and self._worker.local_node.host == worker.host:
                if self._is_address_a_guess:
                    self._check_address(pool, worker.host)

    def _hold_port_apart(self) -> None:
        """Runs a node that leaves the worker alone until either of them has met a member.

        A node keeps the address under which it has met its first member. Until a seed resolves, that is only a guess.
        """
        config = self._settings.node(self._settings.seed_port)
        with tolerate_absent_seeds(config.name, self._worker.id), Gossip(config) as node:
            self.name = node.node_name
            pool = node.register_pool(self._settings.pool)
            self.tried.set()
            while self._keeps_port() and len(self._worker) == 1:
                if len(pool) > 1:
                    with suppress(JoinError, TimeoutError):
                        pool.join([self._worker.local_node.endpoint], timeout=CHOICE_TIMEOUT)
            self._lacks_dns_record = len(self._worker) == 1

    def _keeps_port(self) -> bool:
        """Waits for the next check, and returns whether the node stays open."""
        if self._closing.wait(RETRY):
            return False
        return not (self.is_stand_in and is_claimed(self._settings.seed_port, is_holder=True))

    def _config(self, address: str) -> Config:
        config = self._settings.node(self._settings.seed_port).replace(advertise_addr=address)
        return config.replace(bind_addr=[*config.bind_addr, *self._aliases]) if self._aliases else config

    def _check_address(self, pool: Pool, address: str) -> None:
        """The first member on another host shows the right network. By then it is too late to move the workers."""
        member = next((member for member in pool if member.host != address), None)
        if member is None:
            return
        self._is_address_a_guess = False
        if (source := source_towards(member.host, member.port)) not in (None, address):
            text = (
                "this host advertises %s, but reaches %r from %s, and its seeds resolve only to loopback; "
                "set advertise_addr, or give the seeds as addresses"
            )
            self._log.warning(text, address, member.name, source)
