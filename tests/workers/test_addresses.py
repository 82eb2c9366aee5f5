"""A worker chooses an address that the other hosts can use."""

import sys

import pytest
from lab import Host, Lab
from rig.network import own_names, register_names
from rig.paths import ROOT

SERVICE = "10.96.0.10"
PROGRAM = """
import json, sys, gossip
config, pool_config = gossip.connect_config("shop", **json.loads(sys.argv[1]))
with gossip.Gossip(config) as node:
    print(json.dumps({"address": node.register_pool(pool_config).local_node.address[0]}))
"""
# What systemd does for `ProcSubset=pid`.
HARDENED = ("unshare", "--mount", "sh", "-ec", 'mount -t proc -o subset=pid proc /proc; exec "$@"', "sh")


def first_address(host: Host, settings: str = "{}", *prefix: str) -> str:
    command = (*prefix, sys.executable, "-c", PROGRAM, settings)
    return str(host.spawn(*command, PYTHONPATH=str(ROOT / "bindings/python/src")).report()["address"])


def add_interface(host: Host, name: str, address: str, is_up: bool) -> None:
    host.run("ip", "link", "add", name, "type", "veth", "peer", "name", f"{name}-peer")
    host.run("ip", "address", "add", address, "dev", name)
    for each in (name, f"{name}-peer") if is_up else ():
        host.run("ip", "link", "set", each, "up")


def test_the_address_of_a_service_on_an_interface_that_is_down(lab: Lab) -> None:
    [host] = lab.make(1, GOSSIP_SEEDS=SERVICE)
    add_interface(host, "ipvs0", f"{SERVICE}/32", is_up=False)

    assert first_address(host) == host.address


def test_a_seed_on_an_interface_that_is_up(lab: Lab) -> None:
    [host] = lab.make(1, GOSSIP_SEEDS=SERVICE)
    add_interface(host, "eth1", f"{SERVICE}/32", is_up=True)

    assert first_address(host) == SERVICE


def test_the_allowed_network_is_chosen_before_the_seeds_resolve(lab: Lab) -> None:
    [host] = lab.make(1, GOSSIP_SEEDS="web2")
    add_interface(host, "eth1", "192.168.5.1/28", is_up=True)

    with own_names():
        register_names([("192.168.5.2", "web2")])
        assert first_address(host, '{"cidrs_allowed": ["192.168.5.0/24"]}') == "192.168.5.1"


@pytest.mark.parametrize("prefix", [(), HARDENED], ids=["plain", "ProcSubset=pid"])
def test_a_host_that_may_bind_any_address_does_not_take_that_of_a_seed(lab: Lab, prefix: tuple[str, ...]) -> None:
    host, seed = lab.make(2)
    host.variables["GOSSIP_SEEDS"] = seed.address
    host.run("sh", "-c", "echo 1 > /proc/sys/net/ipv4/ip_nonlocal_bind")

    assert first_address(host, "{}", *prefix) == host.address
