"""Applications with coroutines in simulated clusters: they wait in virtual time."""

import asyncio
import gc
import math
from collections.abc import AsyncIterator, Callable
from contextlib import suppress
from typing import Any

import gossip
import pytest
from gossip import aio
from gossip.testing import Node, Simulation, ViolationError
from simulated import LOCAL, joined


class Echo(aio.Delegate):
    """Answers each message after a second, and remembers when it was called."""

    def __init__(self, node: Node) -> None:
        self.pool = node
        self.calls: list[tuple[float, bytes]] = []

    async def notify_msg(self, message: gossip.Message) -> None:
        now = asyncio.get_running_loop().time()
        self.calls.append((round(now, 1), message.data))
        await asyncio.sleep(1)
        if message.data.startswith(b"ask"):
            await self.pool.send("n000", b"echo " + message.data)


def test_hooks_wait_in_virtual_time_one_after_the_other() -> None:
    def run() -> tuple[list[Any], int]:
        sim = Simulation(1)
        a, b = joined(sim, 2, LOCAL, delegate=Echo)
        start = sim.now
        for number in range(3):
            a.send(b, b"ask %d" % number)
            sim.advance(0.01)
        sim.advance(10)
        assert [data for _, data in a.delegate.calls] == [b"echo ask 0", b"echo ask 1", b"echo ask 2"]
        return [(round(at - start, 1), data) for at, data in b.delegate.calls], sim.report().fingerprint

    calls, fingerprint = run()

    assert calls == [(0.0, b"ask 0"), (1.0, b"ask 1"), (2.0, b"ask 2")]
    assert run() == (calls, fingerprint)


def test_an_application_awaits_what_a_pool_of_aio_has() -> None:
    done: dict[str, Any] = {}

    class Service(aio.Delegate):
        def __init__(self, node: Node) -> None:
            self.pool = node

        async def notify_join(self, member: gossip.Member) -> None:
            if self.pool.name != "n000" or member.name != "n001":
                return
            async with asyncio.timeout(30):
                done["rtt"] = await self.pool.ping("n001")
                done["sent"] = await self.pool.send_reliable("n001", b"hello")
                done["plain"] = await self.pool.send("n001", b"hello")
                await self.pool.broadcast(b"hello")
                await self.pool.update_node(b"role=web")
                done["missing"] = await asyncio.gather(self.pool.join(["127.0.0.9:9"]), return_exceptions=True)
            done["thread"] = await asyncio.to_thread(lambda: "at once")

    sim = Simulation(2)
    a, b = joined(sim, 2, LOCAL, delegate=Service)
    sim.run_until(lambda: "thread" in done, 60)

    assert done["rtt"] > 0 and done["sent"] is gossip.Delivery.ACKNOWLEDGED and done["plain"] is None
    assert isinstance(done["missing"][0], gossip.JoinError)
    assert b.member("n000").meta == b"role=web"


def test_who_is_asked_may_take_a_while() -> None:
    class Slow(aio.Delegate):
        def __init__(self, node: Node) -> None:
            self.node = node

        async def notify_alive(self, member: gossip.Member) -> None:
            await asyncio.sleep(0.1)
            if member.name == "n002":
                raise gossip.Rejected("not of this team")

        async def local_state(self, join: bool) -> bytes:
            # Too long: the default is taken.
            await asyncio.sleep(3600)
            return b"late"

    sim = Simulation(3)
    nodes = sim.spawn(3, LOCAL, delegate=Slow)
    nodes[0].set_local_state(b"in time")
    sim.join_all()
    sim.advance(20)

    assert [member.name for member in nodes[0]] == ["n000", "n001"]
    states = [heard.event.data for heard in nodes[1].heard if isinstance(heard.event, gossip.RemoteState)]
    assert b"in time" in states and b"late" not in states


