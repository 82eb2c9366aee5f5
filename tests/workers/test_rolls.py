"""The roll on real disks, the command that ends a wait, and further pools."""

import shutil
from pathlib import Path

import pytest
from lab import KEY
from python_node import COMMAND, Python, environment
from rig.namespaces import SCRATCH
from rig.network import Host, Network
from rig.process import Process
from rig.sandbox import Sandbox
from rig.waiting import DEADLINE, eventually

PRICES = "prices = pool.node.register_pool(pool.config.further_pool(2).replace(map_file=pool.config.map_file + '-2'))"


class Shop:
    """Three hosts that are each other's seeds, with one worker each."""

    def __init__(self) -> None:
        self.hosts = Network().boot(3)
        for host in self.hosts:
            self.folder(host).mkdir()

    def folder(self, host: Host) -> Path:
        return SCRATCH / host.name

    def variables(self, host: Host) -> dict[str, str]:
        seeds = ",".join(it.address for it in self.hosts)
        return {"GOSSIP_SEEDS": seeds, "GOSSIP_KEY": KEY, "GOSSIP_MAP_FILE": str(self.folder(host) / "shop.map")}

    def start(self, *hosts: Host, **variables: str) -> list[Python]:
        """Each worker has the pools `pool` and `prices`."""
        workers = [Python(*host.inside(), **self.variables(host), **variables) for host in hosts]
        for worker in workers:
            worker.do("pool = gossip.connect('shop', ready_timeout=1); pool.start()", PRICES)
        return workers

    def forget(self, host: Host, *words: str) -> Process:
        command = host.inside(*COMMAND, "forget", "--app", "shop", *words)
        return Process(*command, name="gossip forget", env=environment(**self.variables(host)))


def expect_prices(workers: list[Python], tea: bytes | None) -> None:
    both = "[it.map.get('tea') for it in (pool, prices) if it.wait_ready(1).name != 'INCOMPLETE']"
    eventually(lambda: all(it.ask(both) == [tea, tea] for it in workers), f"both pools have {tea!r}")


def set_price(worker: Python, tea: bytes) -> None:
    worker.do(f"pool.map['tea'] = prices.map['tea'] = {tea!r}")


def assert_waiting(workers: list[Python], reason: str) -> None:
    for worker in workers:
        eventually(lambda: reason in worker("pool._core.why_not_ready()"), f"the reason has {reason}")  # noqa: B023
        assert worker("prices.wait_ready(1.5).name, pool.wait_ready(0).name") == ("INCOMPLETE", "INCOMPLETE")


@pytest.fixture
def shop(sandbox: Sandbox) -> Shop:
    """The hosts have stopped in order, and only the last one has the new price."""
    shop = Shop()
    first, second, last = workers = shop.start(*shop.hosts)
    expect_prices(workers, None)
    set_price(first, b"old")
    expect_prices(workers, b"old")
    first.finish()
    second.finish()
    set_price(last, b"new")
    last.finish()
    return shop


def test_forget_needs_its_flag_and_then_releases_all_hosts_and_pools(shop: Shop) -> None:
    first, second, last = shop.hosts
    workers = shop.start(first, second)
    assert_waiting(workers, f"({last.address}), which kept running after this host had stopped")

    refused = shop.forget(first, last.address)
    assert refused.wait(DEADLINE) != 0 and "newer writes" in refused.log() and "--accept-loss" in refused.log()
    assert_waiting(workers[:1], "gossip forget --app shop --accept-loss")

    assert shop.forget(first, last.address, "--accept-loss").wait(DEADLINE) == 0

    expect_prices(workers, b"old")


def test_forget_works_while_no_worker_runs(shop: Shop) -> None:
    first, second, _ = shop.hosts

    assert shop.forget(first, "--accept-loss").wait(DEADLINE) == 0

    expect_prices(shop.start(first), b"old")
    expect_prices(shop.start(second), b"old")


def test_min_hosts_1_on_one_host_releases_all_hosts_and_pools(shop: Shop) -> None:
    first, second, _ = shop.hosts
    waiting = shop.start(second)

    expect_prices(waiting + shop.start(first, GOSSIP_MIN_HOSTS="1"), b"old")


def test_the_folder_of_the_last_host_works_on_another_machine(shop: Shop) -> None:
    first, second, last = shop.hosts
    shutil.rmtree(shop.folder(second))
    shutil.copytree(shop.folder(last), shop.folder(second))

    expect_prices(shop.start(first, second), b"new")


def test_a_host_whose_map_file_was_deleted_or_whose_roll_is_damaged_counts_as_a_new_one(shop: Shop) -> None:
    first, _, last = shop.hosts
    roll = shop.folder(last) / "shop.map.hosts"
    content = roll.read_bytes()
    (shop.folder(last) / "shop.map.last").unlink()

    roll.write_bytes(content[:-1])
    waiting, damaged = shop.start(first, last)
    assert_waiting([waiting], "which kept running")
    assert "the list of the running hosts cannot be used" in damaged.log()
    damaged.finish()

    roll.write_bytes(content)
    (shop.folder(last) / "shop.map").unlink()
    assert_waiting([*shop.start(last), waiting], last.address)
