"""Starts each entry point with default settings, and tries it as strangers do. SECURITY.md lists what they may use."""

import re
import sys
from dataclasses import dataclass
from pathlib import Path

import pytest
from python_node import ADA, BOB, COMMAND, Python, as_user, environment
from rig.namespaces import SCRATCH
from rig.network import Host, Network
from rig.process import Process
from rig.sandbox import Sandbox
from rig.waiting import eventually

OPEN_IN_C = """
#include <gossip/gossip.h>
#include <stdio.h>
int main(void)
{
    const char *settings[] = {NULL};
    gossip_t *node;
    gossip_pool_t *pool;
    return gossip_open(settings, NULL, &node, &pool, NULL) == GOSSIP_OK ? getchar() : 1;
}
"""
PLAIN = "node = gossip.Gossip().start(); node.register_pool(gossip.PoolConfig.lan(1))"
CONNECT = "pool = gossip.connect('shop'); pool.start()"
FURTHER_POOLS = """
config, first = gossip.connect_config('shop')
node = gossip.Gossip(config)
for pool in (first, first.further_pool(2), gossip.PoolConfig.lan(3)):
    node.register_pool(pool)
node.start()
"""
BESIDE_A_KEY = """
config, first = gossip.connect_config('shop', keys=[bytes(32)], bind_addr='0.0.0.0')
node = gossip.Gossip(config)
for pool in (first, gossip.PoolConfig.lan(3)):
    node.register_pool(pool)
node.start()
"""

# The sockets of SECURITY.md.
DOCUMENTED = r".*:79(4[6-9]|[5-9]\d)|@gossip-(seed|key)-.*|/run/home/.*\.sock"


@dataclass(frozen=True)
class EntryPoint:
    command: tuple[str | Path, ...]
    # The label of each pool, by its id.
    pools: dict[int, str]


def python(program: str) -> tuple[str, ...]:
    return sys.executable, "-c", f"import gossip\n{program}\ninput()"


ENTRY_POINTS = {
    "gossip_open": EntryPoint((SCRATCH / "open",), {1: ""}),
    "Gossip": EntryPoint(python(PLAIN), {1: ""}),
    "agent": EntryPoint((*COMMAND, "agent"), {1: ""}),
    "gossip_connect": EntryPoint((SCRATCH / "worker", "shop", "60000"), {1: "shop"}),
    "connect": EntryPoint(python(CONNECT), {1: "shop"}),
    "connect_config": EntryPoint(python(FURTHER_POOLS), {1: "shop", 2: "shop/2", 3: ""}),
    "a pool beside an encrypted one": EntryPoint(python(BESIDE_A_KEY), {3: ""}),
    "agent --app": EntryPoint((*COMMAND, "agent", "--app", "shop"), {1: "shop"}),
}


def can_join(host: Host, address: str, pools: dict[int, str], settings: str, user: int = BOB) -> set[bool]:
    """Whether a node of this user, on this host, can join each pool."""
    bob = Python(*host.inside(*as_user(user)))
    bob.do("node = gossip.Gossip(gossip.Config(name='bob', bind_port=0)).start()")
    results = set()
    for id, label in pools.items():
        bob.do(f"pool = node.register_pool(gossip.PoolConfig.lan({id}, label={label!r}, {settings}))")
        result = bob.ask(f"pool.join(['{address}:7946'], timeout=60) and len(pool)")
        assert result == 2 or result.startswith("JoinError"), result
        results.add(result == 2)
    bob.close()
    return results


def listening(host: Host) -> list[str]:
    addresses = [line.split()[4] for line in host.run("ss", "-Hltux", "--numeric").splitlines()]
    # A spare file descriptor is a Unix socket without a name, which nobody can reach.
    return [address for address in addresses if address != "*"]


@pytest.mark.parametrize("name", ENTRY_POINTS)
def test_strangers_get_into_no_pool(sandbox: Sandbox, name: str) -> None:
    entry = ENTRY_POINTS[name]
    (source := SCRATCH / "open.c").write_text(OPEN_IN_C)
    sandbox.build(source)
    sandbox.build(Path(__file__).with_name("worker.c"))
    own, other = Network().boot(2)
    (home := SCRATCH / "home").mkdir()
    own.run("chown", str(ADA), home)
    Process(*own.inside(*as_user(ADA), *entry.command), cwd=home, env=environment(XDG_RUNTIME_DIR=str(home)))
    eventually(lambda: any(socket.endswith(":7946") for socket in listening(own)), "it listens")

    for settings in ("", "allow_unencrypted=True"):
        assert can_join(own, "127.0.0.1", entry.pools, settings) == {False}
    assert can_join(other, own.address, entry.pools, "allow_unencrypted=True") == {False}
    assert can_join(own, "127.0.0.1", entry.pools, "", ADA) == {True}
    assert [socket for socket in listening(own) if not re.fullmatch(DOCUMENTED, socket)] == []
    assert [path for path in home.rglob("*") if path.stat().st_mode & 0o077] == []


def test_only_the_owner_and_root_can_examine_a_node_without_a_key(sandbox: Sandbox) -> None:
    [host] = Network().boot(1)
    Process(*host.inside(*as_user(ADA), *python(PLAIN)), env=environment())
    eventually(lambda: any(socket.endswith(":7946") for socket in listening(host)), "it listens")

    def is_healthy(*user: str) -> bool:
        doctor = Process(*host.inside(*user, *COMMAND, "doctor", "--as", "1", "127.0.0.1:7946"), env=environment())
        return doctor.wait() == 0

    eventually(lambda: is_healthy(*as_user(ADA)), "the owner finds the node healthy")
    eventually(is_healthy, "root finds the node healthy")
    assert not is_healthy(*as_user(BOB))