@pytest.mark.parametrize("kind", [ValueError, pytest.fail.Exception])
def test_what_a_coroutine_raises_comes_out_and_the_rest_goes_on(kind: type[BaseException]) -> None:
    class Picky(aio.Delegate):
        def __init__(self, node: Node) -> None:
            self.got: list[bytes] = []

        async def notify_msg(self, message: gossip.Message) -> None:
            await asyncio.sleep(0.5)
            if message.data == b"bad":
                raise kind("no such thing")
            self.got.append(message.data)

    sim = Simulation(4)
    a, b = joined(sim, 2, LOCAL, delegate=Picky)
    for data in (b"one", b"bad", b"two"):
        a.send(b, data)
        sim.advance(0.01)

    with pytest.raises(kind, match="no such thing") as raised:
        sim.advance(10)

    assert "n001" in str(raised.value.__notes__)
    sim.advance(10)
    assert b.delegate.got == [b"one", b"two"]


def test_coroutines_end_with_their_process_and_stand_still_with_it() -> None:
    beats: list[tuple[str, float]] = []

    class Heart(gossip.Delegate):
        def __init__(self, node: Node) -> None:
            self.node = node

        async def notify_join(self, member: gossip.Member) -> None:  # type: ignore[override]
            while member.name == self.node.name:
                beats.append((self.node.name, self.node.sim.now))
                await asyncio.sleep(1)

    sim = Simulation(5)
    a, b = sim.spawn(2, LOCAL, delegate=Heart)
    sim.advance(5)
    a.crash()
    b.pause()
    paused = sim.now
    sim.advance(5)
    b.resume()
    sim.advance(5)

    assert sum(name == a.name for name, _ in beats) == 6
    assert not [at for name, at in beats if name == b.name and paused < at < paused + 5]
    assert [at for name, at in beats if name == b.name and at >= paused + 5]


def test_tasks_are_awaited_in_the_simulation_alone() -> None:
    sim = Simulation(6)
    a, b = joined(sim, 2, LOCAL, delegate=Echo)

    async def outside() -> None:
        # A test may itself be a coroutine; hooks run while time passes.
        a.send(b, b"ask")
        sim.advance(3)
        task = asyncio.current_task()
        assert task is not None and b.delegate.calls
        await a.ping(b)

    with pytest.raises(RuntimeError, match="use Simulation.wait"):
        asyncio.run(outside())


@pytest.mark.parametrize("kept", [False, True])
def test_the_exception_of_a_task_that_is_never_awaited_comes_out(kept: bool) -> None:
    tasks: list[asyncio.Task[None]] = []

    async def fail() -> None:
        await asyncio.sleep(1)
        raise ZeroDivisionError

    async def main(node: Node) -> None:
        tasks.append(asyncio.create_task(fail()))
        node.call_later(2 if kept else 0, tasks.clear)

    with Simulation(4) as sim:
        sim.spawn(1, LOCAL, main=main)
        with pytest.raises(ZeroDivisionError):
            sim.advance(10)
        assert sim.now == (2 if kept else 1)


def test_the_exception_of_a_task_that_main_returns_comes_out() -> None:
    with Simulation(4) as sim:
        sim.spawn_one(main=lambda node: node.join(["127.0.0.9"]))
        with pytest.raises(gossip.JoinError):
            sim.advance(60)


async def leave_at_the_end(node: Node, ended: list[str]) -> None:
    try:
        await asyncio.sleep(math.inf)
    finally:
        try:
            await node.leave()
        finally:
            ended.append(node.name)


def test_the_end_of_the_block_ends_all_coroutines_even_if_a_clean_up_fails() -> None:
    ended: list[str] = []
    with Simulation(4) as sim:
        nodes = joined(sim, 3, LOCAL)
        for node in nodes:
            sim.run(leave_at_the_end(node, ended))
        sim.advance(1)
        nodes[0].crash()
    assert ended == ["n000", "n001", "n002"]


def test_the_end_of_the_block_ends_the_coroutines_after_a_violation() -> None:
    ended: list[str] = []
    with pytest.raises(ViolationError), Simulation(4) as sim:
        sim.spawn(2, main=lambda node: leave_at_the_end(node, ended))
        sim.advance(1)
        sim._core.fail("made up")
    assert ended == ["n000", "n001"]


