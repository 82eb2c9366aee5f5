"""Applications that are written for real pools run in the simulator unchanged."""

import asyncio
import gc
import inspect
import math
import socket
from collections.abc import Callable
from contextlib import suppress

import gossip
import pytest
from gossip import aio
from gossip.testing import Node, Quality, Simulation, UnreachedError, cluster
from simulated import LOCAL, joined
from support import DEADLINE

SEEDED = LOCAL.replace(seeds=["n000"])


async def greet(pool: aio.Pool) -> set[str]:
    """Greets two other members, and returns the names of those that greeted back."""
    greeted: set[str] = set()
    async with pool.messages() as messages, pool.events(gossip.MemberJoined) as joins, asyncio.TaskGroup() as group:
        await asyncio.sleep(0)
        await pool.wait_for(3, timeout=DEADLINE)
        for _ in range(3):
            if (member := (await joins.get()).member).name != pool.local_node.name:
                group.create_task(pool.send_reliable(member.name, pool.local_node.name.encode()))
        async for message in messages:
            greeted.add(message.data.decode())
            if len(greeted) == 2:
                break
    return greeted


def test_one_coroutine_runs_on_real_and_simulated_pools() -> None:
    async def real() -> list[set[str]]:
        async with cluster(3, gossip.PoolConfig.lan(1), timeout=DEADLINE) as nodes, asyncio.timeout(DEADLINE):
            return await asyncio.gather(*(greet(node.pool(1)) for node in nodes))

    def simulated() -> tuple[list[set[str]], int]:
        with Simulation(1) as sim:
            sim.set_quality(Quality.wan())
            tasks = [sim.run(greet(node)) for node in sim.spawn(3, SEEDED)]
            return [sim.wait(task) for task in tasks], sim.report().fingerprint

    assert simulated() == simulated()
    assert simulated()[0] == asyncio.run(real()) == [{"n001", "n002"}, {"n000", "n002"}, {"n000", "n001"}]


@pytest.mark.slow
def test_blocking_code_advances_the_simulation() -> None:
    def first_failure(pool: gossip.Pool) -> str:
        pool.join(["n001"], timeout=10)
        pool.wait_for(lambda pool: "n001" in pool, timeout=10)
        pool.broadcast(b"hello")
        return next(event.member.name for event in pool.events(gossip.MemberLeft) if event.failed)

    with Simulation(2) as sim:
        a, b = sim.spawn(2, LOCAL)
        sim.call_later(30, b.crash)
        assert first_failure(a.sync) == "n001" and sim.now > 30
        assert [message.data for message in b.messages] == [b"hello"]
        before = sim.now
        with pytest.raises(TimeoutError):
            a.sync.messages().get(timeout=100)
        with pytest.raises(TimeoutError, match="1 of 2 members"):
            a.sync.wait_for(2, timeout=100)
        assert sim.now - before == pytest.approx(200, abs=0.1)
        with pytest.raises(UnreachedError, match="no event for 600 s"):
            a.sync.messages().get()


def test_main_pauses_crashes_and_restarts_with_its_node() -> None:
    log: list[str] = []

    async def main(pool: aio.Pool) -> None:
        log.append("start")
        try:
            async with asyncio.TaskGroup() as group:
                group.create_task(asyncio.sleep(math.inf))
                async for message in pool.messages():
                    log.append(message.data.decode())
        finally:
            log.append("end")
            await pool.leave()

    with Simulation(3) as sim:
        a, b = sim.spawn_one("", SEEDED), sim.spawn_one("", SEEDED, main=main)
        sim.run_until(sim.agreed)
        b.pause()
        a.send(b, b"late")
        sim.advance(0.1)
        assert log == ["start"]
        b.resume()
        sim.advance(0.1)
        b.restart()
        gc.collect()
        sim.advance(5)
        assert log == ["start", "late", "end", "start"] and b in a
    assert log[-1] == "end"


def test_a_crash_ends_subscriptions_and_tasks() -> None:
    async def names(pool: aio.Pool) -> list[str]:
        return [event.member.name async for event in pool.events(gossip.MemberJoined)]

    with Simulation(4) as sim:
        a, _ = joined(sim, 2, LOCAL)
        outside, inside = sim.run(names(a)), a.run(names(a))
        sim.call_later(1, a.crash)
        assert sim.wait(outside) == ["n000", "n001"] and a.events().ended
        with pytest.raises(gossip.ClosedError, match="crashed"):
            sim.wait(inside)
        with pytest.raises(gossip.ClosedError, match="is down"):
            a.run(names(a))


