"""The upgrade steps under "Starts and stops". Each test first shows the wait that its step prevents or ends."""

from collections.abc import Iterator
from pathlib import Path

import pytest
from rig.namespaces import SCRATCH
from rig.network import Host, own_names, register_names
from steps import follows
from versions import ENTRIES, KEY, Version, Worker, boot, expect_pool, fill, new, roll, seeds, stop
from versions import released_version as released_version

BOOT_ID = Path("/proc/sys/kernel/random/boot_id")
FULL_STOP = "Check that your deployment can start after a full stop."


@pytest.fixture
def names(old: Version) -> Iterator[None]:
    with own_names():
        yield


def settings(seeds: str, **more: str) -> dict[str, str]:
    return {"GOSSIP_SEEDS": seeds, "GOSSIP_KEY": KEY, "GOSSIP_MAP_FILE": "shop.map", **more}


def start(version: Version, hosts: list[Host], variables: dict[str, str]) -> list[Worker]:
    return [version.worker(host, (), "shop", **variables) for host in hosts]


def upgraded(old: Version, hosts: list[Host], variables: dict[str, str]) -> list[Worker]:
    """Deploys the release, and updates it without a new setting."""
    workers = fill(start(old, hosts, variables))
    roll(workers, **variables)
    return workers


def waiting(hosts: list[Host], variables: dict[str, str]) -> list[Worker]:
    workers = start(new, hosts, variables)
    for worker in workers:
        worker.assert_waiting()
    return workers


def reboot(workers: list[Worker]) -> None:
    """A full stop. With another boot id, the last host loses the mark that would let it restart at once."""
    stop(workers)
    for note in SCRATCH.glob("*/shop.map.last"):
        note.write_bytes(note.read_bytes().replace(BOOT_ID.read_bytes()[:8], b"00000000"))


@follows(FULL_STOP)
@pytest.mark.parametrize("remedy", ["remove them", "the old behaviour"])
def test_half_of_the_seed_hosts_are_retired_or_spare(old: Version, remedy: str) -> None:
    *hosts, retired, spare = boot(4)
    retired.unplug()
    variables = settings(seeds([*hosts, retired, spare]))
    reboot(upgraded(old, hosts, variables))
    stop(waiting(hosts, variables))

    variables |= {"GOSSIP_SEEDS": seeds(hosts)} if remedy == "remove them" else {"GOSSIP_MIN_HOSTS": "1"}

    expect_pool(start(new, hosts, variables))


@follows(FULL_STOP)
@pytest.mark.usefixtures("names")
def test_dns_lists_only_healthy_tasks(old: Version) -> None:
    hosts, variables = boot(2), settings("tasks.shop")
    register_names((host.address, "tasks.shop") for host in hosts)
    reboot(upgraded(old, hosts, variables))
    register_names([])
    workers = waiting(hosts, variables)

    register_names((host.address, "tasks.shop") for host in hosts)

    expect_pool(workers)


def offer(balancer: Host, replicas: list[Host]) -> None:
    """Passes connections to the replicas in turn. Without replicas, the port is closed."""
    targets = ", ".join(f"{index} : {host.address}" for index, host in enumerate(replicas))
    rule = f"th dport 7946 dnat to numgen inc mod {len(replicas)} map {{ {targets} }}" if replicas else ""
    rules = f"""
        flush ruleset
        table ip balancer {{
            chain arriving {{ type nat hook prerouting priority dstnat; {rule}
            }}
            chain leaving {{ type nat hook postrouting priority srcnat; masquerade
            }}
        }}
    """
    balancer.run("nft", "-f", "-", stdin=rules)
    balancer.run("tee", "/proc/sys/net/ipv4/ip_forward", stdin="1")


@follows(FULL_STOP)
@pytest.mark.needs("nft")
def test_the_seed_is_a_load_balancer_that_offers_only_ready_replicas(old: Version) -> None:
    *hosts, balancer = boot(3)
    variables = settings(balancer.address)
    offer(balancer, hosts)
    reboot(upgraded(old, hosts, variables))
    offer(balancer, [])
    stop(waiting(hosts, variables))

    offer(balancer, hosts)

    expect_pool(start(new, hosts, variables))


