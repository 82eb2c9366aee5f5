"""The node that owns the port."""

import threading
import warnings
from collections.abc import Callable, Iterable, Mapping
from contextlib import suppress
from types import MappingProxyType, TracebackType
from typing import Any, Self, final
from weakref import WeakMethod
lazy import socket

from . import _core
from ._base.greenlets import refuse_green_threads
from ._base.lazy import finish_imports
from ._base.wait import monotonic
from ._base.weakset import SafeWeakSet
from ._pools.delegate import Delegate
from ._pools.dispatcher import HOOKS_END, AnyDispatcher, Dispatcher, current_hook_runner
from ._pools.event_source import EventSource
from ._pools.hook_caller import HookCaller
from ._pools.pool import Pool
from ._pools.subscription import Subscription
from ._process import lifecycle
from ._process.base_node import BaseNode
from ._process.signal_mask import with_signals_blocked
from ._values.address import Seconds, check_id, optional_seconds
from ._values.config import Config, PoolConfig
from ._values.events import Event, event
from ._values.types import Buffer
from .errors import GossipError, UnknownPoolError, WritesLostError
lazy from ._pools.hooks import overridden
lazy from ._port.inherit import adopt
lazy from ._port.listener import Listener
lazy from ._port.packets import Packets
lazy from ._process import node_logs

__all__ = ["Gossip"]


