"""The same coroutines give the same results on real and on simulated pools, except where the manual says otherwise."""

import asyncio
import inspect
from collections.abc import Callable, Coroutine, Sequence
from contextlib import AsyncExitStack, suppress
from typing import Any

import gossip
import pytest
from gossip import MemberState, aio
from gossip.testing import Simulation
from support import DEADLINE, config

Scenario = Callable[..., Coroutine[Any, Any, None]]

CONFIG = gossip.PoolConfig.lan(1, gossip_interval=0.02, push_pull_interval=0, query_timeout=DEADLINE)


class Pools:
    """Runs a scenario with a pool for each of its parameters. The nodes have the parameters' names, and haven't joined."""

    def __init__(self, is_real: bool) -> None:
        self.is_real = is_real

    def run(self, scenario: Scenario, settings: gossip.PoolConfig = CONFIG, **delegates: aio.Delegate) -> None:
        names = list(inspect.signature(scenario).parameters)
        if self.is_real:
            asyncio.run(self._run_real(scenario, names, settings, delegates))
            return
        with Simulation(1) as sim:
            make = {name: lambda node: delegates[node.name] for name in delegates}
            nodes = [sim.spawn_one(name, settings, delegate=make.get(name)) for name in names]
            sim.wait(sim.run(scenario(*nodes)), 2 * DEADLINE)

    async def _run_real(
        self, scenario: Scenario, names: list[str], settings: gossip.PoolConfig, delegates: dict[str, aio.Delegate]
    ) -> None:
        async with AsyncExitStack() as stack:
            pools = []
            for name in names:
                node = aio.Gossip(config(name))
                stack.push_async_callback(node.shutdown)
                pools.append(node.register_pool(settings, delegates.get(name)))
                await node.start()
            await asyncio.wait_for(scenario(*pools), 2 * DEADLINE)


@pytest.fixture(params=["real", "simulated"])
def pools(request: pytest.FixtureRequest) -> Pools:
    return Pools(request.param == "real")


def address(pool: aio.Pool) -> str:
    return pool.local_node.endpoint


async def connect(pool: aio.Pool, seed: aio.Pool) -> None:
    await pool.join([address(seed)], timeout=DEADLINE)
    await pool.wait_for(lambda _: seed.local_node.name in pool)
    await seed.wait_for(lambda _: pool.local_node.name in seed)


async def fill_queue(pool: aio.Pool) -> None:
    with suppress(gossip.QueueFullError):
        while True:
            await pool.broadcast(bytes(1000), timeout=0)


class Held(aio.Delegate):
    """Gives its first state only once it is released."""

    def __init__(self) -> None:
        self.asked = asyncio.Event()
        self.released = asyncio.Event()

    async def local_state(self, join: bool) -> bytes:
        if self.asked.is_set():
            return b"second"
        self.asked.set()
        await self.released.wait()
        return b"first"


# Joins and seeds


def test_a_join_reports_each_seed(pools: Pools) -> None:
    async def scenario(a: aio.Pool, b: aio.Pool, gone: aio.Pool) -> None:
        await gone.shutdown()
        result = await a.join([address(b), address(gone)], timeout=DEADLINE)
        assert result.joined == (b.local_node.address,)
        assert list(result.failed) == [address(gone)]
        assert "b" in a

    pools.run(scenario)


def test_a_join_that_has_timed_out_merges_nothing_later(pools: Pools) -> None:
    held = Held()

    async def scenario(a: aio.Pool, b: aio.Pool) -> None:
        states = a.events(gossip.RemoteState)
        while not held.asked.is_set():
            with pytest.raises(gossip.JoinError, match="no answer in time"):
                await a.join([address(b)], timeout=0.2)
        held.released.set()
        await a.join([address(b)], timeout=DEADLINE)
        assert [state.data for state in states.drain() if isinstance(state, gossip.RemoteState)] == [b"second"]

    pools.run(scenario, b=held)


def test_a_refused_join_gets_the_reason(pools: Pools) -> None:
    class Refusing(aio.Delegate):
        async def notify_merge(self, members: Sequence[gossip.Member]) -> None:
            raise gossip.Rejected("wrong tenant")

    async def scenario(a: aio.Pool, b: aio.Pool) -> None:
        with pytest.raises(gossip.JoinError, match="wrong tenant"):
            await a.join([address(b)], timeout=DEADLINE)

    pools.run(scenario, b=Refusing())


def test_a_join_with_the_wrong_label_says_what_to_check(pools: Pools) -> None:
    async def scenario(a: aio.Pool, b: aio.Pool) -> None:
        for step in (a.accept_label, a.speak_label, a.require_label):
            step("blue")
        with pytest.raises(gossip.JoinError, match="the seed's pool has another label"):
            await a.join([address(b)], timeout=DEADLINE)

    pools.run(scenario, CONFIG.replace(allow_unencrypted=True))


