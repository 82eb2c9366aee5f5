"""Requests to a list of members, and handlers that look at their time and decline."""

import asyncio
import pickle
from contextlib import suppress

import gossip
import pytest
from gossip import Message, Pool, Refusal, aio
from gossip.testing import Simulation
from support import DEADLINE, config, eventually

from rpc.test_threads import QUIET, echo, pair

__all__ = ["pair"]


def decline(request: Message) -> bytes:
    assert 0 < request.time_left <= DEADLINE + 1 and pickle.loads(pickle.dumps(request)) == request
    raise gossip.Declined


def test_a_request_goes_to_the_first_member_that_takes_it(pair: tuple[Pool, Pool]) -> None:
    a, b = pair
    with a.serve("t", decline), b.serve("t", echo):
        member, data = a.request_first(["gone", a.local_node, "b"], "t", b"hi", timeout=DEADLINE)
        with pytest.raises(gossip.NotTakenError) as raised:
            b.request_first(["a"], "t", b"", timeout=DEADLINE)

    assert (member.name, data) == ("b", b"hi")
    assert raised.value.reason is Refusal.DECLINED and vars(raised.value)["member"].name == "a"
    with pytest.raises(TypeError, match="must be a list"):
        a.request_first("b", "t", b"")


def test_a_loop_begins_no_request_that_was_cancelled_while_it_was_blocked() -> None:
    async def main() -> None:
        async with aio.Gossip(config("a")) as node:
            pool, seen = node.register_pool(QUIET), []

            def queued() -> int | None:
                return server._source.pending() if server._source else None

            def block(request: Message) -> bytes:
                seen.append(request.data)
                # This is what cancelling the second call does, once the loop runs again.
                pool._calls.core.forget(second)
                eventually(lambda: queued() == 0)
                return b""

            async with pool.serve("t", block) as server:
                first = asyncio.create_task(pool.request_first(["a"], "t", b"1", timeout=DEADLINE))
                await asyncio.sleep(0)
                operation = gossip._core.Operation.request(pool._callee("a"), "t", b"2")
                second = pool._calls.core.start(pool._core, operation, 10 * DEADLINE, False)
                eventually(lambda: queued() == 2)
                assert (await first).member.name == "a"
            assert seen == [b"1"]

    asyncio.run(main())


def test_a_host_without_power_is_silent_until_its_restart() -> None:
    with Simulation(seed=1) as sim:
        client, first, second = sim.spawn(3, gossip.PoolConfig.lan(1, seeds=["n000"]))
        sim.run_until(sim.converged, limit=30)
        first.serve("t", echo)
        second.serve("t", lambda request: b"%.1f" % request.time_left)
        assert client.sync.request_first([first.name, second.name], "t", b"").member.name == first.name

        first.power_off()

        with pytest.raises(TimeoutError):
            client.sync.request(first.name, "t", b"", timeout=1)
        member, time_left = sim.wait(client.request_first([first, second], "t", b"", timeout=10))
        assert member.name == second.name and 9.4 <= float(time_left) <= 10
        first.restart()
        sim.run_until(sim.converged, limit=30)


def test_a_simulated_node_can_be_killed_after_it_has_cancelled_a_request() -> None:
    with Simulation(seed=1) as sim:
        (node,) = sim.spawn(1, gossip.PoolConfig.lan(1))
        node.serve("t", lambda request: asyncio.sleep(1, b""))
        request = node.request(node, "t", b"")

        async def give_up() -> None:
            with suppress(TimeoutError):
                await asyncio.wait_for(request, 0.1)

        sim.wait(node.run(give_up()))
        node.kill()

        with pytest.raises(asyncio.CancelledError):
            request.result()
