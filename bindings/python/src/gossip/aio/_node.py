"""The node that owns the port, for coroutines."""

import asyncio
import socket
import ssl as tls
from collections.abc import Iterable, Mapping
from types import MappingProxyType, TracebackType
from typing import Self, final

from .. import _core
from .._base.wait import monotonic
from .._base.weakset import SafeWeakSet
from .._node import Gossip as SyncGossip
from .._pools.delegate import Delegate as SyncDelegate
from .._pools.dispatcher import HOOKS_END, AnyDispatcher
from .._pools.dispatcher import Dispatcher as SyncDispatcher
from .._pools.hooks import overridden as sync_overridden
from .._pools.pool import Pool as SyncPool
from .._pools.topic_handler import release_own_handler
from .._process.base_node import BaseNode
from .._process.node_logs import warn_of_failed_leave
from .._values.address import Seconds, Target, optional_seconds
from .._values.config import Config, PoolConfig
from .._values.types import Buffer
from ..errors import NotJoinedError, UnknownPoolError
from ._calls import Calls
from ._delegate import Delegate, overridden
from ._dial import open_connection
from ._dispatcher import Dispatcher
from ._pool import Pool
from ._queues import Listener, Packets
from ._shield import shielded
from ._source import EventSource
from ._thread import threaded

__all__ = ["Gossip"]