def test_the_exception_of_a_coroutine_stops_the_test() -> None:
    async def main(pool: aio.Pool) -> None:
        await pool.wait_for(2, timeout=3)

    sim = Simulation(5)
    sim.spawn(1, main=main)
    with pytest.raises(TimeoutError, match="(?s)1 of 2 members.*of n000; seed 5, at 3.0"):
        sim.advance(10)


def test_timers_and_new_delegates_have_a_running_loop() -> None:
    times: list[float] = []

    async def note() -> None:
        await asyncio.sleep(0.5)
        times.append(asyncio.get_running_loop().time())

    class Service(aio.Delegate):
        def __init__(self, node: Node) -> None:
            self.task, self.events = asyncio.create_task(note()), node.events()
            node.call_later(1, lambda: asyncio.create_task(note()))

    with Simulation(6) as sim:
        node = sim.spawn_one(delegate=Service)
        sim.call_later(2, note)
        sim.advance(5)
        assert times == [0.5, 1.5, 2.5]
        assert [event.member.name for event in node.delegate.events.drain()] == ["n000"]


def test_a_full_subscription_reports_what_it_dropped() -> None:
    with Simulation(7) as sim:
        a, b = joined(sim, 2, LOCAL)
        events = b.events(gossip.Message, maxsize=2)
        for _ in range(5):
            a.send(b, b"x")
        sim.advance(1)
        assert events.dropped == 3 and gossip.Overflow(dropped=3) in events.drain()


@pytest.mark.parametrize("seed", ["ada", "ada:7946", "ada/ada:7946"])
def test_seeds_by_name_follow_the_node(seed: str) -> None:
    with Simulation(8) as sim:
        bob = sim.spawn_one("bob", LOCAL.replace(seeds=[seed]))
        ada = sim.spawn_one("ada", LOCAL)
        sim.run_until(sim.converged)
        ada.restart(elsewhere=True)
        sim.run_until(lambda: bob in ada, 600)
        assert sim.wait(sim.spawn_one("eve", LOCAL).join([seed])).joined == (ada.address,)


def test_seeds_that_do_not_resolve_are_reported(caplog: pytest.LogCaptureFixture) -> None:
    sim = Simulation(9)
    a, _ = sim.spawn(2, LOCAL.replace(seeds=["n00"]))
    with pytest.raises(UnreachedError, match="seeds are not nodes of the simulation: n00;"):
        sim.run_until(sim.converged, 5)
    assert "n001: the seed 'n00' is neither" in caplog.text
    with pytest.raises(gossip.JoinError, match="n00"):
        a.join(["n00"])
    tried = a.sync.events(gossip.SeedsTried)
    a.add_seeds(["n001", "typo"])
    assert list(tried.get().result.failed) == ["typo"] and len(a) == 2


@pytest.mark.parametrize("seeds", [["late"], []])
def test_added_seeds_undo_a_leave_even_if_none_resolves(seeds: list[str]) -> None:
    with Simulation(9) as sim:
        a = sim.spawn_one("a", LOCAL.replace(reconnect_interval=1))
        a.sync.leave()
        tried = a.sync.events(gossip.SeedsTried)
        a.add_seeds(seeds)
        assert list(tried.get().result.failed) == seeds and (a in a) == bool(seeds)
        late = sim.spawn_one("late", LOCAL)
        sim.advance(10)
        assert (a in late) == bool(seeds)


@pytest.mark.parametrize(("seed", "delay"), [("n001", None), ("n001", 0.1), ("typo", None)])
def test_a_leave_cancels_the_attempt_to_join_added_seeds(seed: str, delay: float | None) -> None:
    with Simulation(9) as sim:
        a, b = sim.spawn(2, LOCAL.replace(reconnect_interval=1))
        tried = a.sync.events(gossip.SeedsTried)
        with sim.isolate(b):
            a.add_seeds([seed])
            if delay:
                sim.advance(delay)
            a.sync.leave()
            assert list(tried.get(10).result.failed) == [seed]
        sim.advance(10)
        assert a not in a and a not in b


