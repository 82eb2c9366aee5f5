"""A worker runs, but its advertised address can't be reached. The log, `gossip members` and the doctor must say so."""

import os
import re
import sys

import pytest
from lab import Host, Lab, Process, ready, use_key_files
from rig.commands import run
from rig.network import Network
from rig.paths import ROOT
from rig.waiting import eventually

WARNING = "a node is running, but its advertised address cannot be reached"
SETTING = "GOSSIP_ADVERTISE"
# The host's address leads to the container, whose connections seem to come from the host.
DOCKER = """
    table ip docker {{
        chain arriving {{
            type nat hook prerouting priority -100
            ip daddr {host} meta l4proto {{ tcp, udp }} th dport 7946-7999 dnat to {container}
        }}
        chain leaving {{
            type nat hook postrouting priority 100
            ip saddr {container} masquerade
        }}
    }}
"""


def gossip(host: Host, *arguments: str) -> Process:
    package = str(ROOT / "bindings/python/src")
    return host.spawn(sys.executable, "-m", "gossip", *arguments, PYTHONPATH=package)


def members_warnings(host: Host, text: str) -> str:
    """The warnings, which have this text. On a busy machine, the command may end before a seed has responded."""

    def warnings() -> str:
        command = gossip(host, "members", "--app", "shop")
        command.wait()
        return command.log() if text in command.log() else ""

    return eventually(warnings, f"gossip members says {text!r}")


def diagnose(doctor: Process | Host, target: str, finding: str) -> str:
    """Runs the doctor of a worker, or the command on a host. A busy machine may add findings, or hide some."""
    texts: list[str] = []

    def is_found() -> bool:
        if isinstance(doctor, Host):
            texts.append(gossip(doctor, "doctor", "--app", "shop", target).finish(status=1))
        else:
            texts.append(doctor.do(f"doctor {target}")["text"])
        print(texts[-1])
        return re.findall(r"(?m)^([a-z_]+): ", texts[-1]) == [finding]

    eventually(is_found, f"the doctor finds only {finding}")
    return texts[-1]


def await_warning(worker: Process, *texts: str) -> None:
    def has_warned() -> bool:
        return any(all(text in line for text in (WARNING, *texts)) for line in worker.log().splitlines())

    eventually(has_warned, f"the log names {texts}")


def publish_ports(container: Host, address: str) -> None:
    """Moves a host into a container on Docker's bridge. A new host gets its former address."""
    name, host = container.namespace.name, f"{container.namespace.name}-host"
    run("ip", "netns", "add", host)
    container.run("ip", "link", "set", "eth0", "netns", host)
    commands = [
        f"address add {container.address}/24 dev eth0",
        "link set eth0 up",
        f"link add docker0 up type veth peer name eth0 netns {name}",
        "address add 172.17.0.254/16 dev docker0",
    ]
    run("ip", "-netns", host, "-batch", "-", stdin="\n".join(commands) + "\n")
    commands = [f"address add {address}/16 dev eth0", "link set eth0 up", "route add default via 172.17.0.254"]
    container.run("ip", "-batch", "-", stdin="\n".join(commands) + "\n")
    inside = ("nsenter", f"--net=/run/netns/{host}")
    run(*inside, "sh", "-c", "echo 1 > /proc/sys/net/ipv4/ip_forward")
    run(*inside, "nft", DOCKER.format(host=container.address, container=address))


def add_network(*hosts: Host) -> None:
    """Connects these hosts to a further network, in which they have the addresses from 10.88.0.1."""
    bridge = Network(1).bridge
    for number, host in enumerate(hosts, 1):
        peer = ("peer", "name", "eth1", "netns", host.namespace.name)
        run("ip", "link", "add", f"further{number}", "up", "master", bridge, "type", "veth", *peer)
        host.run("ip", "address", "add", f"10.88.0.{number}/24", "dev", "eth1")
        host.run("ip", "link", "set", "eth1", "up")


