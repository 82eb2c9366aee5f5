"""`connect`, and the pool that it returns."""

from collections.abc import Callable, Iterator
from contextlib import ExitStack, contextmanager
from functools import wraps
from types import TracebackType
from typing import TYPE_CHECKING, Any, Self, Unpack, cast

from .. import _core
from .._base.wait import deadline_of, seconds_until
from .._node import Gossip
from .._pools.base_pool import BasePool
from .._pools.operations import BEFORE_READINESS
from .._pools.pool import Pool
from .._pools.shared_map import SharedMap
from .._process import sigterm_handler
from .._values.address import Seconds, optional_seconds
from .._values.config import Config, PoolConfig
from .._values.config_keywords import ConnectSettings
from .._values.types import Readiness
from .app_settings import as_given_now, resolve
from .lazy_worker import LazyWorker, lazy_worker_of, open_workers
from .worker import Worker

__all__ = ["ConnectedPool", "connect", "connect_config"]

BLOCK_TIMEOUT = 30.0
"""Seconds that `with` waits for readiness."""

_READ_BY_METHODS = ("dns_config_path", "protocol_version", "tcp_timeout")
"""The settings that inherited methods read before the node is open. No variable sets them."""


def connect(app: str, /, **settings: Unpack[ConnectSettings]) -> ConnectedPool:
    """Returns the pool that all processes of the application `app` share. Call it at module level.

    It opens nothing. Each process opens its own node when it first uses the pool, and finds the others on its host.
    Set `map_file` to keep the map while no process runs. For several hosts, also set `seeds` and `key_file`.

    The settings are the fields of `Config` and `PoolConfig`, and `preset`, which is `lan`, `wan` or `local`. They override
    variables such as `GOSSIP_SEEDS`, `GOSSIP_KEY_FILE` and `GOSSIP_MAP_FILE`, which are read when the node opens.
    `keys` is a list of raw keys, or text as in `GOSSIP_KEY`: keys in base64, separated by commas.

        >>> import gossip
        >>> pool = gossip.connect("shop", map_file="shop.map")
        >>> with gossip.testing.isolated(), pool:
        ...     pool.map["tea"] = b"4.50"
        ...     pool.map.get("tea")
        b'4.50'
    """
    return ConnectedPool(lazy_worker_of(app, settings))


def connect_config(app: str, /, **settings: Unpack[ConnectSettings]) -> tuple[Config, PoolConfig]:
    """Returns the configurations that `connect` would use now, with its variables, checks and warnings.

    For listeners and further pools, `ConnectedPool.node` is enough. Build a node from these configurations if the first
    pool needs a delegate. That node is a worker of `app`, and an ordinary `Gossip`, so configure its logging yourself.

        >>> import gossip
        >>> with gossip.testing.isolated():
        ...     config, shop = gossip.connect_config("shop")
        ...     with gossip.Gossip(config) as node:
        ...         [node.register_pool(pool).id for pool in (shop, shop.further_pool(2))]
        [1, 2]
    """
    return resolve(app, as_given_now(settings))


def _direct(
    method: Callable[..., Any], worker_of: Callable[[LazyWorker], Worker] = LazyWorker.worker
) -> Callable[..., Any]:
    """Calls the method of the node's ordinary pool, which doesn't wait for readiness."""

    @wraps(method)
    def call(self: ConnectedPool, /, *args: Any, **named: Any) -> Any:
        worker = worker_of(self._lazy)
        with worker.explaining_closure():
            result = getattr(worker.pool, method.__name__)(*args, **named)
        # A wait for readiness ends like this if the node closes before the wait has learnt why.
        if result is Readiness.INCOMPLETE:
            worker.raise_failure()
        return result

    return call