def test_seeds_cannot_be_added_after_a_shutdown() -> None:
    with Simulation(9) as sim:
        a, b = sim.spawn(2, LOCAL)
        a.shutdown()
        with pytest.raises(gossip.ClosedError):
            a.add_seeds([b])


def test_a_join_waits_for_a_slow_merge() -> None:
    merged: list[bytes] = []

    class Slow(aio.Delegate):
        async def merge_remote_state(self, state: bytes, join: bool) -> None:
            await asyncio.sleep(2)
            merged.append(state)

    with Simulation(10) as sim:
        a, b = sim.spawn(2, delegate=lambda node: Slow())
        a.set_local_state(b"warm")
        sim.wait(b.join([a]))
        assert merged == [b"warm"]


def test_a_coroutine_waits_for_room_for_its_broadcasts() -> None:
    async def flood(pool: aio.Pool) -> None:
        for number in range(200):
            await pool.broadcast(b"%1000d" % number, timeout=None)

    with Simulation(11) as sim:
        a, b = joined(sim, 2, LOCAL.replace(broadcast_queue_depth=2))
        sim.wait(flood(a))
        sim.run_until(lambda: len(b.messages) == 200)


@pytest.mark.parametrize("stop", [Node.crash, Node.restart, Node.shutdown])
def test_a_broadcast_that_waits_for_room_fails_when_its_node_stops(stop: Callable[[Node], object]) -> None:
    async def flood(pool: aio.Pool) -> None:
        while True:
            await pool.broadcast(bytes(1000), timeout=None)

    with Simulation(11) as sim:
        a, _ = joined(sim, 2, LOCAL.replace(broadcast_queue_depth=2))
        task = sim.run(asyncio.wait_for(flood(a), 60))
        sim.run_until(lambda: a.stats().counters["broadcasters_waiting"] == 1)
        stop(a)
        with pytest.raises(gossip.ClosedError, match="before the task was done"):
            sim.wait(task)


def test_a_node_has_the_whole_api_of_a_pool() -> None:
    assert not [name for name in dir(aio.Pool) if name[0] != "_" and inspect.iscoroutinefunction(getattr(Node, name))]
    old, new = b"o" * 16, b"n" * 16
    with Simulation(12) as sim:
        a, b = nodes = joined(sim, 2, LOCAL.replace(keys=[old]))
        progress: list[gossip.MigrationProgress] = []
        assert a.sync.migrate(key=new, progress=progress.append).is_complete and b.keyring.keys() == [new]
        assert (progress[-1].step, progress[-1].done) == (gossip.Step.REQUIRE, 2)
        for step in (Node.accept_label, Node.speak_label, Node.require_label):
            for node in nodes:
                step(node, "blue")
                assert a.sync.ping("n001") > 0
        assert a.stats().members_alive == 2 and "memberlist" in a.metrics()
        events = a.sync.events(snapshot=False)
        a.sync.shutdown()
        assert list(events) == [gossip.PoolEnded(pool_id=1)] and not a.is_up


def test_a_join_by_name_finds_a_node_that_has_moved() -> None:
    with Simulation(9) as sim:
        a, b = joined(sim, 2, LOCAL)
        b.restart(elsewhere=True)
        assert a.sync.join([b.name]).joined == (b.address,)


def test_a_join_with_a_timeout_of_zero_does_nothing() -> None:
    with Simulation(9) as sim:
        a, b = sim.spawn(2, LOCAL)
        a.sync.leave()
        with pytest.raises(TimeoutError):
            a.sync.join([b.name], timeout=0)
        assert a not in a


def test_an_infinite_timeout_is_like_none() -> None:
    with Simulation(9) as sim:
        a, b = sim.spawn(2, LOCAL)
        events = a.sync.events(gossip.MemberJoined, snapshot=False)
        b.sync.join([a.name], timeout=math.inf)
        assert events.get(math.inf).member.name == b.name


@pytest.mark.parametrize("stop", [Node.crash, Node.restart, Node.shutdown])
def test_a_task_that_is_done_keeps_its_result_when_the_node_stops(stop: Callable[[Node], object]) -> None:
    with Simulation(9) as sim:
        a, b = sim.spawn(2, LOCAL)
        join, ping = a.join([b]), a.ping(f"other/{b.local_node.endpoint}")
        sim.run_until(lambda: join.done and ping.done)
        late = a.ping(b)
        stop(a)
        assert join.result().joined == (b.address,)
        with pytest.raises(TimeoutError):
            ping.result()
        with pytest.raises(gossip.ClosedError):
            late.result()


