"""Configured seeds, and the events `Isolated` and `Healed`."""

from collections.abc import Callable
from typing import Any

import gossip
import pytest
from conftest import MakeNode
from gossip import Healed, Isolated, MemberJoined, aio
from gossip.testing import Simulation, seeds
from loops import Main, until
from support import DEADLINE, Recorder, config, eventually, pool_config, reserved_port

FORGETFUL: dict[str, Any] = {
    "probe_interval": 0.4,
    "probe_timeout": 0.2,
    "gossip_to_the_dead_time": 0.4,
    "reconnect_interval": 0.2,
    "tcp_timeout": 2.0,
}
"""Forgets the dead after a moment, and looks for those who are missing as often."""


class IsolationRecorder(Recorder):
    """Also records `notify_isolated` and `notify_healed`."""

    def notify_isolated(self) -> None:
        self._note("notify_isolated")

    def notify_healed(self, returned: int, missing: int) -> None:
        self._note("notify_healed", returned, missing)


def names(pool: gossip.Pool) -> list[str]:
    return [member.name for member in pool]


def test_a_node_enters_the_pool_of_its_seeds_by_itself(make_node: MakeNode) -> None:
    first = make_node("first")
    at_first = first.register_pool(pool_config(**FORGETFUL))
    host, port = first.address

    told = IsolationRecorder()
    second = make_node("second").register_pool(
        pool_config(**FORGETFUL, seeds=[f"{host}:{port}", f"localhost:{port}"]), told
    )

    eventually(lambda: names(at_first) == names(second) == ["first", "second"])
    assert second.config.seeds == (f"{host}:{port}", f"localhost:{port}")
    assert not [hook for hook, _ in told.calls if hook == "notify_isolated"]


def test_a_seed_that_comes_later_is_found_and_both_are_told(make_node: MakeNode) -> None:
    with reserved_port() as port:
        seed = f"127.0.0.1:{port}"
        told = IsolationRecorder()
        pool = make_node("early").register_pool(pool_config(**FORGETFUL, seeds=seed), told)
        events = pool.events()
        told.wait_for("notify_isolated")
        assert pool.stats().counters["isolated"] == 1
        late = gossip.Gossip(gossip.Config(name="late", bind_addr="127.0.0.1", bind_port=port))
    with late:
        late.register_pool(pool_config(**FORGETFUL))
        assert told.wait_for("notify_healed") == (0, 0)
        assert names(pool) == ["early", "late"]
        # The subscription hears the same, in order, without asking for it.
        kinds = [type(events.get(timeout=DEADLINE)) for _ in range(4)]
        assert kinds == [MemberJoined, Isolated, MemberJoined, Healed]


def test_seeds_are_tried_once_without_an_interval(make_node: MakeNode) -> None:
    with reserved_port() as port:
        told = IsolationRecorder()
        changes = {**FORGETFUL, "reconnect_interval": 0}
        pool = make_node("a").register_pool(pool_config(**changes, seeds=f"127.0.0.1:{port}"), told)
        told.wait_for("notify_isolated")
        assert pool.stats().counters["rejoins"] == 1


@pytest.mark.parametrize(
    ("changes", "field"),
    [
        ({"seeds": "127.0.0.1:no"}, "seeds"),
        ({"seeds": ["10.0.0.1"] * 65}, "seeds"),
        ({"reconnect_interval": 90000}, "reconnect_interval"),
        ({"reconnect_timeout": -1}, "reconnect_timeout"),
        ({"seeds": "10.0.0.1", "require_node_names": True}, "seeds"),
    ],
)
def test_seeds_and_times_that_cannot_be(changes: dict[str, Any], field: str) -> None:
    with pytest.raises(gossip.ConfigError) as error:
        gossip.PoolConfig.lan(1, **changes)
    assert error.value.field == field


def test_coroutines_are_notified_of_isolation_and_healing(run: Callable[[Main], None]) -> None:
    async def main() -> None:
        class Told(aio.Delegate):
            def __init__(self) -> None:
                self.calls: list[Any] = []

            async def notify_isolated(self) -> None:
                self.calls.append("isolated")

            async def notify_healed(self, returned: int, missing: int) -> None:
                self.calls.append((returned, missing))

        with reserved_port() as port:
            early = aio.Gossip(config("early"))
            told = Told()
            pool = early.register_pool(pool_config(**FORGETFUL, seeds=f"127.0.0.1:{port}"), told)
            news = pool.events(Isolated, Healed)
            await early.start()
            assert await news.get() == Isolated(pool_id=1)
            late = aio.Gossip(gossip.Config(name="late", bind_addr="127.0.0.1", bind_port=port))
        async with early, late:
            late.register_pool(pool_config(**FORGETFUL))
            assert await news.get() == Healed(pool_id=1, returned=0, missing=0)
            await until(lambda: len(told.calls) == 2)
            assert told.calls == ["isolated", (0, 0)]

    run(main)


@pytest.mark.parametrize("seed", seeds(3))
def test_simulated_applications_are_notified_of_isolation_and_healing(seed: int) -> None:
    with Simulation(seed) as sim:
        nodes = sim.spawn(4, gossip.PoolConfig.lan(1), delegate=lambda node: IsolationRecorder())
        sim.join_all()
        sim.run_until(sim.agreed, limit=60)
        with sim.isolate(nodes[0]):
            sim.run_until(lambda: len(nodes[0]) == 1, limit=300)
            # Longer than the dead are remembered.
            sim.advance(120)
        sim.run_until(sim.agreed, limit=300)
        sim.advance(15)

        news = [heard.event for heard in nodes[0].heard if isinstance(heard.event, Isolated | Healed)]
        assert news[0] == Isolated(pool_id=1) and isinstance(news[1], Healed)
        calls = [call for call in nodes[0].delegate.calls if call[0] in ("notify_isolated", "notify_healed")]
        assert [call[0] for call in calls][:2] == ["notify_isolated", "notify_healed"]
        assert sum(args[0] for hook, args in calls if hook == "notify_healed") == 3


@pytest.mark.parametrize("seed", seeds(3))
def test_simulated_nodes_find_their_seed_whenever_it_is_there(seed: int) -> None:
    with Simulation(seed) as sim:
        first, *_ = sim.spawn(1, gossip.PoolConfig.lan(1))
        others = sim.spawn(3, gossip.PoolConfig.lan(1, seeds="{}:{}".format(*first.address)))
        sim.run_until(sim.agreed, limit=60)
        assert all(len(node) == 4 for node in [first, *others])

        first.crash()
        sim.run_until(lambda: sim.all_see(first, None), limit=300)
        # It knows no member, and asks none.
        first.restart()
        sim.run_until(sim.agreed, limit=120)
        sim.advance(15)
        assert len(first) == 4
        healed = [heard.event for heard in others[0].heard if isinstance(heard.event, Healed)]
        assert healed == [Healed(pool_id=1, returned=1, missing=0)]
