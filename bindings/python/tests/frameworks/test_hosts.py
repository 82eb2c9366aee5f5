"""The ports and addresses of the backends, on hosts with a firewall or two networks."""

from typing import Any

import pytest
from process.crash_lab import Lab
from process.test_crashes import MakeLab
from process.test_crashes import make_lab as make_lab
from rig.pausing import assert_quiet

from frameworks.sites import Site, recipe
from frameworks.sites import site as site

# It prints the addresses of all nodes, once there are as many as its argument says.
SERVER = """
import logging, signal, sys
from settings import layer
from gossip.contrib._worker_node import Role, WorkerNode, pool_or_settings
node = WorkerNode(pool_or_settings(None, layer["CONFIG"]), logging.getLogger("gossip.channels"), lambda: Role.SERVER)
node.subscribe("news")
print("listening")
node.pool().wait_for(int(sys.argv[1]))
print(f"members {sorted(member.host for member in node.pool())}")
signal.pause()
"""


def two_hosts(site: Site, lab: Lab) -> list[list[str]]:
    """Returns the commands that enter web1 and web2. Each has another network, and knows itself as 127.0.1.1."""
    names: dict[str, Any] = {}
    exec(recipe("hosts"), names)
    site.settings = names["settings"]
    site.key_file.rename(site.folder / site.settings["key_file"])
    lab.rules(forward="ct state established accept; meta l4proto { tcp, udp } th dport 7946-7999 accept; drop")
    commands = []
    for number, host in enumerate(lab.hosts):
        host.ip(
            "link add uplink type veth peer name router",
            f"address add 172.30.{number}.2/24 dev uplink",
            "link set uplink up",
            "link set router up",
            f"route add 10.78.0.0/16 via 10.78.{number}.1",
            f"route replace default via 172.30.{number}.1",
        )
        file = site.folder / f"hosts{number}"
        file.write_text(f"127.0.0.1 localhost\n127.0.1.1 web{number + 1}\n10.78.{1 - number}.2 web{2 - number}\n")
        commands.append(host.inside("unshare", "-m", "sh", "-ec", 'mount --bind "$0" /etc/hosts; exec "$@"', str(file)))
    return commands


def test_the_manuals_settings_work_behind_a_firewall(site: Site, make_lab: MakeLab) -> None:
    web1, web2 = two_hosts(site, make_lab(2))
    server = site.python("-c", SERVER, "2", inside=web1)
    worker = site.python("manage.py", "runworker", "jobs", inside=web2)

    assert server.says("(?m)^members .*") == f"members {['10.78.0.2', '10.78.1.2']}"
    # The host that starts first warns if the other one takes long.
    while_alone = worker.warnings() + server.warnings()
    status, output = site.command("job", inside=web1).end()
    assert status == 0, output
    assert worker.says("job done")
    assert_quiet(output, *(line for line in worker.warnings() + server.warnings() if line not in while_alone))


@pytest.mark.parametrize("setting", ["bind_addr", "advertise_addr"])
def test_the_only_seed_may_resolve_to_loopback(site: Site, make_lab: MakeLab, setting: str) -> None:
    web1, web2 = two_hosts(site, make_lab(2))
    address: dict[str, Any] = {setting: "10.78.0.2"}
    for _ in range(2):
        site.python("-c", SERVER, "3", inside=web1, seeds="web1", **address)
    site.python("-c", SERVER, "3", inside=web2, seeds="web1")

    for server in site.programs:
        assert server.says("(?m)^members .*") == f"members {['10.78.0.2', '10.78.0.2', '10.78.1.2']}"


def test_a_seed_that_has_guessed_the_wrong_network_is_named(site: Site, make_lab: MakeLab) -> None:
    web1, web2 = two_hosts(site, make_lab(2))
    server = site.python("-c", SERVER, "2", inside=web1, seeds="web1")
    server.says("listening")
    neighbour = site.python("-c", SERVER, "2", inside=web1, seeds="web1")
    assert server.says("(?m)^members ") and neighbour.says("(?m)^members ")
    other = site.python("-c", SERVER, "2", inside=web2, seeds="web1")

    assert other.says("advertised=172.30.0.2.*seen_at=10.78.0.2.*set advertise_addr")


def test_a_firewall_that_admits_only_the_seed_port_is_named(site: Site, make_lab: MakeLab) -> None:
    web1, web2 = two_hosts(site, lab := make_lab(2))
    lab.rules(
        forward="ct state established accept; ip daddr 10.78.0.2 accept; meta l4proto { tcp, udp } th dport 7946 accept; drop"
    )
    blocked = site.python("-c", SERVER, "2", inside=web2, worker_ports=None)
    blocked.says("listening")
    admitted = site.python("-c", SERVER, "2", inside=web1, worker_ports=None, tcp_timeout=1)

    assert admitted.says("cannot be reached.*10.78.1.2:.*worker_ports")
    assert "cannot be reached" not in blocked.output()


def test_an_exhausted_range_is_named(site: Site, make_lab: MakeLab) -> None:
    host = make_lab(1).hosts[0].inside()
    site.settings = {"worker_ports": "7946-7948"}
    for count in ("1", "2"):
        site.python("-c", SERVER, count, inside=host).says("(?m)^members ")
    status, output = site.python("-c", SERVER, "1", inside=host).end()

    assert status == 1 and "all worker_ports (7946-7948) are in use; widen the range" in output


def test_a_process_that_starts_before_its_dns_record_finds_its_network(site: Site, make_lab: MakeLab) -> None:
    web1, web2 = two_hosts(site, make_lab(2))
    program = """
import asyncio, signal
from channels.layers import get_channel_layer
asyncio.run(get_channel_layer().start())
node = get_channel_layer()._processes.get().node
print("listening")
node.pool().wait_for(lambda pool: sorted(member.host for member in pool) == ["10.78.0.2"] * 2 + ["10.78.1.2"])
print("one network")
signal.pause()
"""
    # Without DNS, a name that the file lacks fails at once.
    (switch := site.folder / "nsswitch.conf").write_text("hosts: files\n")
    only_files = ["sh", "-ec", 'mount --bind "$0" /etc/nsswitch.conf; exec "$@"', str(switch)]
    servers = [site.python("-c", program, inside=host + only_files, seeds="tasks.web") for host in (web1, web1, web2)]
    for server in servers:
        server.says("listening")
    for number in range(2):
        (site.folder / f"hosts{number}").write_text("10.78.0.2 tasks.web\n")

    assert all(server.says("one network") for server in servers)