def test_added_seeds_are_reported_and_undo_a_leave(pools: Pools) -> None:
    async def scenario(a: aio.Pool, b: aio.Pool) -> None:
        tried = a.events(gossip.SeedsTried)
        await a.leave()
        a.add_seeds([address(b)])
        assert (await tried.get()).result.joined == (b.local_node.address,)
        assert a.local_node.state is MemberState.ALIVE
        await b.wait_for(2)

    pools.run(scenario)


# Leaves


def test_a_leave_cancels_a_join_and_added_seeds(pools: Pools) -> None:
    held = Held()

    async def scenario(a: aio.Pool, b: aio.Pool) -> None:
        tried = a.events(gossip.SeedsTried)
        join = asyncio.ensure_future(a.join([address(b)], timeout=DEADLINE))
        await held.asked.wait()
        a.add_seeds([address(b)])
        await a.leave(DEADLINE)
        with pytest.raises(gossip.ClosedError, match="cancelled"):
            await join
        assert list((await tried.get()).result.failed) == [address(b)]
        assert a.local_node.state is MemberState.LEFT
        held.released.set()

    pools.run(scenario, b=held)


def test_a_leave_is_reported_and_ends_broadcasts(pools: Pools) -> None:
    async def scenario(a: aio.Pool, b: aio.Pool) -> None:
        await connect(a, b)
        leaves = b.events(gossip.MemberLeft)
        await a.leave(DEADLINE)
        assert (await leaves.get()).member.state is MemberState.LEFT
        with pytest.raises(gossip.GossipError, match="left"):
            await a.broadcast(b"late")
        assert a.stats().broadcasts_refused == 1

    pools.run(scenario)


# Broadcasts


def test_a_refusal_is_counted_and_followed_by_room(pools: Pools) -> None:
    async def scenario(a: aio.Pool, b: aio.Pool) -> None:
        await connect(a, b)
        room = a.events(gossip.BroadcastRoom)
        await fill_queue(a)
        assert await room.get() == gossip.BroadcastRoom(pool_id=1)
        assert a.stats().broadcasts_refused == 1

    pools.run(scenario, CONFIG.replace(broadcast_queue_depth=2))


def test_broadcasts_that_wait_for_room_all_arrive_and_are_no_refusals(pools: Pools) -> None:
    async def scenario(a: aio.Pool, b: aio.Pool) -> None:
        await connect(a, b)
        room = a.events(gossip.BroadcastRoom)
        messages = b.messages()
        for number in range(200):
            await a.broadcast(b"%1000d" % number, timeout=None)
        assert sorted([int((await messages.get()).data) for _ in range(200)]) == list(range(200))
        assert a.stats().broadcasts_refused == 0
        assert room.drain() == []

    pools.run(scenario, CONFIG.replace(broadcast_queue_depth=2))


def test_a_broadcast_that_waits_for_room_can_time_out_or_be_cancelled(pools: Pools) -> None:
    async def scenario(a: aio.Pool, b: aio.Pool) -> None:
        await connect(a, b)
        await fill_queue(a)
        with pytest.raises(gossip.QueueFullError):
            await a.broadcast(bytes(1000), timeout=0.01)
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(a.broadcast(bytes(1000), timeout=None), 0.01)
        while a.stats().counters["broadcasters_waiting"]:
            await asyncio.sleep(0.01)
        assert a.stats().broadcasts_refused == 2

    # Without a round of gossip, the queue stays full.
    pools.run(scenario, CONFIG.replace(broadcast_queue_depth=1, broadcast_mode="plain", gossip_interval=3600))


# Messages


def test_a_reliable_message_with_a_timeout_of_zero_is_not_sent(pools: Pools) -> None:
    async def scenario(a: aio.Pool, b: aio.Pool) -> None:
        await connect(a, b)
        messages = b.messages()
        assert await a.send_reliable("b", b"first", timeout=DEADLINE) is gossip.Delivery.ACKNOWLEDGED
        with pytest.raises(TimeoutError):
            await a.send_reliable("b", b"never", timeout=0)
        await a.send_reliable("b", b"last", timeout=DEADLINE)
        assert [(message.data, message.sender) for message in messages.drain()] == [(b"first", "a"), (b"last", "a")]

    pools.run(scenario)


def test_errors_name_the_peer(pools: Pools) -> None:
    async def scenario(a: aio.Pool, gone: aio.Pool) -> None:
        await gone.shutdown()
        with pytest.raises(TimeoutError, match=f"no response from {address(gone)}"):
            await a.ping(address(gone), timeout=0.05)
        with pytest.raises(OSError, match=f"message to {address(gone)}"):
            await a.send_reliable(address(gone), b"hello", timeout=DEADLINE)

    pools.run(scenario)


