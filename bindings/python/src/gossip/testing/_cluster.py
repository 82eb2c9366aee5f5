"""Real nodes on loopback, for tests that want sockets."""

import asyncio
from collections.abc import AsyncIterator, Callable, Iterator
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from contextlib import AsyncExitStack, ContextDecorator, ExitStack, asynccontextmanager, contextmanager
from typing import Any

from .. import aio
from .._node import Gossip
from .._pools.delegate import Delegate
from .._values.address import joined
from .._values.config import Config, PoolConfig
from ..aio._delegate import overridden as coroutines
from ..aio._thread import in_new_thread
from ._leaks import check_leaks, resources, wait_until

__all__ = ["FAST", "cluster"]

type MakeDelegate = Callable[[str], Delegate | aio.Delegate]

FAST: dict[str, Any] = {
    "probe_interval": 0.2,
    "probe_timeout": 0.1,
    "gossip_interval": 0.02,
    "suspicion_mult": 2,
    "suspicion_max_timeout_mult": 2,
    "push_pull_interval": 1.0,
}
"""Changes to `PoolConfig.local` with which a crash is detected in about two seconds."""


def cluster(
    count: int = 3,
    config: PoolConfig | None = None,
    *,
    delegate: MakeDelegate | None = None,
    timeout: float = 10.0,
    check_leaks: bool = True,
) -> Cluster:
    """Starts real nodes on loopback, named `n000` and so on, and waits up to `timeout` seconds until all have joined.

    `with` gives a list of `gossip.Gossip`, and `async with` a list of `gossip.aio.Gossip`. Each has one pool, by
    default `PoolConfig.local(1, **FAST)`. `delegate` receives a node's name and returns its delegate. In a plain `with`
    block, coroutine hooks run on an event loop in another thread.

    The end of the block shuts the nodes down. On Linux it then raises `LeakError` if sockets opened in the block are
    still open, or threads of the library are still running. `check_leaks=False` turns that off.
    """
    if isinstance(count, bool) or not isinstance(count, int):
        raise TypeError(f"count must be int, not {type(count).__name__}")
    if count < 1:
        raise ValueError(f"count is {count}, must be 1 or more")
    config = PoolConfig.local(1, **FAST) if config is None else config
    return Cluster(count, config, delegate, timeout, check_leaks)


class Cluster(ContextDecorator):
    """The result of `cluster`, for `with` or `async with`."""

    def __init__(
        self, count: int, config: PoolConfig, delegate: MakeDelegate | None, timeout: float, checks_leaks: bool
    ) -> None:
        self._configs = [Config(name=f"n{index:03}", bind_addr="127.0.0.1", bind_port=0) for index in range(count)]
        self._pool = config
        self._delegate = delegate
        self._timeout = timeout
        self._checks_leaks = checks_leaks
        self._blocks: list[Any] = []

    def __enter__(self) -> list[Gossip]:
        nodes = (block := self._run()).__enter__()
        self._blocks.append(block)
        return nodes

    def __exit__(self, *error: object) -> None:
        self._blocks.pop().__exit__(*error)

    async def __aenter__(self) -> list[aio.Gossip]:
        nodes = await (block := self._run_async()).__aenter__()
        self._blocks.append(block)
        return nodes

    async def __aexit__(self, *error: object) -> None:
        await self._blocks.pop().__aexit__(*error)

    @contextmanager
    def _run(self) -> Iterator[list[Gossip]]:
        before, delegates = resources(), self._delegates()
        with ExitStack() as stack:
            if any(delegate is not None and coroutines(delegate) is not None for delegate in delegates):
                nodes = stack.enter_context(self._nodes_on_a_thread(delegates))
            else:
                nodes = []
                for config, delegate in zip(self._configs, delegates, strict=True):
                    stack.callback((node := Gossip(config)).shutdown)
                    node.register_pool(self._pool, delegate)
                    nodes.append(node.start())
            _introduce(nodes, self._pool.id, self._timeout)
            yield nodes
        if self._checks_leaks:
            check_leaks(before)

    @asynccontextmanager
    async def _run_async(self) -> AsyncIterator[list[aio.Gossip]]:
        before = resources()
        async with self._async_nodes(self._delegates()) as nodes:
            await in_new_thread(_introduce, [node.sync for node in nodes], self._pool.id, self._timeout)
            yield nodes
        if self._checks_leaks:
            await asyncio.to_thread(check_leaks, before)

    def _delegates(self) -> list[Any]:
        return [self._delegate(config.name) if self._delegate else None for config in self._configs]

    @asynccontextmanager
    async def _async_nodes(self, delegates: list[Any]) -> AsyncIterator[list[aio.Gossip]]:
        async with AsyncExitStack() as stack:
            nodes = []
            for config, delegate in zip(self._configs, delegates, strict=True):
                stack.push_async_callback((node := aio.Gossip(config)).shutdown)
                node.register_pool(self._pool, delegate)
                nodes.append(await node.start())
            yield nodes

    @contextmanager
    def _nodes_on_a_thread(self, delegates: list[Any]) -> Iterator[list[Gossip]]:
        """Runs the nodes on an event loop in another thread, for coroutine hooks in a synchronous test."""
        started: Future[list[Gossip]] = Future()
        stop: Future[None] = Future()

        async def main() -> None:
            async with self._async_nodes(delegates) as nodes:
                started.set_result([node.sync for node in nodes])
                await asyncio.wrap_future(stop)

        with ThreadPoolExecutor(1, "gossip-cluster") as thread:
            running: Future[Any] = thread.submit(asyncio.run, main())
            try:
                wait([started, running], return_when=FIRST_COMPLETED)
                if started.done():
                    yield started.result()
            finally:
                stop.set_result(None)
                running.result()


def _introduce(nodes: list[Gossip], id: int, timeout: float) -> None:
    """Joins the nodes, and waits until each lists all others."""
    pools = [node.pool(id) for node in nodes]
    seed = f"{nodes[0].node_name}/{joined(nodes[0].address)}"
    for pool in pools[1:]:
        pool.join([seed], timeout=timeout)
    wait_until(lambda: all(len(pool) == len(nodes) for pool in pools), timeout)
    counts = [len(pool) for pool in pools]
    if set(counts) != {len(nodes)}:
        raise TimeoutError(f"timed out after {timeout} s: the {len(nodes)} nodes list {counts} members")
