"""The modules of examples/hosts in Debian's servers, in one cluster with an ordinary node: pytest tests/hosts

The servers take long to start, so these trials share them, and those that stop them come last.
"""

from collections.abc import Iterator

import pytest
from rig.commands import missing
from rig.sandbox import Sandbox
from rig.waiting import eventually
from servers import Host, Member, Nginx, Node, PostgreSQL, Redis

KINDS: tuple[type[Host], ...] = (Redis, Nginx, PostgreSQL)
# It isn't UTF-8, and has a control character, and characters that are special to SQL and printf.
ODD = "odd \udcff\udc80 \x01 'quoted' \\ %s"


class Cluster:
    """It has those servers that are installed."""

    def __init__(self, sandbox: Sandbox) -> None:
        self.node = Node(sandbox)
        self.hosts = {kind: kind(sandbox, self.node.addr) for kind in KINDS if not missing(*kind.needs)}
        self.everyone: list[Member] = [self.node, *self.hosts.values()]

    def await_members(self, host: Host) -> None:
        eventually(lambda: all(it.name in host.members() for it in self.everyone), f"{host.name} has all members")

    def expect_all_hear(self, speaker: Member) -> None:
        speaker.say(text := f"from {speaker.name} to all")
        for member in self.everyone:
            if member is not speaker:
                await_message(member, text)


def await_message(member: Member, text: str) -> None:
    eventually(lambda: text in member.messages(), f"{member.name} hears {text!r}")


def with_hosts(*kinds: type[Host]) -> pytest.MarkDecorator:
    return pytest.mark.parametrize("kind", [pytest.param(it, marks=pytest.mark.needs(*it.needs)) for it in kinds])


@pytest.fixture(scope="module")
def cluster(shared_sandbox: Sandbox) -> Iterator[Cluster]:
    cluster = Cluster(shared_sandbox)
    for host in cluster.hosts.values():
        cluster.await_members(host)
    yield cluster
    cluster.node.stop()


@with_hosts(*KINDS)
def test_a_host_has_all_members_and_receives_odd_bytes(cluster: Cluster, kind: type[Host]) -> None:
    host = cluster.hosts[kind]
    cluster.await_members(host)
    cluster.node.say(f"{kind.name} {ODD}")
    # PostgreSQL has it in hexadecimal digits.
    forms = (text := f"{kind.name} odd ", text.encode().hex())
    eventually(lambda: any(form in host.messages() for form in forms), f"{host.name} has the odd bytes")


def test_all_hear_the_node(cluster: Cluster) -> None:
    cluster.expect_all_hear(cluster.node)


@with_hosts(Redis, PostgreSQL)
def test_all_hear_a_host_which_refuses_long_messages(cluster: Cluster, kind: type[Host]) -> None:
    cluster.expect_all_hear(cluster.hosts[kind])
    cluster.hosts[kind].overdo()


@with_hosts(*KINDS)
def test_a_host_stays_a_member_in_its_reload(cluster: Cluster, kind: type[Host]) -> None:
    host = cluster.hosts[kind]
    host.reload()
    cluster.await_members(host)
    cluster.node.say(f"after the reload of {host.name}")
    await_message(host, f"after the reload of {host.name}")
    assert f"{host.name} is gone" not in cluster.node.messages()


@with_hosts(*KINDS)
def test_a_host_leaves_when_it_stops(cluster: Cluster, kind: type[Host]) -> None:
    cluster.hosts[kind].stop()
    await_message(cluster.node, f"* {kind.name} is gone: left")