# Calls by topic


def test_calls_by_topic_reach_the_servers(pools: Pools) -> None:
    async def scenario(a: aio.Pool, b: aio.Pool, c: aio.Pool) -> None:
        await connect(a, b)
        await connect(c, a)
        assert a.servers("name") == [] and await a.request_all("name", b"") == []
        early = asyncio.ensure_future(a.call("name", b"", timeout=DEADLINE))
        async with b.serve("name", lambda _: b"b"), c.serve("name", lambda _: b"c"):
            assert (await early).data in (b"b", b"c")
            await a.wait_for(lambda _: len(a.servers("name")) == 2)
            for key in ("", "one", "two", "three"):
                member, data = await a.call("name", b"", key=key, timeout=DEADLINE)
                assert member.name == data.decode() == gossip.owners(key, a.servers("name"))[0].name
            assert await a.request_all("name", b"", timeout=DEADLINE) == [("b", b"b", None), ("c", b"c", None)]

            results = await a.request_all("name", b"", members=[address(c), "gone", a.local_node], timeout=DEADLINE)
            assert [(name, data) for name, data, _ in results] == [("c", b"c"), ("gone", None), ("a", None)]
            reasons = [error.reason for _, _, error in results if isinstance(error, gossip.NotTakenError)]
            assert reasons == [gossip.Refusal.NO_MEMBER, gossip.Refusal.UNKNOWN_TOPIC]
        await a.wait_for(lambda _: not a.servers("name"))
        with pytest.raises(gossip.NotTakenError, match='topic "name"') as raised:
            await a.call("name", b"", timeout=0.05)
        assert raised.value.reason is gossip.Refusal.NO_SERVER
        await a.shutdown()
        assert a.servers("name") == []

    pools.run(scenario)


def test_only_programs_that_ask_are_notified_of_servers(pools: Pools) -> None:
    class Notified(aio.Delegate):
        def __init__(self) -> None:
            self.changed = asyncio.Event()

        async def notify_servers(self) -> None:
            self.changed.set()

    notified = Notified()

    async def scenario(a: aio.Pool) -> None:
        usual, changes = a.events(snapshot=False), a.events(gossip.ServersChanged)
        async with a.serve("t", lambda _: b""):
            assert await changes.get() == gossip.ServersChanged(pool_id=1)
            assert a.servers("t") == [a.local_node]
            await notified.changed.wait()
            assert a.events(gossip.ServersChanged).drain() == [gossip.ServersChanged(pool_id=1)]
        assert usual.drain() == []

    pools.run(scenario, a=notified)


# Subscriptions


def test_a_subscription_begins_with_the_members_and_the_map(pools: Pools) -> None:
    async def scenario(b: aio.Pool, a: aio.Pool) -> None:
        await connect(b, a)
        kinds = (gossip.MemberJoined, gossip.EntryChanged)
        joins = [gossip.MemberJoined(pool_id=1, member=member) for member in (a.local_node, b.local_node)]
        assert b.events(*kinds).drain() == [*joins, gossip.EntryChanged(pool_id=1)]
        assert b.events(*kinds, snapshot=False).drain() == [gossip.EntryChanged(pool_id=1)]

    pools.run(scenario, CONFIG.replace(map_size=1 << 20))


# The differences that docs/integrations/python-testing.md lists


def test_only_a_simulated_pool_acknowledges_a_message_without_a_reader(pools: Pools) -> None:
    async def scenario(a: aio.Pool, b: aio.Pool) -> None:
        try:
            await a.send_reliable(address(b), b"hello", timeout=DEADLINE)
        except gossip.NotTakenError:
            assert pools.is_real
        else:
            assert not pools.is_real

    pools.run(scenario)


def test_only_a_simulated_join_continues_after_it_was_cancelled(pools: Pools) -> None:
    held = Held()

    async def scenario(a: aio.Pool, b: aio.Pool) -> None:
        states = a.events(gossip.RemoteState)
        join = asyncio.ensure_future(a.join([address(b)], timeout=DEADLINE))
        await held.asked.wait()
        join.cancel()
        while pools.is_real and a.stats().counters["commands_open"]:
            await asyncio.sleep(0.01)
        held.released.set()
        await a.join([address(b)], timeout=DEADLINE)
        assert len(states.drain()) == (1 if pools.is_real else 2)

    pools.run(scenario, b=held)


def test_only_a_real_diagnosis_has_a_lookup(pools: Pools) -> None:
    async def scenario(a: aio.Pool, b: aio.Pool) -> None:
        diagnosis = await a.doctor(address(b), timeout=DEADLINE)
        assert any(check.kind == "lookup" for check in diagnosis.checks) == pools.is_real

    pools.run(scenario)