@final
class Gossip(BaseNode, EventSource):
    """A node for asyncio: up to 256 gossip pools and your own protocols, on one port.

    The constructor binds the port, and `async with` starts the node. The end of the block leaves all pools and closes
    everything, even if the block was cancelled. It raises `WritesLostError` if a pool with seeds or a `map_file` loses
    this node's shared writes, unless the block has an exception of its own.

        async with aio.Gossip(gossip.Config(name="a")) as node:
            pool = node.register_pool(gossip.PoolConfig.lan(1))
            await pool.join(["10.0.0.1"])

    A node belongs to the event loop in which it was first awaited, and raises `RuntimeError` in any other.
    """

    def __init__(self, config: Config | None = None, /, *, sockets: Iterable[socket.socket] | None = None) -> None:
        """Binds the port, or raises `OSError`.

        Alternatively takes over `sockets`: a bound TCP and UDP socket for each address.
        """
        self._sync = SyncGossip(config, sockets=sockets)
        self._config, self._core = self._sync.config, self._sync._core
        self._calls = Calls()
        self._pools: dict[int, Pool] = {}
        self._opened: SafeWeakSet[Listener | Packets] = SafeWeakSet()

    @property
    def sync(self) -> SyncGossip:
        """The same node with the synchronous API. Its blocking methods would block the event loop."""
        return self._sync

    @property
    def closed(self) -> bool:
        """Whether the node has been shut down."""
        return self._sync.closed

    @property
    def pools(self) -> Mapping[int, Pool]:
        """The registered pools by id."""
        here = self._sync.pools
        return MappingProxyType({id: pool for id, pool in sorted(self._pools.items()) if here.get(id) is pool.sync})

    async def start(self) -> Self:
        """Serves the port and starts every registered pool. A second call does nothing."""
        self._calls.bind()
        self._sync.start()
        return self

    def register_pool(self, config: PoolConfig, delegate: Delegate | SyncDelegate | None = None) -> Pool:
        """Adds a pool. If the node is running, the pool starts immediately.

        Raises `TypeError` if the delegate's hooks could never be called.

        A delegate with coroutines runs on the event loop, any other on threads of its own.
        """
        make: type[Dispatcher | SyncDispatcher] = SyncDispatcher
        if delegate is None:
            hooks = []
        elif (coroutines := overridden(delegate)) is None:
            hooks = sync_overridden(delegate)
        else:
            self._calls.bind()
            make, hooks = Dispatcher, coroutines
        made: list[Pool] = []

        def serve(sync: SyncPool, events: _core.Events | None, questions: _core.Events | None) -> AnyDispatcher:
            # Registered before the dispatcher starts, because hooks may look up their pool.
            pool = self._pools[config.id] = Pool(sync, self._calls)
            made.append(pool)
            dispatcher = make(sync._caller, events, questions)
            if isinstance(dispatcher, Dispatcher):
                pool._dispatcher = dispatcher
            return dispatcher

        self._sync._register(config, delegate, hooks, serve)
        return made[0]

    def pool(self, id: int, /) -> Pool:
        """Returns the pool with this id, or raises `UnknownPoolError`."""
        try:
            return self.pools[id]
        except KeyError:
            raise UnknownPoolError(f"no pool {id!r} is registered") from None

    def listen(self, id: int, /, *, backlog: int | None = None) -> Listener:
        """Returns a listener for connections that start with this id: 0 to 65535, except 0xFE00 to 0xFEFF.

        Up to `backlog` connections are queued (1 to 65536, by default `Config.listener_backlog`); further ones are
        closed and counted. An id that matches the start of another protocol, such as 0x4745 (`GE`), also receives that
        protocol's connections, and a warning is logged.
        """
        return self._track(Listener(self._sync.listen(id, backlog=backlog)))

    def listen_prefix(self, prefix: Buffer, /, *, backlog: int | None = None) -> Listener:
        """Returns a listener for connections that start with these 1 to 64 bytes. The bytes aren't consumed.

        For example, `b"\\x16\\x03"` is TLS and `b"SSH-"` is SSH. The longest matching prefix wins. Raises
        `RegistrationError` if the prefix is in use.
        """
        return self._track(Listener(self._sync.listen_prefix(prefix, backlog=backlog)))

    def listen_tcp(self, *, backlog: int | None = None) -> Listener:
        """Returns the native listener, which receives all connections that aren't for a pool or another listener.

        That includes connections that stay silent for `Config.sniff_timeout`.
        """
        return self._track(Listener(self._sync.listen_tcp(backlog=backlog)))

    def packets(self) -> Packets:
        """Returns a receiver for the datagrams that aren't gossip."""
        return self._track(Packets(self._sync.packets()))

    async def open_connection(
        self,
        target: Target,
        id: int | None = None,
        *,
        ssl: tls.SSLContext | None = None,
        server_hostname: str | None = None,
        limit: int = 65536,
    ) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
        """Connects to the listener `id` of a `Member` or an address, and returns asyncio streams.

        Without an id, it connects to the native listener. With `ssl`, TLS starts after the id.
        """
        return await open_connection(target, id, ssl=ssl, server_hostname=server_hostname, limit=limit)

    async def leave(self, timeout: Seconds | None = None) -> None:
        """Leaves all pools. The default timeout is `Config.leave_timeout`.

        If some pools fail to leave, the first error is raised after all have finished.
        """
        wait = optional_seconds(self.config.leave_timeout if timeout is None else timeout)
        release_own_handler()
        held = self._sync._core.hold_leaves()
        # This includes pools that were registered through `sync`.
        leaves = [self._calls.run(pool._core, _core.Operation.leave(), wait) for pool in self._sync.pools.values()]
        outcomes = asyncio.gather(*leaves, return_exceptions=True)
        # This runs after the first step of each task, which begins its leave.
        asyncio.get_running_loop().call_soon(held.release)
        for outcome in await outcomes:
            # It isn't an error if a pool has already left.
            if isinstance(outcome, BaseException) and not isinstance(outcome, NotJoinedError):
                raise outcome

    async def shutdown(self, timeout: Seconds | None = 5.0) -> None:
        """Frees the port, threads and file descriptors, and wakes all waiting calls.

        It doesn't notify the other members, so call `leave` first. After a `TimeoutError` or an interruption, call it
        again to wait for the rest. Once it has succeeded, further calls only wait briefly for running hooks.

        The shutdown continues if the call is cancelled.
        """
        await shielded(self._shutdown(timeout))

    async def close(self) -> None:
        """The same as `shutdown()`."""
        await self.shutdown()

    async def aclose(self) -> None:
        """The same as `shutdown()`."""
        await self.shutdown()

    async def _shutdown(self, timeout: Seconds | None) -> None:
        self._calls.bind()
        wait, begun = optional_seconds(timeout), monotonic()
        # In a thread, because it waits for hooks that may be waiting for the loop.
        await threaded(self._sync.shutdown, wait)
        left = HOOKS_END if wait is None else max(0.0, min(HOOKS_END, begun + wait - monotonic()))
        dispatchers = {pool._dispatcher for pool in self._pools.values() if pool._dispatcher}
        # Another pool may have taken the id of one that has been shut down.
        dispatchers.update(ending for ending in self._sync._ending if isinstance(ending, Dispatcher))
        servers = [ending for pool in self._pools.values() for ending in pool._end_servers(left)]
        await asyncio.gather(*(dispatcher.ended(left) for dispatcher in dispatchers), *servers)
        self._release()

    def _source(self) -> SyncGossip:
        return self._sync

    def _release(self) -> None:
        """Closes the file descriptors that the loop may be watching, except those that other servers watch."""
        for opened in self._opened:
            if not getattr(opened.sync, "_is_served", False):
                opened.close()
        self._calls.close()

    async def __aenter__(self) -> Self:
        try:
            return await self.start()
        except BaseException:
            self._abandon()
            raise

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None, /
    ) -> None:
        losses: list[str | None] = []
        try:
            await shielded(self._end(losses))
        except asyncio.CancelledError as cancellation:
            error = cancellation
            raise
        finally:
            for loss in losses:
                self._sync._report(loss, error)

    async def _end(self, losses: list[str | None]) -> None:
        """Leaves all pools and closes everything, if that is still necessary. Notes which writes may be lost."""
        try:
            if not self.closed:
                try:
                    self._sync._release_inherited_sockets()
                    await self.leave()
                # A failed leave must not hide the block's own exception.
                except Exception as failure:
                    warn_of_failed_leave(self.node_name, failure)
                losses.append(self._sync._lost_writes())
        finally:
            if self.state == "forked":
                self._release()
            else:
                await self._shutdown(5.0)

    def _abandon(self) -> None:
        """Closes without awaiting."""
        self._sync.close()
        self._release()

    def _track[S: (Listener, Packets)](self, opened: S) -> S:
        self._opened.add(opened)
        return opened

    def __repr__(self) -> str:
        return f"<gossip.aio.Gossip of {self._sync!r}>"