def test_a_hook_that_restarts_its_node_ends_the_old_process_first() -> None:
    ended: list[str] = []

    class Fragile(aio.Delegate):
        def __init__(self, node: Node) -> None:
            self.node = node

        async def notify_msg(self, message: gossip.Message) -> None:
            self.node.restart()

    with Simulation(4) as sim:
        a, b = joined(sim, 2, LOCAL, delegate=Fragile, main=lambda node: leave_at_the_end(node, ended))
        a.send(b, b"")
        sim.advance(1)
        assert ended == ["n001"] and b.local_node.state is gossip.MemberState.ALIVE


def test_a_coroutine_that_crashes_its_node_ends_even_if_its_clean_up_waits() -> None:
    async def crash(node: Node) -> None:
        try:
            node.crash()
            await asyncio.sleep(1)
        finally:
            await asyncio.sleep(1)

    async def watch(node: Node) -> None:
        await node.run(crash(node))

    with Simulation(4) as sim, pytest.raises(gossip.ClosedError, match="crashed"):
        sim.wait(watch(sim.spawn_one()))


def test_the_clean_up_of_an_abandoned_generator_can_wait() -> None:
    ended: list[float] = []

    async def numbers() -> AsyncIterator[int]:
        try:
            yield 1
        finally:
            await asyncio.sleep(1)
            ended.append(asyncio.get_running_loop().time())

    async def first() -> int:
        return await anext(numbers())

    with Simulation(4) as sim:
        assert sim.wait(first()) == 1
        sim.advance(2)
        assert ended == [1]


@pytest.mark.parametrize("stop", [Node.crash, Node.restart, Node.pause])
def test_no_hook_follows_one_that_stops_its_node(stop: Callable[[Node], None]) -> None:
    got: list[bytes] = []

    class Fragile(aio.Delegate):
        def __init__(self, node: Node) -> None:
            self.node = node

        async def notify_msg(self, message: gossip.Message) -> None:
            got.append(message.data)
            if message.data == b"stop":
                await asyncio.sleep(0.1)
                stop(self.node)

    with Simulation(4) as sim:
        a, b = joined(sim, 2, LOCAL, delegate=Fragile)
        for data in (b"stop", b"next"):
            a.send(b, data)
            sim.advance(0.01)
        sim.advance(1)
        assert got == [b"stop"]
        if b.is_paused:
            b.resume()
            sim.advance(0)
            assert got == [b"stop", b"next"]


def test_a_coroutine_that_pauses_its_node_stops_the_other_tasks() -> None:
    async def pause(node: Node) -> None:
        node.pause()

    async def speak(node: Node) -> None:
        await node.broadcast(b"awake")

    with Simulation(4) as sim:
        node = sim.spawn_one()
        node.run(pause(node))
        task = node.run(speak(node))
        sim.advance(1)
        assert not task.done
        node.resume()
        sim.wait(task)


def test_a_coroutine_that_pauses_its_node_can_return_or_fail() -> None:
    async def pause(node: Node, divisor: int) -> float:
        node.pause()
        return 1 / divisor

    async def wait(node: Node) -> float:
        return await node.run(pause(node, 1))

    with Simulation(4) as sim:
        a, b, c = sim.spawn(3)
        assert sim.wait(a.run(pause(a, 1))) == sim.wait(wait(b)) == 1
        c.run(pause(c, 0))
        with pytest.raises(ZeroDivisionError):
            sim.advance(1)


@pytest.mark.parametrize("stop", [Node.crash, Node.restart, Node.pause])
def test_a_coroutine_that_ends_just_before_its_node_stops_keeps_its_outcome(stop: Callable[[Node], None]) -> None:
    async def divide(divisor: int) -> float:
        return 1 / divisor

    async def halt(node: Node) -> None:
        stop(node)

    with Simulation(4) as sim:
        a, b = sim.spawn(2)
        task = a.run(divide(1))
        a.run(halt(a))
        assert sim.wait(task) == 1
        b.run(divide(0))
        b.run(halt(b))
        with pytest.raises(ZeroDivisionError):
            sim.advance(1)