@follows(FULL_STOP)
def test_the_only_seed_is_gone(old: Version) -> None:
    gone, *hosts = boot(3)
    variables = settings(gone.address)
    seed, *workers = upgraded(old, [gone, *hosts], variables)
    seed.finish()
    gone.unplug()
    reboot(workers)
    stop(waiting(hosts, variables))

    expect_pool(start(new, hosts, settings(seeds(hosts))))


@follows("With two hosts, upgrade while both run.")
def test_two_hosts(old: Version) -> None:
    first, second = hosts = boot(2)
    variables = settings(seeds(hosts))
    reboot(upgraded(old, hosts, variables))

    workers = waiting([first], variables) + start(new, [second], variables)

    expect_pool(workers)


@follows("With two hosts, upgrade while both run.")
def test_one_of_two_hosts_is_down_during_the_upgrade(old: Version) -> None:
    down, running = hosts = boot(2)
    variables = settings(seeds(hosts))
    reboot(fill(start(old, hosts, variables)))
    down.unplug()
    stop(waiting([running], variables))

    workers = start(new, [running], variables | {"GOSSIP_MIN_HOSTS": "1"})

    expect_pool(workers)
    down.plug_in()
    expect_pool(workers + start(new, [down], variables))


@follows("After a full stop, also start the host that stopped last")
@pytest.mark.parametrize("remedy", ["start it", "remove it", "start once with 1"])
def test_the_host_that_stopped_last(old: Version, remedy: str) -> None:
    *others, last = hosts = boot(3)
    variables = settings(seeds(hosts), GOSSIP_MIN_HOSTS="2")
    *stopped_first, stopped_last = upgraded(old, hosts, variables)
    for worker in stopped_first:
        # Only with a new write does a leave wait for a slow member, and so learn that another host keeps running.
        worker.do(f"pool.map.update({ENTRIES!r})")
        worker.finish()
    stopped_last.do("pool.map['tea'] = b'5.00'")
    reboot([stopped_last])
    workers = waiting(others, variables)

    if remedy == "start it":
        expect_pool(workers + start(new, [last], variables), {"tea": b"5.00"})
    else:
        stop(workers)
        variables |= {"GOSSIP_SEEDS": seeds(others)} if remedy == "remove it" else {"GOSSIP_MIN_HOSTS": "1"}
        expect_pool(start(new, others, variables), ENTRIES)


@follows("Start most hosts of a new deployment together.")
def test_a_new_deployment(old: Version) -> None:
    first, second, third = hosts = boot(3)
    variables = settings(seeds(hosts))
    [alone] = start(old, [third], variables)
    expect_pool([alone], {})
    alone.finish()

    workers = waiting([first], variables) + start(new, [second], variables)

    expect_pool(workers, {})


@follows("In Kubernetes and Swarm, keep an explicit `GOSSIP_MIN_HOSTS`")
@pytest.mark.usefixtures("names")
def test_dns_lists_only_the_first_pod(old: Version) -> None:
    first, second = pods = boot(2)
    variables = settings("pods.shop", GOSSIP_MIN_HOSTS="2")
    register_names((pod.address, "pods.shop") for pod in pods)
    reboot(upgraded(old, pods, variables))
    register_names([(first.address, "pods.shop")])
    workers = waiting([first], variables)

    register_names((pod.address, "pods.shop") for pod in pods)

    expect_pool(workers + start(new, [second], variables))


@follows("In Kubernetes and Swarm, keep an explicit `GOSSIP_MIN_HOSTS`")
def test_zero_no_longer_turns_the_wait_off(old: Version) -> None:
    first, _ = hosts = boot(2)
    variables = settings(seeds(hosts))
    reboot(fill([old.worker(first, (), "shop", min_hosts=0, **variables)]))
    worker = new.worker(first, (), "shop", min_hosts=0, **variables)
    worker.assert_waiting()
    worker.finish()

    expect_pool([new.worker(first, (), "shop", min_hosts=1, **variables)])


@follows("To read a map file with `gossip map --app` while all hosts are stopped")
def test_reading_the_map_file_of_a_stopped_host(old: Version) -> None:
    first, _ = hosts = boot(2)
    variables = settings(seeds(hosts))
    reboot(fill(start(old, hosts, variables)))
    command = ("map", "--app", "shop")

    without = new.command(first, *command, **variables)
    assert without.wait() != 0 and "GOSSIP_MIN_HOSTS=1" in without.log(), without.log()
    output = new.command(first, *command, **variables, GOSSIP_MIN_HOSTS="1").finish()

    assert "tea" in output and "4.50" in output, output
