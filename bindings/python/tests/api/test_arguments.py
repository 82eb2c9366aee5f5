"""Wrong arguments are told at once, by an error that names them."""

import asyncio
import warnings
from collections.abc import Callable
from typing import Any
from unittest import mock

import gossip
import pytest
from conftest import MakeNode
from gossip import ConfigError, PoolConfig, aio
from gossip.testing import Simulation
from support import config, pool_config


class Plain(gossip.Delegate):
    def notify_join(self, member: gossip.Member) -> None:
        pass


class Coroutines(aio.Delegate):
    async def notify_join(self, member: gossip.Member) -> None:
        pass


class Undeclared:
    async def notify_join(self, member: gossip.Member) -> None:
        pass


def with_method(name: str, method: Callable[..., object] = lambda self, *args: None) -> gossip.Delegate:
    made: gossip.Delegate = type("Own", (gossip.Delegate,), {name: method})()
    return made


NO_DELEGATES = [
    (Coroutines(), "Coroutines.notify_join is a coroutine function"),
    (aio.Delegate(), "coroutine function"),
    (Undeclared(), "coroutine function"),
    (Plain, r"write Plain\(\)"),
    (object(), "not object, which has no hook"),
    ("delegate", "not str"),
    (with_method("notify_join", lambda self: None), r"Own.notify_join must take \(self, member\)"),
    (type("Own", (gossip.Delegate,), {"notify_join": 5})(), "must be a function, not int"),
    (with_method("notify_joined"), "did you mean notify_join"),
    (with_method("notify_member_joined"), "did you mean notify_join"),
    (with_method("notify_message_received"), "did you mean notify_msg"),
    (with_method("notify_ping_completed"), "did you mean notify_ping_complete"),
    (with_method("notify_left"), "did you mean notify_leave"),
    (with_method("notify_message"), "did you mean notify_msg"),
    (with_method("notify_mesage"), "did you mean notify_msg"),
    (with_method("notify_updated"), "did you mean notify_update"),
    (with_method("merge_remote_sate"), "did you mean merge_remote_state"),
]


@pytest.mark.parametrize(("delegate", "told"), NO_DELEGATES)
def test_what_cannot_be_a_delegate_is_refused(node: gossip.Gossip, delegate: Any, told: str) -> None:
    with pytest.raises(TypeError, match=told):
        node.register_pool(pool_config(), delegate)

    assert not node.pools


@pytest.mark.parametrize(("delegate", "told"), [row for row in NO_DELEGATES if "coroutine" not in row[1]])
def test_a_node_for_coroutines_refuses_the_same(delegate: Any, told: str) -> None:
    async def main() -> None:
        async with aio.Gossip(config("a")) as node:
            with pytest.raises(TypeError, match=told):
                node.register_pool(pool_config(), delegate)

    asyncio.run(main())


def test_own_methods_of_a_delegate_are_no_mistake(node: gossip.Gossip) -> None:
    class Service(gossip.Delegate):
        def notify_leave(self, member: gossip.Member) -> None:
            self.notify_leader(member)

        def notify_leader(self, member: gossip.Member) -> None:
            pass

        def notify_join(self, member: gossip.Member) -> None:
            pass

    class Duck:
        def notify_join(self, *members: gossip.Member) -> None:
            pass

    node.register_pool(pool_config(1), Service())
    node.register_pool(pool_config(2), Duck())  # type: ignore[arg-type]
    with pytest.warns(UserWarning, match="notify_slack is not a hook and is never called"):
        node.register_pool(pool_config(3), with_method("notify_slack"))


untyped: Any = gossip
"""For calls that a type checker refuses."""


@pytest.mark.parametrize(
    ("call", "told"),
    [
        (lambda node: untyped.Gossip("ada"), "config must be a Config, .*, not str"),
        (lambda node: untyped.Gossip(PoolConfig.lan(1)), "config must be a Config, .*, not PoolConfig"),
        (lambda node: untyped.Gossip(gossip.Config), "not the class Config"),
        (lambda node: untyped.aio.Gossip("ada"), "config must be a Config, .*, not str"),
        (lambda node: node.register_pool(1), r"PoolConfig.lan\(1\), not int"),
        (lambda node: node.register_pool(node.config), "must be a PoolConfig, .*, not Config"),
        (lambda node: node.events("MemberLeft"), "must be a class .*, not 'MemberLeft'"),
        (lambda node: node.events([gossip.MemberLeft]), "kind of event must be a class"),
        (lambda node: node.events(maxsize="9"), "maxsize must be int, not str"),
        (lambda node: node.pool(1).join(None), "seeds must be a list"),
        (lambda node: node.pool(1).join(node.address), "seeds must be a list"),
        (lambda node: node.pool(1).join([("127.0.0.1", "7946")]), "an endpoint must be"),
        (lambda node: node.pool(1).ping(None), "an endpoint must be .*, not NoneType"),
        (lambda node: node.pool(1).send(5, b""), "an endpoint must be .*, not int"),
        (lambda node: node.pool(1).explain(node.address), "a member's name must be str, not tuple"),
        (lambda node: node.pool(1).wait_for("3"), "a number of members or a function, not str"),
        (lambda node: untyped.Config(bind_addr=b"127.0.0.1"), "bind_addr must be a sequence, not bytes"),
        (lambda node: untyped.PoolConfig.lan(1, seeds=[None]), "seeds must contain str, not NoneType"),
        (lambda node: untyped.PoolConfig.lan(1, meta="role=web"), "meta must be bytes, not str"),
        (lambda node: untyped.PoolConfig.lan(1, keys=b"k" * 16), "keys must be a list"),
    ],
)
def test_a_wrong_type_is_named(node: gossip.Gossip, call: Callable[[Any], object], told: str) -> None:
    node.register_pool(pool_config(1))

    with pytest.raises(TypeError, match=told):
        call(node)