def test_a_pool_can_be_read_after_its_shutdown() -> None:
    def read(pool: gossip.BasePool) -> tuple[object, ...]:
        return len(pool), pool.members(), pool.local_node, pool.health_score, pool.max_broadcast_size, pool.map.copy()

    with Simulation(9) as sim:
        a, _ = joined(sim, 2, LOCAL.replace(map_size=1 << 20))
        a.map.put("key", b"value", ttl=100)
        before, entry = read(a), a.map.entry("key")
        a.shutdown()
        assert read(a) == read(a.sync) == before and a.map.entry("key") == entry and "memberlist" in a.metrics()
        a.restart()
        assert len(a) == len(a.members()) == 1 and not a.map


def test_a_shutdown_waits_a_second_for_the_hooks() -> None:
    log: list[str] = []

    class Slow(aio.Delegate):
        async def notify_shutdown(self) -> None:
            for step in ("begun", "saved"):
                log.append(step)
                await asyncio.sleep(0.6)
            log.append("late")

    async def stop(pool: aio.Pool) -> list[str]:
        await pool.shutdown()
        return list(log)

    with Simulation(9) as sim:
        a = sim.spawn_one(delegate=lambda node: Slow())
        assert sim.wait(a.run(stop(a))) == ["begun", "saved"]
        sim.advance(5)
        assert log == ["begun", "saved"]


class Saver(aio.Delegate):
    """Shuts down the node that a message names, and needs some time at its own end."""

    def __init__(self, node: Node) -> None:
        self.node = node
        self.has_saved = False

    async def notify_msg(self, message: gossip.Message) -> None:
        await asyncio.sleep(0.1)
        await self.node.sim.nodes[message.data.decode()].shutdown()

    async def notify_shutdown(self) -> None:
        await asyncio.sleep(0.3)
        self.has_saved = True


def test_hooks_that_shut_each_other_down_do_not_wait_for_each_other() -> None:
    with Simulation(9) as sim:
        a, b = joined(sim, 2, LOCAL, delegate=Saver)
        a.send(b, a.name.encode())
        b.send(a, b.name.encode())
        sim.run_until(lambda: a.delegate.has_saved and b.delegate.has_saved, 1)


def test_a_second_shutdown_also_waits_for_the_hooks() -> None:
    with Simulation(9) as sim:
        a, b = joined(sim, 2, LOCAL, delegate=Saver)
        a.send(b, b.name.encode())
        sim.run_until(lambda: not b.is_up)
        b.sync.shutdown()
        assert b.delegate.has_saved and b.shutdown().done
        a.shutdown()
        a.sync.shutdown()
        assert a.delegate.has_saved


def test_a_shutdown_waits_for_the_hooks_only_until_its_timeout() -> None:
    with Simulation(9) as sim:
        node = sim.spawn_one(delegate=Saver)
        assert sim.run_until(node.shutdown(0.1)) < 0.2
        sim.advance(1)
        assert not node.delegate.has_saved


def test_a_blocking_shutdown_calls_the_last_hook_and_works_in_a_timer() -> None:
    class Last(gossip.Delegate):
        has_ended = False

        def notify_shutdown(self) -> None:
            self.has_ended = True

    with Simulation(9) as sim:
        a, b = sim.spawn(2, delegate=lambda node: Last())
        a.sync.shutdown()
        assert a.delegate.has_ended
        b.call_later(1, b.sync.shutdown)
        sim.run_until(lambda: b.delegate.has_ended)


def test_seeds_are_trimmed_and_joined_once() -> None:
    with Simulation(9) as sim:
        a, b = sim.spawn(2, LOCAL)
        result = a.sync.join([b.address, f" {b.local_node.endpoint}\n", " n001"])
        assert (result.joined, result.failed) == ((b.address,), {})


def test_a_target_that_does_not_resolve_raises_the_error_of_a_real_pool() -> None:
    with Simulation(9) as sim, pytest.raises(socket.gaierror, match="typo"):
        sim.spawn_one().sync.send("typo", b"")


