"""A pool without an encryption key talks only to its own host."""

import pytest
from python_node import COMMAND, Python, environment
from rig.network import Host, Network, own_names, register_names
from rig.process import Process
from rig.sandbox import Sandbox
from rig.waiting import eventually

WARNING = "this pool has no encryption key, so it refuses other hosts"


@pytest.fixture
def hosts(sandbox: Sandbox) -> list[Host]:
    return Network().boot(2)


def node_on(host: Host, settings: str = "", name: str = "", port: int = 7946) -> Python:
    node = Python(*host.inside())
    node.do(
        f"node = gossip.Gossip(gossip.Config(name={name or host.name!r}, bind_port={port})).start()",
        f"pool = node.register_pool(gossip.PoolConfig.lan(1, {settings}))",
    )
    return node


def join(node: Python, *seeds: str) -> str:
    """The error, or the number of members."""
    return str(node.ask(f"pool.join({list(seeds)}, timeout=600) and len(pool)"))


def has_remedies(text: str) -> bool:
    return "the same key" in text and "allow_unencrypted" in text


def test_traffic_of_another_host_is_refused_counted_and_logged_once(hosts: list[Host]) -> None:
    closed, stranger = node_on(hosts[0]), node_on(hosts[1], "allow_unencrypted=True")

    assert join(stranger, hosts[0].address).startswith("JoinError")
    before = closed.ask("pool.stats().sources_refused")
    stranger.do(f"for _ in range(50): pool.send(({hosts[0].address!r}, 7946), b'hello')")

    eventually(lambda: closed.ask("pool.stats().sources_refused") >= before + 50, "the datagrams are counted")
    assert before > 0 and closed.ask("len(pool), pool.stats().messages_received") == (1, 0)
    assert closed.log().count(WARNING) == 1


def test_nothing_is_sent_to_another_host(hosts: list[Host]) -> None:
    closed, other = node_on(hosts[0]), node_on(hosts[1], "allow_unencrypted=True")
    address = hosts[1].address

    with own_names():
        register_names([(address, "web2"), (hosts[0].address, "web1")])
        seeded = node_on(hosts[0], "seeds=['web2:7946']", name="seeded", port=7000)
        by_name = node_on(hosts[0], name="by-name", port=7001)
        assert has_remedies(join(by_name, "web1", "web2:7946"))
        eventually(lambda: WARNING in seeded.log(), "the seed's name is judged")
    assert has_remedies(join(closed, address))
    assert has_remedies(closed.ask(f"pool.add_seeds([{address!r}])"))
    assert has_remedies(closed.ask(f"node.register_pool(gossip.PoolConfig.lan(2, seeds=[{address!r}]))"))
    assert has_remedies(closed.ask(f"pool.send(({address!r}, 7946), b'hello', reliable=True)"))
    closed.do(f"pool.send(({address!r}, 7946), b'hello')")

    eventually(lambda: closed.ask("pool.stats().sources_refused") >= 2, "both messages are counted")
    assert other.ask("node.stats().packets_received, node.stats().connections_accepted") == (0, 0)


def test_each_address_of_the_host_works_while_the_host_has_it(hosts: list[Host]) -> None:
    first, second = node_on(hosts[0]), node_on(hosts[0], name="second", port=7000)
    assert join(second, f"{hosts[0].address}:7946") == "2"

    floating = "10.77.0.99"
    hosts[0].run("ip", "address", "add", f"{floating}/24", "dev", "eth0")
    eventually(lambda: join(second, f"{floating}:7946") == "2", "the new address is the host's own")

    hosts[0].run("ip", "address", "delete", f"{floating}/24", "dev", "eth0")
    hosts[1].run("ip", "address", "flush", "dev", "eth0")
    hosts[1].run("ip", "address", "add", f"{floating}/24", "dev", "eth0")
    stranger = node_on(hosts[1], "allow_unencrypted=True")

    def is_refused() -> bool:
        stranger.do(f"pool.send(({hosts[0].address!r}, 7946), b'hello')")
        return floating in first.log()

    eventually(is_refused, "the address belongs to another host")


def test_an_unencrypted_node_cannot_bring_in_other_hosts(hosts: list[Host]) -> None:
    closed, distant = node_on(hosts[0]), node_on(hosts[1], "allow_unencrypted=True")
    bridge = node_on(hosts[0], "allow_unencrypted=True", name="bridge", port=7000)
    assert join(distant, f"{hosts[0].address}:7000") == "2"
    eventually(lambda: bridge.ask("len(pool)") == 2, "the bridge lists the distant node")

    assert join(closed, "127.0.0.1:7000").startswith("JoinError")
    assert join(bridge, "127.0.0.1:7946").startswith("JoinError")
    assert closed.ask("len(pool)") == 1


def test_a_pool_without_a_key_cannot_open_while_it_runs(hosts: list[Host]) -> None:
    node = node_on(hosts[0])
    node_on(hosts[1], "keys=[bytes(32)]")

    for change in ("pool.set_gossip_verify(incoming=False, outgoing=True)", "pool.keyring.add(bytes(32))"):
        assert "cannot change keys or labels" in node.ask(change)
    assert has_remedies(join(node, hosts[1].address))


def test_the_address_of_a_router_needs_a_key(hosts: list[Host]) -> None:
    node = Python(*hosts[0].inside())
    node.do(f"node = gossip.Gossip(gossip.Config(advertise_addr={hosts[1].address!r}))")

    error = node.ask("node.register_pool(gossip.PoolConfig.lan(1))")

    assert error.startswith("ConfigError: advertise_addr") and has_remedies(error)


def test_agents_need_the_option_or_the_variable(hosts: list[Host]) -> None:
    def agent(host: Host, *options: str, **variables: str) -> Process:
        command = (*COMMAND, "agent", "--name", host.name, "--control", "off", "--seed", hosts[0].address, *options)
        return Process(*host.inside(*command), env=environment(**variables))

    for options in ((), ("--check",)):
        refused = agent(hosts[1], *options)
        assert refused.wait() == 2 and has_remedies(refused.log())

    first = agent(hosts[0], "--allow-unencrypted")
    agent(hosts[1], GOSSIP_ALLOW_UNENCRYPTED=" true\r")
    first.says(f".*join.*{hosts[1].name}.*")