@final
class Gossip(BaseNode, EventSource):
    """A node: up to 256 gossip pools and your own protocols, on one port.

    The constructor binds the port, and `start` or a `with` block starts the node. The end of the block leaves all pools
    and closes everything. It raises `WritesLostError` if a pool with seeds or a `map_file` loses this node's shared
    writes, unless the block has an exception of its own. You can call every method from any thread, hook or signal
    handler.

        >>> import gossip
        >>> with gossip.Gossip(gossip.Config(name="a", bind_addr="127.0.0.1", bind_port=0)) as node:
        ...     pool = node.register_pool(gossip.PoolConfig.local(1))
        ...     pool.wait_for(1, timeout=10)
        ...     [member.name for member in pool]
        ['a']
    """

    _closed = True
    # Whether the shutdown has finished. After a timeout, a node is closed but hasn't ended.
    _ended = True
    # The time until which a finished shutdown waits for hooks.
    _hooks_end = 0.0

    def __init__(self, config: Config | None = None, /, *, sockets: Iterable[socket.socket] | None = None) -> None:
        """Binds the port, or raises `OSError`.

        `sockets` replace `bind_addr` and `bind_port`. Pass a bound TCP and UDP socket for each address, all with the
        same port, for example from `sockets_from_systemd`. Pending connections are kept. The node takes the sockets
        over and closes your objects; if the constructor fails, they are unchanged.
        """
        if config is not None and not isinstance(config, Config):
            raise TypeError(f"config must be a Config, such as Config(name='ada'), not {_described(config)}")
        refuse_green_threads()
        # Imported first, so that `atexit` closes the nodes before it shuts down `logging`.
        follow = node_logs.follow
        finish_imports()
        self._config = Config() if config is None else config
        self._is_inherited = sockets is not None
        if sockets is None:
            self._core = _core.Gossip(self._config._values(), None)
        else:
            self._core = adopt(self._config, list(sockets))
        self._pools: dict[int, Pool] = {}
        # Held to add or forget a pool. Reentrant, because a signal handler may do that too.
        self._pools_lock = threading.RLock()
        self._sockets: SafeWeakSet[Listener | Packets] = SafeWeakSet()
        # The dispatchers of pools that have been shut down, whose hooks may still be running.
        self._ending: SafeWeakSet[AnyDispatcher] = SafeWeakSet()
        self._closed = False
        self._ended = False
        lifecycle.opened(self)
        try:
            if not self._config.log_level.strip():
                follow(self)
        except RuntimeError:
            # There is no thread for the log. A second attempt needs the port.
            self.shutdown()
            raise

    @property
    def closed(self) -> bool:
        """Whether the node has been shut down."""
        return self._closed

    @property
    def pools(self) -> Mapping[int, Pool]:
        """The registered pools by id."""
        return MappingProxyType(dict(sorted(self._pools.copy().items())))

    def start(self) -> Self:
        """Serves the port and starts every registered pool. A second call does nothing."""
        with_signals_blocked(self._core.start)
        return self

    def register_pool(self, config: PoolConfig, delegate: Delegate | None = None) -> Pool:
        """Adds a pool. If the node is running, the pool starts immediately.

        Raises `TypeError` if the delegate's hooks could never be called.
        """
        hooks: list[str] = []
        if delegate is not None:
            hooks = overridden(delegate)
        return self._register(
            config, delegate, hooks, lambda pool, events, questions: Dispatcher(pool._caller, events, questions)
        )

    def _register(
        self,
        config: PoolConfig,
        delegate: object,
        hooks: list[str],
        serve: Callable[[Pool, _core.Events | None, _core.Events | None], AnyDispatcher],
    ) -> Pool:
        """Adds a pool, and passes the queues of its events and questions to `serve`."""
        if not isinstance(config, PoolConfig):
            raise TypeError(f"config must be a PoolConfig, such as PoolConfig.lan(1), not {_described(config)}")
        made: list[_core.Pool] = []
        try:
            events, questions = with_signals_blocked(self._core.register_pool, config._spec(), hooks, made)
            pool = Pool(self, config, made[0], HookCaller(config.id, delegate, hooks, self.node_name), self._forget)
            # Registered before the dispatcher starts, because hooks may look up their pool.
            with self._pools_lock:
                self._pools[config.id] = pool
            pool._dispatcher = serve(pool, events, questions)
        except BaseException:
            # Ctrl-C may come at any point, and there may be no thread for the hooks.
            for core in made:
                self._pools.pop(config.id, None)
                with suppress(Exception):
                    core.discard()
            raise
        return pool

    def pool(self, id: int, /) -> Pool:
        """Returns the pool with this id, or raises `UnknownPoolError`."""
        try:
            return self._pools[id]
        except KeyError:
            raise UnknownPoolError(f"no pool {id!r} is registered") from None

    def listen(self, id: int, /, *, backlog: int | None = None) -> Listener:
        """Returns a listener for connections that start with this id: 0 to 65535, except 0xFE00 to 0xFEFF.

        Up to `backlog` connections are queued (1 to 65536, by default `Config.listener_backlog`); further ones are
        closed and counted. An id that matches the start of another protocol, such as 0x4745 (`GE`), also receives that
        protocol's connections, and a warning is logged.
        """
        return self._listener(self._core.listen(check_id(id), backlog), id=id)

    def listen_prefix(self, prefix: Buffer, /, *, backlog: int | None = None) -> Listener:
        """Returns a listener for connections that start with these 1 to 64 bytes. The bytes aren't consumed.

        For example, `b"\\x16\\x03"` is TLS and `b"SSH-"` is SSH. The longest matching prefix wins. Raises
        `RegistrationError` if the prefix is in use.
        """
        return self._listener(self._core.listen_prefix(prefix, backlog), prefix=bytes(prefix))

    def listen_tcp(self, *, backlog: int | None = None) -> Listener:
        """Returns the native listener, which receives all connections that aren't for a pool or another listener.

        That includes connections that stay silent for `Config.sniff_timeout`.
        """
        return self._listener(self._core.listen_tcp(backlog))

    def packets(self) -> Packets:
        """Returns a socket for the datagrams that aren't gossip."""
        return self._track(Packets(self._core.packets(), self.addresses))

    def _events(self, hooks: list[str], maxsize: int, snapshot: bool) -> Subscription[Event]:
        return Subscription(self._core.events(maxsize, hooks, snapshot), event)

    def leave(self, timeout: Seconds | None = None) -> None:
        """Leaves all pools. The default timeout is `Config.leave_timeout`."""
        self._core.leave(optional_seconds(self._config.leave_timeout if timeout is None else timeout))

    def shutdown(self, timeout: Seconds | None = 5.0) -> None:
        """Frees the port, threads and file descriptors, and wakes all waiting calls.

        It doesn't notify the other members, so call `leave` first. After a `TimeoutError` or an interruption, call it
        again to wait for the rest. Once it has succeeded, further calls only wait briefly for running hooks.
        """
        # Hooks must not wait for each other.
        if self._ended and (monotonic() >= self._hooks_end or current_hook_runner.get() is not None):
            return
        wait = optional_seconds(timeout)
        latest = float("inf") if wait is None else monotonic() + wait
        if self._ended:
            # A hook or another thread has shut the node down, and the program may end after this call.
            return self._end_hooks(min(self._hooks_end, latest))
        self._closed = True
        try:
            # Before the listeners are closed, so that their queued connections go to the next node on the same sockets.
            self._core.shutdown(wait)
            self._hooks_end = min(monotonic() + HOOKS_END, latest)
            self._ended = True
        finally:
            for waiting in self._sockets:
                waiting._end()
            self._end_hooks(min(monotonic() + HOOKS_END, latest))

    def close(self) -> None:
        """The same as `shutdown()`."""
        self.shutdown()

    def __enter__(self) -> Self:
        try:
            return self.start()
        except BaseException:
            self.close()
            raise

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None, /
    ) -> None:
        self._report(self._end(), error)

    def _end(self) -> str | None:
        """Leaves all pools and closes everything, if that is still necessary. Returns which writes may be lost."""
        if self._closed:
            # Finishes a shutdown that was interrupted.
            self.close()
            return None
        try:
            try:
                self._leave_gracefully()
            # A failed leave must not hide the block's own exception. Ctrl-C isn't caught, and cuts the leave short.
            except Exception as failure:
                node_logs.warn_of_failed_leave(self.node_name, failure)
            return self._lost_writes()
        finally:
            self.close()

    def _lost_writes(self) -> str | None:
        """Call it between the leave and the shutdown."""
        return None if self.state == "forked" else self._core.lost_writes()

    def _report(self, loss: str | None, error: BaseException | None) -> None:
        """Raises the result of `_end` at the end of a block, or logs it if the block has its own `error`."""
        if loss is None:
            return
        if lifecycle.has_succeeded(error):
            raise WritesLostError(loss)
        node_logs.warn_of_lost_writes(self.node_name, loss)

    def __del__(self) -> None:
        if not self._closed:
            warnings.warn(f"unclosed {self!r}", ResourceWarning, source=self, stacklevel=2)
            self._core.mark_abandoned()
            self.close()

    def __repr__(self) -> str:
        state = "closed" if self._closed else "{}:{}".format(*self.address)
        return f"<gossip.Gossip {self._config.name!r} {state}>"

    def __reduce__(self) -> Any:
        raise TypeError("a Gossip node owns a port and cannot be pickled; create one in each process")

    def _listener(self, source: _core.Listener, **named: Any) -> Listener:
        listener = self._track(Listener(source, self.address, **named))
        listener._stop_accepting = WeakMethod(self.stop_accepting)
        listener._is_inherited = self._is_inherited
        return listener

    def _track[S: (Listener, Packets)](self, opened: S) -> S:
        # Programs that haven't asked for IPv6 expect addresses with two values.
        opened._gives_pairs = self._config._has_default_bind_addr() and not self._is_inherited
        self._sockets.add(opened)
        return opened

    def _leave_gracefully(self, timeout: Seconds | None = None) -> None:
        self._release_inherited_sockets()
        self.leave(timeout)

    def _release_inherited_sockets(self) -> None:
        """On inherited sockets, lets new connections wait for the next process. Other ports stay open for members."""
        if self._is_inherited:
            with suppress(GossipError):
                self.stop_accepting()

    def _end_hooks(self, deadline: float) -> None:
        """Lets the hooks handle the remaining events, and waits for them and for running handlers."""
        pools = self._pools.copy().values()
        servers = [server for pool in pools for server in pool._abort_servers()]
        dispatchers = [pool._dispatcher for pool in pools if pool._dispatcher]
        dispatchers += self._ending
        for dispatcher in dispatchers:
            dispatcher.close()
        for dispatcher in dispatchers:
            dispatcher.wait(deadline)
        for server in servers:
            server._join(deadline)

    def _forget(self, pool: Pool) -> None:
        """Removes a pool that has been shut down on its own."""
        if pool._dispatcher:
            self._ending.add(pool._dispatcher)
        id = pool.id
        with self._pools_lock:
            if self._pools.get(id) is pool:
                self._pools.pop(id, None)

    def _close_in_child(self) -> None:
        """Marks the parent's node as closed in a forked child."""
        self._closed = self._ended = True
        self._hooks_end = 0.0


def _described(value: object) -> str:
    return f"the class {value.__name__}" if isinstance(value, type) else type(value).__name__