def test_a_timeout_of_zero_prevents_a_diagnosis() -> None:
    with Simulation(9) as sim:
        a, b = sim.spawn(2, LOCAL)
        with pytest.raises(TimeoutError):
            a.sync.doctor(b.name, timeout=0)


def test_added_seeds_are_reported_within_three_tcp_timeouts() -> None:
    with Simulation(9) as sim:
        a = sim.spawn_one("a", LOCAL.replace(tcp_timeout=1))
        tried = a.sync.events(gossip.SeedsTried)
        a.add_seeds([f"127.0.0.{host}" for host in range(2, 66)])
        assert len(tried.get(3.1).result.failed) == 64


def test_broadcasts_that_wait_for_room_keep_their_order() -> None:
    async def update(pool: aio.Pool) -> None:
        with suppress(gossip.QueueFullError):
            while True:
                await pool.broadcast(bytes(1000))
        async with asyncio.TaskGroup() as group:
            for version in range(8):
                group.create_task(pool.broadcast(b"%1000d" % version, name="version", timeout=None))
                await asyncio.sleep(0.007)

    with Simulation(11) as sim:
        a, b = joined(sim, 2, LOCAL.replace(broadcast_queue_depth=8))
        sim.wait(update(a))
        sim.advance(10)
        versions = [int(message.data) for message in b.messages if message.data[0]]
        assert versions == sorted(versions) and versions[-1] == 7


def test_a_broadcast_that_times_out_or_is_cancelled_is_not_sent() -> None:
    async def give_up(pool: aio.Pool) -> None:
        with suppress(gossip.QueueFullError):
            while True:
                await pool.broadcast(bytes(1000))
        late, cancelled = (asyncio.create_task(pool.broadcast(b"no", timeout=wait)) for wait in (0.001, None))
        with pytest.raises(gossip.QueueFullError):
            await pool.broadcast(b"no", timeout=None)
        cancelled.cancel()
        with pytest.raises(gossip.QueueFullError):
            await late

    with Simulation(11) as sim:
        a, b = joined(sim, 2, LOCAL.replace(broadcast_queue_depth=2))
        sim.wait(give_up(a))
        sim.advance(10)
        assert {message.data for message in b.messages} == {bytes(1000)}


def test_closing_the_blocking_form_of_a_subscription_wakes_its_coroutines() -> None:
    with Simulation(9) as sim:
        messages = sim.spawn_one().messages()
        sim.call_later(1, messages.sync.close)
        with pytest.raises(gossip.ClosedError):
            sim.wait(messages.get())


def test_a_blocking_shutdown_works_in_the_clean_up_of_a_coroutine() -> None:
    ended: list[float] = []

    class Last(gossip.Delegate):
        def notify_shutdown(self) -> None:
            pass

    async def main(node: Node) -> None:
        try:
            await asyncio.sleep(math.inf)
        finally:
            await asyncio.to_thread(node.sync.shutdown)
            ended.append(node.sim.now)

    with Simulation(9) as sim:
        sim.spawn(2, delegate=lambda node: Last(), main=main)
        sim.advance(1)
    assert ended == [1, 1]


@pytest.mark.parametrize("stop", [Node.crash, lambda node: node.sync.shutdown()])
def test_a_join_does_not_wait_for_hooks_that_were_cancelled(stop: Callable[[Node], object]) -> None:
    class Slow(aio.Delegate):
        async def notify_join(self, member: gossip.Member) -> None:
            await asyncio.sleep(100)

        async def merge_remote_state(self, state: bytes, join: bool) -> None:
            pass

    with Simulation(9) as sim:
        a, b = sim.spawn(2, delegate=lambda node: Slow())
        b.set_local_state(b"state")
        join = a.join([b])
        sim.advance(1)
        assert not join.done
        stop(a)
        assert join.done


def test_time_passes_in_the_shortest_wait() -> None:
    """Otherwise a loop that waits for a deadline never ends, because of a rounding error."""

    async def wait() -> None:
        loop = asyncio.get_running_loop()
        for delay in (0.1 + 0.2 - 0.3, 1e-30):
            before = loop.time()
            await asyncio.sleep(delay)
            assert loop.time() > before

    with Simulation(9) as sim:
        sim.advance(0.3)
        sim.advance(0.1 + 0.2 - sim.now)
        assert sim.now >= 0.1 + 0.2
        sim.wait(wait())
