"""Requests in a simulation: the blocking API, and the faults of a process."""

import asyncio

import gossip
import pytest
from gossip import Message
from gossip.testing import Node, Simulation
from simulated import joined


class Named(gossip.Delegate):
    """Serves the node's name from its constructor."""

    def __init__(self, node: Node) -> None:
        node.sync.serve("name", lambda _: node.name.encode())


def test_blocking_requests_advance_the_simulation() -> None:
    with Simulation(1) as sim:
        a, b = joined(sim, 2)
        with b.sync.serve("divide", lambda request: b"%d" % (12 // int(request.data))) as server:
            assert a.sync.request(b.name, "divide", b"4", timeout=1) == b"3"
            with pytest.raises(gossip.RequestError, match="ZeroDivisionError"):
                a.sync.request(b.name, "divide", b"0")
        assert server.closed and server.drain(0)
        with pytest.raises(gossip.NotTakenError):
            a.sync.request(b.name, "divide", b"4")


def test_a_delegate_serves_again_after_a_restart_and_the_test_does_not() -> None:
    with Simulation(1) as sim:
        a, b = joined(sim, 2, delegate=Named)
        server = b.serve("other", lambda _: b"")
        assert sim.wait(a.request(b, "name", b"")) == b"n001"
        b.restart()
        sim.wait(b.join([a]))
        sim.run_until(sim.agreed)
        assert server.closed and sim.wait(a.request(b, "name", b"")) == b"n001"
        with pytest.raises(gossip.NotTakenError):
            sim.wait(a.request(b, "other", b""))


def test_a_pause_delays_a_request_and_a_kill_leaves_it_in_doubt() -> None:
    handled: list[bytes] = []

    async def slow(request: Message) -> bytes:
        handled.append(request.data)
        await asyncio.sleep(0.5)
        return request.data

    with Simulation(1) as sim:
        a, b = joined(sim, 2)
        b.serve("t", slow)
        b.pause()
        delayed = a.request(b, "t", b"delayed")
        sim.advance(1)
        assert not delayed.done and handled == []
        b.resume()
        assert sim.wait(delayed) == b"delayed"

        lost = a.request(b, "t", b"lost")
        sim.run_until(lambda: b"lost" in handled)
        b.kill()
        with pytest.raises(ConnectionError) as caught:
            sim.wait(lost)
        assert caught.type is ConnectionError
        with pytest.raises(gossip.NotTakenError):
            sim.wait(a.request(b, "t", b"never"))
        assert handled == [b"delayed", b"lost"]


def test_a_blocking_request_from_a_handler_is_refused_before_it_is_sent() -> None:
    handled: list[bytes] = []

    def inner(request: Message) -> bytes:
        handled.append(request.data)
        return b""

    with Simulation(1) as sim:
        a, b = joined(sim, 2)
        b.sync.serve("inner", inner)
        a.sync.serve("outer", lambda _: a.sync.request(b.name, "inner", b""))
        with pytest.raises(gossip.RequestError, match="must await"):
            b.sync.request(a.name, "outer", b"")
        a.sync.request(b.name, "inner", b"from the test")
        assert handled == [b"from the test"]


@pytest.mark.slow
def test_a_limit_on_tasks_keeps_an_overloaded_topic_busy_with_timely_replies() -> None:
    async def work(request: Message) -> bytes:
        await asyncio.sleep(0.05)
        return b""

    async def call(node: Node, server: str) -> bytes:
        return await node.request(server, "work", b"", timeout=1)

    async def flood(node: Node, server: str) -> list[object]:
        calls = []
        for _ in range(600):
            calls.append(asyncio.create_task(call(node, server)))
            await asyncio.sleep(0.01)
        return list(await asyncio.gather(*calls, return_exceptions=True))

    with Simulation(1) as sim:
        a, b = joined(sim, 2)
        b.serve("work", work, tasks=1)
        results = sim.wait(a.run(flood(a, b.name)))

    assert results.count(b"") >= 120
    assert sum(isinstance(result, TimeoutError) for result in results) <= 3
