"""A leave waits for a handler until it returns: without a caller, and for all pools of a node."""

import asyncio
import threading
from contextlib import suppress

import gossip
import pytest
from conftest import MakeNode
from gossip import aio
from gossip.testing import Simulation
from support import DEADLINE, config, eventually

from rpc.busy_server import patient


def test_a_thread_writes_to_another_pool_after_its_caller_has_given_up(make_node: MakeNode) -> None:
    node = make_node("server")
    calls, state = (node.register_pool(gossip.PoolConfig.lan(id, map_size=1 << 20)) for id in (1, 2))
    begun = threading.Event()

    def work(request: gossip.Message) -> bytes:
        begun.set()
        eventually(lambda: not calls.servers("work"))
        state.map["order"] = calls.map["order"] = b"paid"
        return b""

    calls.serve("work", work)
    while not begun.is_set():
        with suppress(TimeoutError, gossip.NotTakenError):
            calls.call("work", b"", timeout=0.05)

    node.leave(DEADLINE)

    assert state.map["order"] == calls.map["order"] == b"paid"


def test_a_task_writes_to_another_pool_after_its_caller_has_given_up() -> None:
    async def main() -> None:
        begun = asyncio.Event()

        async def work(request: gossip.Message) -> bytes:
            begun.set()
            await asyncio.to_thread(eventually, lambda: not calls.servers("work"))
            state.map["order"] = calls.map["order"] = b"paid"
            return b""

        async with aio.Gossip(config("server")) as node:
            state, calls = (node.register_pool(gossip.PoolConfig.lan(id, map_size=1 << 20)) for id in (1, 2))
            calls.serve("work", work)
            call = asyncio.create_task(calls.call("work", b"", timeout=DEADLINE))
            await begun.wait()
            call.cancel()
            await asyncio.wait([call])

            await node.leave(DEADLINE)

            assert state.map["order"] == calls.map["order"] == b"paid"

    asyncio.run(main())


def test_a_task_that_leaves_does_not_wait_for_itself_without_a_caller() -> None:
    async def main() -> None:
        has_left = asyncio.Event()

        async def stop(request: gossip.Message) -> bytes:
            call.cancel()
            await pool.leave(timeout=None)
            has_left.set()
            return b""

        async with aio.Gossip(config("server")) as node:
            pool = node.register_pool(patient())
            pool.serve("stop", stop)
            call = asyncio.create_task(pool.call("stop", b"", timeout=DEADLINE))

            await asyncio.wait_for(has_left.wait(), DEADLINE)

    asyncio.run(main())


@pytest.mark.parametrize("tasks", [None, 1])
def test_a_simulated_handler_writes_after_its_caller_has_given_up(tasks: int | None) -> None:
    async def work(request: gossip.Message) -> bytes:
        await asyncio.sleep(2)
        server.map["order"] = b"paid"
        return b""

    with Simulation(seed=1) as sim:
        caller, server = sim.spawn(2, gossip.PoolConfig.lan(1, map_size=1 << 20, seeds=["n000"]))
        server.serve("work", work, tasks=tasks)
        sim.advance(5)
        with pytest.raises(TimeoutError):
            sim.wait(caller.call("work", b"", timeout=0.5))

        assert 1.4 < sim.run_until(server.leave(timeout=10)) < 2
        assert caller.map["order"] == b"paid"
