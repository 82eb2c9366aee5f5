"""Tells a backend's worker when to listen on the seed port, and on which addresses."""

import logging
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from threading import Event, Thread
from typing import TypeVar

from .._node import Gossip
from .._signal_mask import with_signals_blocked
from .._wait import monotonic
from ..errors import ClosedError, GossipError
from ._firewall import watch_firewalls
from ._port_claim import is_claimed
from ._seed_addresses import SHORTAGES, is_loopback, is_this_host, resolve, source_towards
from ._worker_settings import WorkerSettings

__all__ = ["SeedPort"]

T = TypeVar("T")

INTERVAL = 0.25
"""Seconds between checks for an agent's claim, and of the worker's address."""

BIND_TIMEOUT = 0.5
"""Seconds after which another process probably has the port. The core tries it within milliseconds."""


class SeedPort:
    """A worker's offer to be the seed of its host. The core binds the port whenever it is free."""

    def __init__(self, settings: WorkerSettings, node: Gossip, log: logging.Logger, is_stand_in: bool) -> None:
        self.is_stand_in = is_stand_in
        """Whether an agent that starts gets the port."""
        self.tried = Event()
        """Set after the first attempt to bind the port."""
        self._settings, self._node, self._log = settings, node, log
        self._pool = node.pool(settings.pool.id)
        self._addresses = [host for host, _ in node.addresses]
        self._is_address_a_guess = False
        self._closing = Event()
        self._thread = Thread(target=self._run, name="gossip-seed", daemon=True)
        with_signals_blocked(self._thread.start)

    def close(self) -> None:
        """Frees the port before the node leaves, so that new processes join a worker that stays."""
        self._closing.set()
        self._thread.join()
        with suppress(ClosedError):
            self._node._core.use_seed_port([])

    def _run(self) -> None:
        with suppress(ClosedError):
            self._look_up_seeds()
            self._offer()
            watch = (self._node, self._pool, self._closing, self._log)
            Thread(target=watch_firewalls, args=watch, name="gossip-firewall", daemon=True).start()
            while (self.is_stand_in or self._is_address_a_guess) and not self._closing.wait(INTERVAL):
                is_holder = self._node._core.holds_seed_port()
                if self.is_stand_in and self._is_claimed(is_holder=is_holder):
                    self._give_way()
                if self._is_address_a_guess and is_holder:
                    self._check_address()

    def _answer(self, check: Callable[[], T]) -> T | None:
        """Repeats the check while file descriptors or ports are lacking. Returns `None` if the worker ends first."""
        while True:
            try:
                return check()
            except OSError as error:
                if error.errno not in SHORTAGES:
                    raise
            if self._closing.wait(INTERVAL):
                return None

    def _is_claimed(self, *, is_holder: bool = False) -> bool:
        return bool(self._answer(partial(is_claimed, self._settings.seed_port, is_holder=is_holder)))

    def _look_up_seeds(self) -> None:
        """Debian and Ubuntu resolve a host's own name to 127.0.1.1, which says nothing about its networks."""
        hosts = [host for host in self._settings.seed_hosts() if not is_loopback(host)]
        addresses = self._answer(partial(resolve, hosts)) or set()
        loopback = sorted(filter(is_loopback, addresses))
        if {"0.0.0.0", "::"}.intersection(self._addresses):
            self._is_address_a_guess = not self._node.config.advertise_addr and 0 < len(loopback) == len(addresses)
        elif not any(map(is_loopback, self._addresses)):
            # The other processes of this host look for the seed there.
            self._addresses += [address for address in loopback if self._answer(partial(is_this_host, address))]

    def _offer(self) -> None:
        self._node._core.use_seed_port(self._addresses)
        deadline = monotonic() + BIND_TIMEOUT
        while not self._node._core.holds_seed_port() and len(self._pool) == 1:
            if monotonic() >= deadline or self._closing.wait(0.005):
                break
        self.tried.set()

    def _give_way(self) -> None:
        self._node._core.use_seed_port([])
        while self._is_claimed():
            if self._closing.wait(INTERVAL):
                return
        self._offer()
        Thread(target=self._join_agent, name="gossip-join", daemon=True).start()

    def _join_agent(self) -> None:
        """The pool has found itself at the seed's address, and doesn't expect another node there."""
        with suppress(GossipError, TimeoutError):
            self._pool.join(self._pool.config.seeds)

    def _check_address(self) -> None:
        """The first member on another host shows the right network. Workers that have met can't move there."""
        address = self._pool.local_node.host
        member = next((member for member in self._pool if member.host != address), None)
        if member is None:
            return
        self._is_address_a_guess = False
        if (source := self._answer(partial(source_towards, member.host, member.port))) not in (None, address):
            text = (
                "this host advertises %s, but reaches %r from %s, and its seeds resolve only to loopback; "
                "set advertise_addr, or give the seeds as addresses"
            )
            self._log.warning(text, address, member.name, source)
