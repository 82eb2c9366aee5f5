"""The last host reloads, a host boots before its network, and all workers of a host crash."""

import resource
from collections.abc import Callable
from pathlib import Path

import pytest
from lab import (
    MAP,
    Host,
    Lab,
    Process,
    assert_waiting,
    kill,
    ready,
    refused,
    shorten_ready_timeout,
    stop,
)
from rig.namespaces import SCRATCH
from rig.waiting import eventually

BOOT_ID = Path("/proc/sys/kernel/random/boot_id")


def await_mark(host: Host) -> None:
    eventually(lambda: BOOT_ID.read_bytes() in (host.folder / "shop.map.last").read_bytes(), "the host has its mark")


def test_the_last_host_reloads(lab: Lab) -> None:
    last, other = lab.make(2, GOSSIP_MAP_FILE="shop.map", GOSSIP_MIN_HOSTS="2")
    ready(lab.start(last, other), {})
    stop(other.workers)
    last.workers[0].do("put flag on")
    stop(last.workers)
    ready(lab.start(last), MAP)[0].do("put flag off")
    kill(last.workers)
    last.script({"flag": "off"})
    refused(other.worker(timeout=2), "TIMEOUT", "min_hosts")


def test_the_last_host_reloads_without_proc_sys(lab: Lab) -> None:
    def hardened_worker() -> Process:
        script = 'mount -t tmpfs none /proc/sys && exec "$0" shop 20000'
        return last.spawn("unshare", "--mount", "sh", "-c", script, str(SCRATCH / "worker"))

    last, other = lab.make(2, GOSSIP_MAP_FILE="shop.map")
    ready([hardened_worker(), other.worker()], {})
    stop(other.workers)
    last.workers[0].do("put flag on")
    stop(last.workers)

    ready([hardened_worker()], MAP)


def test_the_mark_of_the_last_host_ends(lab: Lab) -> None:
    def reboot(file: Path, _: bytes) -> None:
        note = file.with_name("shop.map.last")
        note.write_bytes(note.read_bytes().replace(BOOT_ID.read_bytes()[:8], b"00000000"))

    def fail_to_save(file: Path, _: bytes) -> None:
        [host] = [host for host in lab.hosts if host.folder == file.parent]
        [worker] = ready([host.worker()], MAP)
        resource.prlimit(worker.pid, resource.RLIMIT_FSIZE, (file.stat().st_size + 100,) * 2)
        assert worker.do(f"try-put large {'x' * 120}")["status"].endswith("WRITES_LOST")
        eventually(
            lambda: BOOT_ID.read_bytes() not in file.with_name("shop.map.last").read_bytes(), "the mark has ended"
        )
        kill([worker])

    ends: list[Callable[[Path, bytes], object]] = [
        Path.write_bytes,
        lambda file, _: file.unlink(),
        reboot,
        fail_to_save,
    ]
    hosts = lab.make(2 * len(ends), GOSSIP_MAP_FILE="shop.map", GOSSIP_MIN_HOSTS="2")
    for end, last, other in zip(ends, hosts[::2], hosts[1::2], strict=True):
        last.variables["GOSSIP_SEEDS"] = other.variables["GOSSIP_SEEDS"] = f"{last.address},{other.address}"
        ready([last.worker(), other.worker()], {})
        stop(other.workers)
        await_mark(last)
        backup = (last.folder / "shop.map").read_bytes()
        last.workers[0].do("put flag on")
        stop(last.workers)
        end(last.folder / "shop.map", backup)
    # The first worker must not bring the mark back for the second.
    for _ in range(2):
        for worker in [host.worker(timeout=2) for host in hosts[::2]]:
            refused(worker, "TIMEOUT", "min_hosts")


@pytest.mark.parametrize("other_network", ["", "172.17.0.1/16"], ids=["without any", "with only its second one"])
def test_a_host_boots_before_its_network(lab: Lab, other_network: str) -> None:
    early, other = lab.make(2, GOSSIP_MAP_FILE="shop.map", GOSSIP_MIN_HOSTS="2")
    network = early.run("ip", "-4", "-brief", "address", "show", "dev", "eth0").split()[2]
    early.run("ip", "address", "flush", "dev", "eth0")
    if other_network:
        early.run("ip", "link", "add", "eth1", "up", "type", "veth", "peer", "name", "eth2")
        early.run("ip", "link", "set", "eth2", "up")
        early.run("ip", "address", "add", other_network, "dev", "eth1")
    shorten_ready_timeout(lab)
    waiting = lab.start(early)
    assert_waiting(waiting)
    early.run("ip", "address", "add", network, "dev", "eth0")
    refused(early.worker(timeout=4), "TIMEOUT", "min_hosts needs 1 more")
    assert_waiting(waiting)
    ready(lab.start(other) + waiting, {})
    lab.expect_one_pool()
    assert not any(text in worker.log() for worker in waiting for text in ("claim", "declared this node dead"))


def test_a_seed_host_crashes(lab: Lab) -> None:
    lab.size = 2
    first, crashed = lab.make(2)
    ready(lab.start(first, crashed), {})
    lab.expect_one_pool()
    kill(crashed.workers)
    old = list(first.workers)
    eventually(lambda: all(f"host={crashed.address} " in worker.log() for worker in old), "the host is named")
    ready(lab.start(first), {})
    stop(old)
    lab.expect(members_lost=lab.size)
    ready([crashed.worker()], {})
    lab.expect_one_pool()
