"""What holds when `join` returns."""

import asyncio
import math
import threading
from collections.abc import Callable
from typing import Any

import gossip
import pytest
from conftest import MakeNode
from gossip import aio
from gossip.testing import Simulation
from loops import Main
from support import DEADLINE, config, eventually, pool_config


class Cache(gossip.Delegate):
    """Takes a moment to merge a state."""

    data = b""

    def merge_remote_state(self, state: bytes, join: bool) -> None:
        threading.Event().wait(0.02)
        self.data = state


class AsyncCache(aio.Delegate):
    """The same on an event loop."""

    data = b""

    async def merge_remote_state(self, state: bytes, join: bool) -> None:
        await asyncio.sleep(0.02)
        self.data = state


def test_the_state_of_the_seed_is_merged(make_node: MakeNode) -> None:
    a = make_node("a")
    a.register_pool(pool_config()).set_local_state(b"state")

    for name in "bcd":
        cache = Cache()
        make_node(name).register_pool(pool_config(), cache).join([a.address], timeout=DEADLINE)
        assert cache.data == b"state"


def test_the_state_of_the_seed_is_merged_on_a_loop(make_node: MakeNode, run: Callable[[Main], None]) -> None:
    a = make_node("a")
    a.register_pool(pool_config()).set_local_state(b"state")

    async def main() -> None:
        caches: tuple[AsyncCache | Cache, ...] = (AsyncCache(), AsyncCache(), Cache(), Cache())
        for name, cache in zip("bcde", caches, strict=True):
            async with aio.Gossip(config(name)) as node:
                await node.register_pool(pool_config(), cache).join([a.address], timeout=DEADLINE)
                assert cache.data == b"state"

    run(main)


def test_the_state_of_the_seed_is_merged_in_the_simulator() -> None:
    sim = Simulation(1)
    a, b = sim.spawn(2, gossip.PoolConfig.lan(1), delegate=lambda node: Cache())
    a.set_local_state(b"state")

    sim.wait(b.join([a]))

    assert b.delegate.data == b"state"


@pytest.mark.parametrize("kind", ["threads", "loop", "threads beside a loop"])
def test_a_hook_that_joins_does_not_wait_for_the_next_one(
    make_node: MakeNode, run: Callable[[Main], None], kind: str
) -> None:
    a = make_node("a")
    at_a = a.register_pool(pool_config())
    at_a.set_local_state(b"state")
    joined = threading.Event()

    class Joiner(Cache):
        pool: Any = None

        def notify_msg(self, message: gossip.Message) -> None:
            joining = self.pool.join([a.address], timeout=3600)
            if kind != "threads":
                asyncio.run_coroutine_threadsafe(joining, loops[0]).result()
            joined.set()

    class AsyncJoiner(AsyncCache):
        pool: Any = None

        async def notify_msg(self, message: gossip.Message) -> None:
            await self.pool.join([a.address], timeout=3600)
            joined.set()

    loops: list[asyncio.AbstractEventLoop] = []

    async def main() -> None:
        loops.append(asyncio.get_running_loop())
        joiner = AsyncJoiner() if kind == "loop" else Joiner()
        async with aio.Gossip(config("b")) as node:
            joiner.pool = node.register_pool(pool_config(), joiner)
            at_a.send(node.address, b"join me")
            assert await asyncio.to_thread(joined.wait, DEADLINE)

    if kind != "threads":
        return run(main)
    joiner = Joiner()
    node = make_node("b")
    joiner.pool = node.register_pool(pool_config(), joiner)
    at_a.send(node.address, b"join me")
    assert joined.wait(DEADLINE)
    return None


@pytest.mark.parametrize("timeout", [3600.0, math.inf])
def test_an_interrupt_ends_a_join_that_waits_for_a_hook(make_node: MakeNode, timeout: float) -> None:
    a = make_node("a")
    a.register_pool(pool_config()).set_local_state(b"state")
    request, ended = gossip.Interrupt(), threading.Event()

    class Hanging(gossip.Delegate):
        def merge_remote_state(self, state: bytes, join: bool) -> None:
            eventually(lambda: ended.is_set() or pool._dispatcher._watchers)  # type: ignore[union-attr]
            request.set()
            ended.wait(DEADLINE)

    pool = make_node("b").register_pool(pool_config(), Hanging())
    with request, pytest.raises(gossip.InterruptError):
        pool.join([a.address], timeout=timeout)
    ended.set()
