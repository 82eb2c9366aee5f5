"""`subscribe` works in `async with`, and is still a coroutine."""

import asyncio
import inspect
from collections.abc import Callable
from unittest import mock

import gossip
from gossip import aio
from gossip.testing import Simulation
from loops import Main
from support import config, pool_config


async def use_a_block(pool: aio.Pool) -> None:
    async with pool.subscribe("news") as news:
        await pool.publish("news", b"hello")
        assert isinstance(event := await news.get(), gossip.Publication) and event.data == b"hello"
    assert news.ended


def test_a_real_pool(run: Callable[[Main], None]) -> None:
    async def main() -> None:
        async with aio.Gossip(config("a")) as node:
            await use_a_block(pool := node.register_pool(pool_config()))
            task = asyncio.create_task(coroutine := pool.subscribe("news"))
            assert inspect.iscoroutine(coroutine) and "pending" in repr(task)
            assert not (await task).ended
        await mock.create_autospec(aio.Pool, instance=True).subscribe("news")

    run(main)


def test_a_simulated_pool() -> None:
    with Simulation(1) as sim:
        (node,) = sim.spawn(1)
        sim.wait(node.run(use_a_block(node)))