@pytest.fixture(autouse=True)
def short_start(lab: Lab) -> None:
    lab.settings = ["ready_timeout_ms", "2000"]


@pytest.mark.parametrize("address", ["172.17.0.3", "172.17.0.2"], ids=["another address", "the same address"])
def test_containers_with_published_ports_lack_their_advertised_addresses(lab: Lab, address: str) -> None:
    here, there = lab.make(2)
    publish_ports(here, "172.17.0.2")
    publish_ports(there, address)
    there.worker()
    worker = here.worker()
    await_warning(worker, f"{address}:7947", there.address, SETTING)

    text = diagnose(here, there.address, "advertised_unreachable")

    assert SETTING in text, text
    assert re.search(rf"failed +address .* advertises {address}:7947", text), text
    assert re.search(rf"ok +own_port .* {there.address}:7947", text), text
    cause = f"is running at {there.address}, but this node cannot reach its advertised address {address}"
    warnings = members_warnings(here, cause)
    assert SETTING in warnings and f"no worker runs on the seed host {there.address}" not in warnings


def test_containers_with_their_advertised_addresses_are_healthy(lab: Lab) -> None:
    here, there = hosts = lab.make(2)
    for host in hosts:
        publish_ports(host, "172.17.0.2")
        host.variables[SETTING] = host.address
    _, worker = ready([there.worker(), here.worker()], {})
    lab.expect(members=2)

    text = diagnose(worker, there.address, "healthy")

    assert re.search(rf"ok +address .* advertises {there.address}:7947", text), text
    assert WARNING not in worker.log()


@pytest.mark.parametrize("protocols", ["tcp, udp", "tcp", "udp"])
def test_the_doctor_finds_closed_worker_ports(lab: Lab, protocols: str) -> None:
    here, there = lab.make(2)
    rule = f"iif eth0 meta l4proto {{ {protocols} }} th dport 7947-7999 drop"
    there.run("nft", f"insert rule inet firewall arriving {rule}")
    # It runs alone, so the other host knows nothing of it.
    [worker] = ready([here.worker(GOSSIP_SEEDS=here.address)], {})
    ready([there.worker(GOSSIP_SEEDS=there.address)], {})

    text = diagnose(worker, there.address, "port_unreachable")

    assert f"{there.address}:7947" in text and "worker_ports" in text, text
    lab.expect(members=1)


def test_a_doctor_outside_of_the_pool_only_names_the_address(lab: Lab) -> None:
    """It needn't reach the members, so a single container with published ports is healthy."""
    there, outside = lab.make(1, others=1)
    use_key_files(lab)
    publish_ports(there, "172.17.0.2")
    ready([there.worker(GOSSIP_SEEDS="172.17.0.2")], {})

    def healthy_report() -> str:
        command = gossip(outside, "doctor", there.address, "--as", "1,label=shop", "--key-file", "keys")
        return command.finish() if command.wait() == 0 else ""

    text = eventually(healthy_report, "the doctor exits with 0")

    assert re.search(rf"unknown +address .* advertises 172.17.0.2:7947.*{SETTING}", text), text


def test_an_address_outside_of_the_allowed_networks(lab: Lab) -> None:
    here, there = lab.make(2)
    publish_ports(there, "172.17.0.2")
    ready([there.worker(GOSSIP_SEEDS="172.17.0.2")], {})
    lab.settings += ["cidrs_allowed", "10.0.0.0/8"]
    [worker] = ready([here.worker(GOSSIP_SEEDS=here.address)], {})

    text = diagnose(worker, there.address, "not_allowed")

    assert re.search(rf"failed +address .* advertises 172.17.0.2:7947.*{SETTING}", text), text


