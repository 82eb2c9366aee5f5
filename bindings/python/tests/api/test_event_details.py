"""Events that a program has to ask for, and members by name."""

import asyncio
from queue import Queue

import gossip
import pytest
from conftest import MakeNode
from gossip import aio
from gossip.testing import Simulation, cluster
from simulated import LOCAL, joined
from support import DEADLINE, pool_config


class Watcher(gossip.Delegate):
    def __init__(self, *_: object) -> None:
        self.seen: list[str] = []
        self.states: Queue[gossip.RemoteState] = Queue()

    def notify_restart(self, member: gossip.Member) -> None:
        self.seen.append(f"{member.name} restarted")

    def notify_suspect(self, member: gossip.Member) -> None:
        self.seen.append(f"{member.name} suspected")

    def merge_remote_state_from(self, state: gossip.RemoteState) -> None:
        self.states.put(state)


def test_a_quick_restart_and_a_suspicion_are_reported() -> None:
    with Simulation(1) as sim:
        a, b = joined(sim, 2, LOCAL, delegate=Watcher)
        asked, usual = a.events(gossip.MemberRestarted, gossip.MemberSuspected), a.events(snapshot=False)
        b.restart()
        b.join([a])
        sim.advance(5)
        b.crash()
        sim.wait(a.wait_for(lambda pool: pool.member("n001").state is gossip.MemberState.SUSPECT))

        assert a.delegate.seen == ["n001 restarted", "n001 suspected"]
        assert [type(event) for event in asked.drain()] == [gossip.MemberRestarted, gossip.MemberSuspected]
        assert usual.drain() == []


def test_wait_for_notices_a_refutation() -> None:
    with Simulation(1) as sim:
        a, b = joined(sim, 2, LOCAL)
        b.pause()
        sim.wait(a.wait_for(lambda pool: pool.member("n001").state is gossip.MemberState.SUSPECT))
        sim.call_later(0.1, b.resume)

        sim.wait(a.wait_for(lambda pool: pool.member("n001").state is gossip.MemberState.ALIVE))


def test_wait_for_checks_its_condition_once_more_at_the_timeout(node: gossip.Gossip) -> None:
    answers = iter([False, True])

    # The first check must come before the timeout, even on a busy machine.
    node.register_pool(pool_config()).wait_for(lambda pool: next(answers), timeout=3)


def test_a_state_names_its_sender(make_node: MakeNode) -> None:
    a, watcher = make_node("a"), Watcher()
    a.register_pool(pool_config()).set_local_state(b"warm")
    make_node("b").register_pool(pool_config(push_pull_interval=0), watcher).join([a.address], timeout=DEADLINE)

    state = next(state for state in iter(watcher.states.get_nowait, None) if state.join)
    assert (state.sender, state.source) == ("a", a.address)
    assert state == gossip.RemoteState(pool_id=1, data=b"warm", join=True)


def test_a_hook_with_other_parameters_is_refused(node: gossip.Gossip) -> None:
    class Wrong(gossip.Delegate):
        def notify_restart(self) -> None: ...  # type: ignore[override]

    with pytest.raises(TypeError, match="notify_restart must take"):
        node.register_pool(pool_config(), Wrong())


def test_join_and_dial_accept_the_name_of_a_member() -> None:
    async def main() -> None:
        async with (
            cluster(2, gossip.PoolConfig.lan(1), timeout=DEADLINE) as (a, b),
            b.listen(0x0101) as listener,
        ):
            assert (await a.pool(1).join(["n001"])).joined == (b.address,)
            for dial in (a.pool(1).dial, lambda *args: asyncio.to_thread(a.pool(1).sync.dial, *args)):
                with await dial("n001", 0x0101) as client, (await listener.accept())[0] as server:
                    assert server.getpeername() == client.getsockname()

    asyncio.run(asyncio.wait_for(main(), DEADLINE))


def test_a_reader_that_never_has_to_wait_lets_other_tasks_run(node: gossip.Gossip) -> None:
    pool = node.register_pool(gossip.PoolConfig.lan(1))
    messages = aio.Subscription(pool.messages())
    for _ in range(100):
        pool.send_reliable(node.address, b"x", timeout=DEADLINE)

    async def main() -> None:
        turns: list[int] = []
        asyncio.get_running_loop().call_soon(turns.append, 1)
        for _ in range(100):
            await messages.get()
        assert turns

    asyncio.run(main())
