"""Calls by topic, and requests to all servers."""

import asyncio
import threading
from collections.abc import Callable
from typing import Any

import gossip
import pytest
from conftest import MakeNode
from gossip import Pool, Refusal
from gossip.testing import Node, Simulation
from support import DEADLINE

from rpc.test_threads import QUIET, Gate, echo, pair

__all__ = ["pair"]


def reject(request: gossip.Message) -> bytes:
    raise gossip.Rejected("sold out")


def wait_for_servers(pool: Pool, topic: str, count: int) -> None:
    pool.wait_for(lambda _: len(pool.servers(topic)) == count, timeout=DEADLINE)


def servers_in(sim: Simulation, count: int) -> list[Node]:
    """Nodes that all serve the topic `t`. The first one knows that."""
    nodes = sim.spawn(count, gossip.PoolConfig.lan(1, seeds=["n000"]))
    for node in nodes:
        node.serve("t", echo)
    sim.run_until(lambda: len(nodes[0].servers("t")) == count, limit=60)
    return nodes


def test_a_key_has_one_owner_and_calls_without_a_key_are_spread(pair: tuple[Pool, Pool]) -> None:
    a, b = pair
    with a.serve("t", echo), b.serve("t", echo):
        wait_for_servers(a, "t", 2)
        keys: list[str | gossip.Buffer] = ["", "käse", "käse".encode(), bytearray(b"\xff"), "\udcff", memoryview(b"k")]
        for key in keys:
            member, data = a.call("t", b"hi", key=key, timeout=DEADLINE)
            assert (member.name, data) == (gossip.owners(key, a.servers("t"))[0].name, b"hi")
        assert {a.call("t", b"", timeout=DEADLINE).member.name for _ in range(64)} == {"a", "b"}


def test_the_error_of_a_call_names_the_topic_and_the_member(pair: tuple[Pool, Pool]) -> None:
    a, b = pair
    with pytest.raises(gossip.NotTakenError, match='topic "orders"') as unserved:
        a.call("orders", b"", timeout=0.01)
    with b.serve("orders", reject), pytest.raises(gossip.RequestError, match='"orders" at b') as failed:
        a.call("orders", b"", timeout=DEADLINE)

    assert unserved.value.reason is Refusal.NO_SERVER and vars(unserved.value)["member"] is None
    assert vars(failed.value)["member"].name == "b"


def test_a_member_that_hangs_costs_only_its_own_result(pair: tuple[Pool, Pool]) -> None:
    a, b = pair
    gate = Gate()
    with a.serve("t", gate), b.serve("t", echo):
        wait_for_servers(b, "t", 2)
        try:
            hung, replied = b.request_all("t", b"hi", timeout=0.5)
        finally:
            gate.opened.set()

    assert replied == ("b", b"hi", None)
    assert (hung.name, hung.data) == ("a", None) and isinstance(hung.error, TimeoutError | gossip.NotTakenError)


def test_many_requests_need_no_threads(pair: tuple[Pool, Pool]) -> None:
    a, b = pair
    with b.serve("t", lambda _: b"%d" % threading.active_count()):
        before = threading.active_count()
        results = a.request_all("t", b"", members=["b"] * 300, timeout=DEADLINE)

    assert len(results) == 300 and all(int(data or b"") <= before for _, data, _ in results)


def test_each_result_has_a_name_even_if_nothing_was_sent(pair: tuple[Pool, Pool]) -> None:
    a, b = pair
    with b.serve("t", echo):
        wait_for_servers(a, "t", 1)
        assert [result.name for result in a.request_all("t", b"", timeout=0)] == ["b"]
        assert [result.name for result in a.request_all("t", b"", members=["127.0.0.1:1"])] == ["127.0.0.1:1"]
        assert a.request_all("t", b"", members=[]) == []


@pytest.mark.parametrize(
    ("error", "text", "use"),
    [
        (ValueError, "topic has 0 bytes", lambda pool: pool.servers("")),
        (TypeError, "topic must be str", lambda pool: pool.call(b"t", b"")),
        (TypeError, "key must be str or bytes", lambda pool: pool.call("t", b"", key=7)),
        (TypeError, "must be a list", lambda pool: pool.request_all("t", b"", members="a")),
        (gossip.MessageTooLargeError, "request", lambda pool: pool.call("t", bytes((1 << 20) + 1))),
        (gossip.MessageTooLargeError, "request", lambda pool: pool.request_all("t", bytes((1 << 20) + 1))),
    ],
)
def test_invalid_arguments(node: gossip.Gossip, error: type[Exception], text: str, use: Callable[[Pool], Any]) -> None:
    with pytest.raises(error, match=text):
        use(node.register_pool(QUIET))


class Everything:
    """A delegate that answers every name."""

    def __init__(self) -> None:
        self.called: list[str] = []

    def __getattr__(self, name: str) -> Callable[..., None]:
        if not name.startswith("notify_"):
            raise AttributeError(name)
        return lambda *_: self.called.append(name)


def test_a_delegate_that_answers_every_name_is_notified(make_node: MakeNode) -> None:
    delegate: Any = Everything()
    pool = make_node("a").register_pool(QUIET, delegate)
    with pool.serve("t", echo):
        wait_for_servers(pool, "t", 1)
    pool.shutdown()

    assert delegate.called[-1] == "notify_shutdown"
    assert "notify_servers" in delegate.called


def test_a_node_whose_seeds_are_silent_serves_after_its_ready_timeout() -> None:
    with Simulation(seed=1) as sim:
        config = gossip.PoolConfig.lan(1, seeds=["192.0.2.1:7946"])
        timed, waiting = sim.spawn_one("timed", config.replace(ready_timeout=5)), sim.spawn_one("waiting", config)
        for node in (timed, waiting):
            node.serve("t", echo)

        sim.advance(4)
        assert timed.servers("t") == []
        assert timed.sync.call("t", b"hi", timeout=2).data == b"hi"
        assert waiting.servers("t") == []
        assert not any(isinstance(heard.event, gossip.ServersChanged) for heard in sim.heard)


def test_simulated_calls_beside_a_frozen_server() -> None:
    with Simulation(seed=1) as sim:
        first, frozen, third = servers_in(sim, 3)
        frozen.pause()

        results = first.sync.request_all("t", b"hi", timeout=2)

        assert [(name, data) for name, data, _ in results] == [("n000", b"hi"), ("n001", None), ("n002", b"hi")]
        assert {first.sync.call("t", b"", key=str(key)).member.name for key in range(20)} == {first.name, third.name}
        assert sim.wait(first.request_all("t", b"hi", members=[third])) == [("n002", b"hi", None)]


def test_a_simulated_request_to_all_can_be_cancelled() -> None:
    with Simulation(seed=1) as sim:
        first, frozen = servers_in(sim, 2)
        frozen.pause()
        task = first.request_all("t", b"", timeout=60)

        task.cancel()

        sim.run_until(lambda: first.stats().requests_open == 0, limit=1)
        with pytest.raises(asyncio.CancelledError):
            task.result()