def problems(make: Callable[[], object]) -> list[str | None]:
    with pytest.raises(ConfigError) as refused:
        make()
    return [field for field, _, _ in refused.value.problems]


def test_one_error_lists_problems_of_every_kind() -> None:
    many: dict[str, Any] = {
        "meta": bytes(600),
        "label": "y" * 300,
        "probe_timeout": -1,
        "gossip_nodes": -1,
        "keys": [b"short"],
    }

    assert sorted(map(str, problems(lambda: PoolConfig.lan(300, **many)))) == sorted(["id", *many])
    assert problems(lambda: gossip.Config(leave_timeout=-1, threads=0)) == ["leave_timeout", "threads"]
    # That a timeout is longer than the interval of the preset says nothing.
    assert problems(lambda: PoolConfig.lan(1, probe_interval=-9, probe_timeout=5)) == ["probe_interval"]
    assert problems(lambda: PoolConfig.lan(1, probe_interval=1e9, probe_timeout=5)) == ["probe_interval"]


@pytest.mark.parametrize(
    "make",
    [
        lambda: PoolConfig.lan(1, cidrs_allowed=["everyone"]),
        lambda: PoolConfig.lan(1, seeds=["everyone:x"]),
        lambda: PoolConfig.lan(1, metric_labels=["everyone"]),
        lambda: gossip.Config(bind_addr="everyone"),
    ],
)
def test_an_error_quotes_a_value_once(make: Callable[[], object]) -> None:
    with pytest.raises(ConfigError) as refused:
        make()

    assert str(refused.value).count("everyone") == 1


def test_a_seed_may_be_the_address_of_a_node(node: gossip.Gossip) -> None:
    host, port = node.address

    assert PoolConfig.lan(1, seeds=[node.address, "b"]).seeds == (f"{host}:{port}", "b")


def test_a_wait_in_vain_says_how_many_members_there_are(node: gossip.Gossip) -> None:
    pool = node.register_pool(pool_config())
    pool.wait_for(1, timeout=10)

    with pytest.raises(TimeoutError, match=r"timed out after 0\.05 s with 1 of 3 members"):
        pool.wait_for(3, timeout=0.05)
    with pytest.raises(TimeoutError, match=r"after 0\.05 s: the condition is still false \(members: 1\)"):
        pool.wait_for(lambda pool: False, timeout=0.05)

    async def main() -> None:
        async with aio.Gossip(config("b")) as other:
            pool = other.register_pool(pool_config())
            await pool.wait_for(1, timeout=10)
            with pytest.raises(TimeoutError, match="with 1 of 3 members"):
                await pool.wait_for(3, timeout=0.05)

    asyncio.run(main())


def test_a_name_is_looked_up_among_the_members_first(make_node: MakeNode) -> None:
    a, b = make_node("a").register_pool(pool_config()), make_node("localhost").register_pool(pool_config())
    messages = b.messages()
    a.join([b.local_node], timeout=20)

    # The port of memberlist, which a look-up would give, is not where it is.
    assert a.ping("localhost", timeout=20) > 0
    a.send("localhost", b"datagram")
    assert a.send_reliable("localhost", b"stream", timeout=20) is gossip.Delivery.ACKNOWLEDGED
    assert {messages.get(timeout=20).data for _ in range(2)} == {b"datagram", b"stream"}

    async def main() -> None:
        async with aio.Gossip(config("c")) as node:
            pool = node.register_pool(pool_config())
            await pool.join([b.local_node])
            assert await pool.ping("localhost", timeout=20) > 0
            await pool.send("localhost", b"datagram")
            assert await pool.send_reliable("localhost", b"stream") is gossip.Delivery.ACKNOWLEDGED

    asyncio.run(main())


def test_a_member_with_a_slash_in_its_name_is_a_seed_and_a_target(make_node: MakeNode) -> None:
    a, b = (make_node(name).register_pool(pool_config()) for name in ("a", "shop/web"))

    assert a.join([b.local_node], timeout=20).joined == (b.local_node.address,)
    assert a.doctor(b.local_node, timeout=20).address == b.local_node.address


def test_a_coroutine_sends_to_an_ip_address_without_a_thread() -> None:
    async def main() -> None:
        async with aio.Gossip(config("a")) as node:
            pool = node.register_pool(pool_config())
            with mock.patch("threading.Thread.start", side_effect=AssertionError):
                assert await pool.ping("{}:{}".format(*node.address), timeout=20) > 0

    asyncio.run(main())


def test_a_shutdown_with_an_invalid_timeout_changes_nothing(node: gossip.Gossip) -> None:
    with pytest.raises(ValueError, match="timeout"):
        node.shutdown(-1)

    assert node.state == "running"


def test_a_simulated_node_finds_members_by_name() -> None:
    with Simulation() as sim:
        a, b = sim.spawn(2)
        sim.wait(b.join([a]))

        assert sim.wait(b.ping("n000")) > 0
        b.send("n000", b"datagram")
        assert sim.wait(b.send_reliable("n000", b"stream")) is gossip.Delivery.ACKNOWLEDGED
        a.crash()
        sim.run_until(lambda: sim.all_see(a, gossip.MemberState.DEAD))
        with pytest.raises(TimeoutError):
            sim.wait(b.ping("n000"))
        with pytest.raises(ValueError, match="must be an IP address, a member or a node"):
            b.ping("n009")


def test_an_untouched_delegate_is_one(node: gossip.Gossip) -> None:
    with warnings.catch_warnings():
        warnings.simplefilter("error")
        node.register_pool(pool_config(), gossip.Delegate())