@pytest.mark.parametrize("stop", [Node.crash, Node.restart, Node.pause])
def test_a_failure_just_before_a_node_stops_does_not_hide_other_outcomes(stop: Callable[[Node], None]) -> None:
    with Simulation(4) as sim:
        node = sim.spawn_one()
        tasks = [node.run(asyncio.to_thread(int, text)) for text in ("first", "second", "7")]
        node.run(asyncio.to_thread(stop, node))
        for text in ("first", "second"):
            with pytest.raises(ValueError, match=text):
                sim.advance(1)
        assert sim.wait(tasks[2]) == 7


@pytest.mark.parametrize("stop", [Node.crash, Node.restart, Node.pause])
def test_stopping_a_node_after_a_failure_does_not_hide_other_outcomes(stop: Callable[[Node], None]) -> None:
    with Simulation(4) as sim:
        node = sim.spawn_one()
        tasks = [node.run(asyncio.to_thread(int, text)) for text in ("first", "second", "7")]
        with pytest.raises(ValueError, match="first"):
            sim.advance(1)
        stop(node)
        with pytest.raises(ValueError, match="second"):
            sim.advance(1)
        assert sim.wait(tasks[2]) == 7


def test_a_coroutine_that_pauses_its_node_can_await_one_that_has_just_ended() -> None:
    async def main(node: Node) -> int:
        other = node.run(asyncio.to_thread(int, "7"))
        await asyncio.sleep(0)
        node.pause()
        return await other

    with Simulation(4) as sim:
        node = sim.spawn_one()
        task = node.run(main(node))
        sim.advance(1)
        node.resume()
        assert sim.wait(task) == 7


def test_the_end_of_the_block_ends_the_tasks_that_main_has_started() -> None:
    ended: list[str] = []
    tasks: list[asyncio.Task[None]] = []

    async def main(node: Node) -> None:
        tasks.append(asyncio.create_task(leave_at_the_end(node, ended)))

    with Simulation(4) as sim:
        sim.spawn(2, main=main)
        sim.advance(1)
    assert ended == ["n000", "n001"]


@pytest.mark.parametrize("crashes", [False, True])
def test_a_pending_failure_does_not_keep_coroutines_from_ending(crashes: bool) -> None:
    ended: list[str] = []
    futures: list[asyncio.Future[float]] = []

    async def main(node: Node) -> None:
        futures.append(asyncio.get_running_loop().run_in_executor(None, lambda: 1 / 0))
        await leave_at_the_end(node, ended)

    with Simulation(4) as sim:
        node = sim.spawn_one(main=main)
        sim.advance(1)
        futures.clear()
        gc.collect()
        if crashes:
            with pytest.raises(ZeroDivisionError):
                node.crash()
    assert ended == ["n000"]


def test_an_unfinished_generator_ends_with_its_process() -> None:
    ended: list[str] = []

    async def numbers(node: Node) -> AsyncIterator[int]:
        try:
            yield 1
        finally:
            ended.append(node.name)
            with suppress(gossip.ClosedError):
                await node.leave()

    async def main(node: Node) -> None:
        kept = numbers(node)
        async for _ in kept:
            await asyncio.sleep(math.inf)

    with Simulation(4) as sim:
        node = sim.spawn_one(main=main)
        sim.advance(1)
        node.restart()
        gc.collect()
        sim.advance(1)
        assert ended == ["n000"] and node.local_node.state is gossip.MemberState.ALIVE
    assert ended == ["n000", "n000"]


def test_the_time_at_which_a_generator_is_freed_does_not_change_the_run() -> None:
    def run(is_freed: bool) -> object:
        kept: list[AsyncIterator[object]] = []

        async def main(node: Node) -> None:
            kept.append(aiter(node.events()))
            await anext(kept[0])

        with Simulation(4) as sim:
            sim.spawn_one(main=main).call_later(1, kept.clear if is_freed else list)
            sim.advance(2)
            return sim.report()

    assert run(True) == run(False)
