"""The upgrade steps for the roll, and a rollback."""

from rig.network import Host
from rig.waiting import DEADLINE, eventually
from steps import follows
from versions import ENTRIES, KEY, Version, Worker, boot, expect_pool, fill, folder, new, roll, seeds, stop
from versions import released_version as released_version

LATE = {**ENTRIES, "late": b"1"}


def settings_of(hosts: list[Host]) -> dict[str, str]:
    return {"GOSSIP_KEY": KEY, "GOSSIP_SEEDS": seeds(hosts), "GOSSIP_MAP_FILE": "shop.map"}


def start(version: Version, hosts: list[Host], on: list[Host]) -> list[Worker]:
    for host in on:
        # As after a reboot.
        (folder(host) / "shop.map.last").unlink(missing_ok=True)
    return [version.worker(host, (), "shop", **settings_of(hosts)) for host in on]


def stop_with_late_write(workers: list[Worker]) -> None:
    stop(workers[:-1])
    workers[-1].do("pool.map['late'] = b'1'")
    stop(workers[-1:])


def assert_waiting(workers: list[Worker]) -> None:
    assert [it.ask("pool.wait_ready(2).name") for it in workers] == ["INCOMPLETE"] * len(workers)


@follows("After a full stop, start most of the hosts that ran last")
def test_a_rolling_update_and_then_an_outage_that_needs_the_operator(old: Version) -> None:
    hosts = boot(3)
    workers = fill(start(old, hosts, hosts))
    roll(workers, **settings_of(hosts))
    rolls = [folder(host) / "shop.map.hosts" for host in hosts]
    # Each host on the roll takes more than 30 bytes.
    eventually(lambda: all(it.stat().st_size > 140 for it in rolls), "each host has a roll of three")
    stop(workers[:1])
    for worker in workers[1:]:
        worker.freeze()
    for worker in workers[1:]:
        worker.close()
    workers = start(new, hosts, hosts[:2])
    assert_waiting(workers)

    forget = new.command(hosts[0], "forget", "--app", "shop", "--accept-loss", **settings_of(hosts))

    assert forget.wait(DEADLINE) == 0
    expect_pool(workers)


def test_an_update_after_a_full_stop_waits_for_the_host_that_stopped_last(old: Version) -> None:
    hosts = boot(3)
    stop_with_late_write(fill(start(old, hosts, hosts)))

    workers = start(new, hosts, hosts[:2])
    assert_waiting(workers)

    expect_pool(workers + start(new, hosts, hosts[2:]), LATE)


def test_a_rollback_waits_for_the_host_that_stopped_last_and_voids_the_roll(old: Version) -> None:
    hosts = boot(3)
    stop_with_late_write(fill(start(new, hosts, hosts)))

    workers = start(old, hosts, hosts[:2])
    assert_waiting(workers)
    workers += start(old, hosts, hosts[2:])
    expect_pool(workers, LATE)
    eventually(lambda: not any((folder(host) / "shop.map.behind").exists() for host in hosts), "no host is behind")
    stop(reversed(workers))

    # The roll from before the rollback names only the third host.
    expect_pool(start(new, hosts, hosts[:2]), LATE)