class ConnectedPool(Pool):
    """A `Pool` whose node opens at the first use in each process, created by `connect`.

    Until the node has joined and loaded the map, calls wait within their timeout, or for 10 s. The map and the member
    list wait until 3 s after the opening. Then they raise `NotReadyError`. `map.watch` keeps waiting, and
    `subscribe` works at once.

    Use `with pool:` in a script. It waits 30 s for readiness, and makes SIGTERM leave first unless you handle that signal.
    The end of the last block leaves, and raises `WritesLostError` if shared writes may be lost. Without a block, or if
    another thread has opened the node outside a block, it leaves when the process exits.
    """

    # Type checkers see the inherited signatures, which are the same.
    if not TYPE_CHECKING:
        serve = _direct(Pool.serve, LazyWorker.held)
        stats = _direct(Pool.stats)

    def __init__(self, lazy: LazyWorker) -> None:
        known = {name: value for name, value in lazy.settings.items() if name in _READ_BY_METHODS}
        BasePool.__init__(self, PoolConfig.lan(1, **known), cast(_core.Pool, lazy.core), lazy.caller)
        self._lazy = lazy
        self._map = SharedMap(self._core, lambda _: lazy.worker().follow_map())
        self._held: list[Worker] = []

    def __reduce__(self) -> tuple[object, ...]:
        return ConnectedPool, (self._lazy,)

    @property
    def config(self) -> PoolConfig:
        """The pool's settings, with the defaults and the environment variables."""
        worker = self._lazy.current()
        return worker.pool.config if worker else resolve(self._lazy.app, self._lazy.settings)[1]

    @property
    def node(self) -> Gossip:
        """The running node, for listeners and further pools. It opens the node if necessary, and doesn't wait.

        The pool owns it, so don't close it. When the pool's node ends, so does everything that you have registered. After a
        fork or a leave, this is a new node, on which you must register it again.

            >>> import gossip
            >>> with gossip.testing.isolated(), gossip.connect("shop") as shop:
            ...     shop.node.register_pool(shop.config.further_pool(2)).id
            2
        """
        worker = self._worker()
        worker.raise_failure()
        return worker.node

    def start(self) -> None:
        """Opens the node without waiting, and keeps it until the process ends. Then you can call `serve`.

        Call it in `wsgi.py`, or in the hook that starts a worker, so that an idle server is a member too. uWSGI needs
        `lazy-apps`. With gunicorn's `--preload`, `wsgi.py` runs in the master, so call `serve` in `post_worker_init`.
        """
        self._lazy.hold()
        sigterm_handler.begin_block(open_workers)

    def shutdown(self, timeout: Seconds | None = 5.0) -> None:
        """Closes the node, even within a block. Call `leave` first. The next use opens a new node."""
        wait = optional_seconds(timeout)
        if worker := self._lazy.current():
            worker.warn(worker.close(lambda: worker.node.shutdown(wait)))

    def wait_for(self, condition: int | Callable[[Pool], object], *, timeout: Seconds | None = None) -> None:
        """Like `Pool.wait_for`, but first waits for readiness within the same timeout."""
        if self._lazy.ready is None:
            deadline = deadline_of(optional_seconds(timeout))
            self._worker().ready_core(deadline)
            timeout = seconds_until(deadline)
        super().wait_for(condition, timeout=timeout)

    def __enter__(self) -> Self:
        self._enter()
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None, /
    ) -> None:
        worker = self._held.pop()
        try:
            loss = worker.release()
        finally:
            sigterm_handler.end_block()
        worker.report(loss, error)

    def __repr__(self) -> str:
        return f"<gossip.ConnectedPool {self._lazy.app!r}>"

    def _enter(self) -> None:
        self._held.append(worker := self._lazy.hold(is_script=True))
        with ExitStack() as stack:
            stack.push(self)
            sigterm_handler.begin_block(open_workers)
            worker.ready_core(deadline_of(BLOCK_TIMEOUT))
            stack.pop_all()

    @contextmanager
    def _subscribing(self, subject: str, prefix: bool) -> Iterator[Any]:
        with super()._subscribing(subject, prefix) as parts:
            worker = self._worker()
            worker.raise_failure()
            worker.may_be_alone = True
            yield parts

    def _begin_subscription(self, operation: _core.Operation) -> None:
        """Doesn't wait for readiness, so that a subscription survives an outage at the start."""
        self._worker().pool._begin_subscription(operation)

    def _worker(self) -> Worker:
        return self._lazy.worker()


for name in BEFORE_READINESS:
    setattr(ConnectedPool, name, _direct(getattr(Pool, name)))