def test_a_worker_that_gives_up_names_the_address(lab: Lab) -> None:
    here, there = lab.make(2, GOSSIP_MIN_HOSTS="2")
    there.worker(GOSSIP_ADVERTISE="10.77.0.99")

    error = here.worker(timeout=8).report()["error"]

    assert "min_hosts" in error and "10.77.0.99:7947" in error and SETTING in error, error


def test_one_container_is_on_two_networks(lab: Lab) -> None:
    """It has no seeds on the second network, so it advertises its address on the first."""
    both, second = lab.make(1, others=1)
    add_network(both, second)
    second.run("ip", "link", "delete", "eth0")
    second.variables["GOSSIP_SEEDS"] = "10.88.0.1,10.88.0.2"
    [other] = ready([both.worker()], {})
    worker = second.worker()

    await_warning(worker, f"{both.address}:7947", "10.88.0.1", SETTING)
    assert f"advertises {both.address}:7947" in diagnose(second, "10.88.0.1", "advertised_unreachable")
    members_warnings(second, f"{both.address}:7947; set advertise_addr")
    text = diagnose(other, "10.88.0.2", "not_listed")
    assert f"which advertises {both.address}:7947" in text and SETTING in text, text


def test_a_member_is_reached_only_through_a_container_on_both_networks(lab: Lab) -> None:
    first, both, second = lab.make(3)
    add_network(both, second)
    second.run("ip", "link", "delete", "eth0")
    # The first host reaches the second network through the container that is on both.
    first.run("ip", "route", "add", "10.88.0.1", "via", both.address)
    first.variables["GOSSIP_SEEDS"] = first.address
    both.variables |= {"GOSSIP_SEEDS": f"{first.address},10.88.0.1", SETTING: "10.88.0.1"}
    second.variables["GOSSIP_SEEDS"] = "10.88.0.1"
    ready([first.worker(), both.worker()], {})
    lab.expect(members=2)

    members_warnings(second, f"cannot reach its advertised address {first.address}:7947")
    [worker] = ready([second.worker()], {})
    await_warning(worker, f"{first.address}:7947", SETTING)
    text = worker.do(f"doctor {first.address}:7947")["text"]
    assert re.search(rf"failed +address .*{first.address}:7947.*{SETTING}", text), text


@pytest.mark.parametrize("bind", ["", "172.17.0.2"], ids=["any address", "one address"])
def test_workers_behind_nat_without_hairpinning_reach_each_other(lab: Lab, bind: str) -> None:
    hosts = lab.make(2, GOSSIP_BIND=bind)
    for host in hosts:
        publish_ports(host, "172.17.0.2")
        rule = "chain on { type filter hook forward priority 0; iifname docker0 oifname docker0 drop; }"
        run("nsenter", f"--net=/run/netns/{host.namespace.name}-host", "nft", f"table ip wall {{ {rule}; }}")
        host.variables[SETTING] = host.address
    workers = ready([host.worker() for host in hosts for _ in range(2)], {})
    lab.expect_one_pool()

    assert workers[0].do("work 1")["calls"] == [""] * 8

    lab.expect(last=1, gaps=0)
    assert not any(WARNING in worker.log() for worker in workers)


def test_a_host_that_loses_only_tcp_is_reported(lab: Lab) -> None:
    lab.settings += ["tcp_timeout_ms", "2000"]
    here, there = lab.make(2)
    writer, reader = ready([here.worker(), there.worker()], {})
    lab.expect_one_pool()
    there.run(
        "nft", "table ip wall { chain in { type filter hook input priority -1; iifname eth0 ip protocol tcp drop; }; }"
    )

    writer.do(f"put blocked {os.urandom(1900).hex()}")
    writer.do("work 1")

    warning = "a member answers over udp but not over tcp"
    eventually(lambda: warning in writer.log() or warning in reader.log(), "a log names the cause")
    eventually(lambda: reader.state()["gaps"], "the subscriber learns of its loss")
    assert there.address in members_warnings(here, "answers over UDP but not over TCP")
