"""Networks, keys, diagnoses, the last release, and the program of the manual."""

import base64
import signal
import sys

from lab import (
    KEY,
    MAP,
    Lab,
    kill,
    ready,
    refused,
    stop,
    use_key_files,
)
from rig.namespaces import SCRATCH
from rig.paths import ROOT
from rig.sandbox import Sandbox
from rig.waiting import eventually

RELEASED_NODE = """
import os, gossip
settings = gossip.PoolConfig.lan(
    1, label="shop", map_size=64 << 20, key_file="keys", seeds=os.environ["GOSSIP_SEEDS"].split(",")
)
with gossip.Gossip(gossip.Config(name="released")) as node:
    pool = node.register_pool(settings)
    pool.wait_ready(timeout=30)
    assert pool.map["flag"] == b"on"
    assert pool.call("price", b"tea", timeout=30).data == b"3.50"
    pool.map["flag"] = b"off"
"""


def test_hosts_with_only_ipv6(lab: Lab) -> None:
    hosts = lab.make(is_ipv6=True, GOSSIP_MIN_HOSTS="2")
    client = ready(lab.start(*hosts), {})[0]
    client.do("put flag on")
    lab.expect_one_pool(map=MAP)
    lab.assert_quiet()
    kill([hosts[1].seed_holder()])
    ready([hosts[1].worker()], MAP)
    lab.expect_one_pool()
    assert not any(client.do("work 1")["calls"])
    lab.expect(last=1)
    hosts[1].seed_holder()
    assert client.do(f"doctor {hosts[1].address}")["is_healthy"], client.latest


def test_doctor_at_the_seed_port(lab: Lab) -> None:
    first, second = lab.make(2)
    client = ready(lab.start(first, second), {})[0]
    lab.expect_one_pool()
    doctor = f"doctor {second.address}:7946"
    assert client.do(doctor)["is_healthy"], client.latest
    kill([second.seed_holder()])
    second.seed_holder()
    assert client.do(doctor)["is_healthy"], client.latest
    second.run("nft", "insert rule inet firewall arriving udp dport 7946 drop")
    diagnosis = client.do(doctor)
    assert not diagnosis["is_healthy"] and "udp_blocked" in diagnosis["text"], diagnosis


def test_a_key_rotation_with_a_file_for_each_host(lab: Lab) -> None:
    hosts = lab.make(GOSSIP_MAP_FILE="shop.map", GOSSIP_MIN_HOSTS="2")
    use_key_files(lab)
    client = ready(lab.start(*hosts), {})[0]
    client.do("put flag on")
    lab.expect_one_pool(map=MAP)
    # A lost member would block the rotation.
    kill(hosts[1].workers[:1])
    lab.expect_one_pool()
    key = "n" * 32
    client.do(f"rotate {key}")
    for host in hosts:
        assert (host.folder / "keys").read_bytes().split() == [base64.b64encode(key.encode())]
    ready([hosts[1].worker()], MAP)
    lab.expect_one_pool()
    stop(lab.workers)
    ready(lab.start(*hosts), MAP)
    lab.expect_one_pool()
    refused(hosts[0].worker(GOSSIP_KEY_FILE="", GOSSIP_KEY=KEY), "ADDR_IN_USE", "keys")


def test_nodes_and_commands_of_the_last_release(lab: Lab, released_package: str) -> None:
    *hosts, other = lab.make(others=1, GOSSIP_MIN_HOSTS="2")
    use_key_files(lab)
    ready(lab.start(*hosts), {})[0].do("put flag on")
    lab.expect_one_pool(map=MAP)
    # The seed ports pass to other workers.
    stop(host.seed_holder() for host in hosts)
    del other.variables["GOSSIP_MIN_HOSTS"]
    other.variables["PYTHONPATH"] = released_package
    other.spawn(sys.executable, "-c", RELEASED_NODE).finish()
    lab.expect_one_pool(map={"flag": "off"})

    command, pool, control = (sys.executable, "-m", "gossip"), "1,label=shop", other.folder / "control"
    other.spawn(*command, "doctor", "--as", pool, "--key-file", "keys", f"{hosts[0].address}:7946").finish()
    agent = other.spawn(*command, "agent", "--pool", pool, "--control", str(control))
    lab.expect(members=len(lab.workers) + 1)
    eventually(control.exists, "the agent has its control socket")
    assert other.spawn(*command, "call", "--agent", str(control), "price", "tea").finish().strip() == "3.50"
    agent.send_signal(signal.SIGTERM)
    agent.finish()
    lab.expect_one_pool(deaths=0)


def test_mistakes_in_the_environment(lab: Lab) -> None:
    host, _ = lab.make(2)
    refused(host.worker(GOSSIP_KEY=""), "CONFIG", "GOSSIP_KEY")
    host.variables["GOSSIP_SEDS"] = host.variables.pop("GOSSIP_SEEDS")
    [worker] = ready([host.worker()], {})
    addresses = {line.split()[4] for line in host.run("ss", "-Hnltu").splitlines()}
    assert addresses == {"127.0.0.1:7946", "127.0.0.1:7947"}, addresses
    stop([worker])
    [warning] = worker.log().splitlines()
    assert "GOSSIP_SEDS" in warning and "GOSSIP_SEEDS" in warning, warning


def test_the_program_of_the_manual(lab: Lab, sandbox: Sandbox) -> None:
    text = (ROOT / "docs/guides/start-and-stop.md").read_text().split("```c\n")[1].split("```")[0]
    (source := SCRATCH / "shop.c").write_text(text)
    program = sandbox.build(source)
    [host] = lab.make(1)
    host.variables = {}
    copies = [host.spawn(str(program)) for _ in range(2)]

    def have_called_each_other() -> bool:
        for copy in copies:
            copy.send("")
        return all(f"-{server.pid}-" in caller.log() for caller, server in (copies, copies[::-1]))

    eventually(have_called_each_other, "each copy has answered the other")
    for copy in copies:
        copy.finish()
    lab.assert_quiet("answered by")
    ready([host.worker(GOSSIP_MAP_FILE="shop.map")], {"open": "yes"})
