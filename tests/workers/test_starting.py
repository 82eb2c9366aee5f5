"""Workers start while others are outdated, down, frozen or foreign."""

import random
import time

from lab import (
    MAP,
    Host,
    Lab,
    assert_waiting,
    kill,
    ready,
    refused,
    shorten_ready_timeout,
    stop,
)
from rig.network import register_names
from rig.waiting import eventually


def test_an_outdated_host_starts_first(lab: Lab) -> None:
    outdated, second, third, laptop = lab.make(others=1, GOSSIP_MAP_FILE="shop.map")
    ready(lab.start(outdated, second, third), {})
    outdated.script({}, "put flag on", "put old x")
    lab.expect_one_pool(map={"flag": "on", "old": "x"})
    kill(outdated.workers)
    second.script({"flag": "on", "old": "x"}, "delete old", "put flag disabled")
    third.await_saved("disabled")
    kill(lab.workers)

    timeout = shorten_ready_timeout(lab) + 4
    waiting = lab.start(outdated)
    script = outdated.worker(timeout=timeout)
    # The laptop has only the seeds and the key.
    del laptop.variables["GOSSIP_MAP_FILE"]
    visitor = laptop.worker(timeout=timeout)
    refused(script, "TIMEOUT", "most seed hosts", second.address, third.address)
    refused(visitor, "TIMEOUT")
    assert_waiting(waiting)
    # These two ran last, and neither is a majority of them.
    ready(lab.start(second, third) + waiting, {"flag": "disabled"})
    lab.expect_one_pool()

    # The last running host can still replace a worker.
    kill([*second.workers, *third.workers, outdated.seed_holder()])
    ready([outdated.worker()], {"flag": "disabled"})


def test_a_majority_waits_for_the_host_that_stopped_last(lab: Lab) -> None:
    lab.size = 2
    first, second, last = lab.make(GOSSIP_MAP_FILE="shop.map")
    ready(lab.start(first, second, last), {})[0].do("put flag off")
    lab.expect_one_pool(map={"flag": "off"})
    stop(first.workers)
    stop(second.workers)
    last.workers[0].do("put flag on")
    stop(last.workers)
    for file in second.folder.glob("shop.map*"):
        file.unlink()

    timeout = shorten_ready_timeout(lab) + 2
    waiting = lab.start(first, second)
    refused(
        first.worker(timeout=timeout),
        "TIMEOUT",
        "kept running after this host had stopped",
        last.address,
        "GOSSIP_MIN_HOSTS=1",
    )
    assert_waiting(waiting)

    ready(lab.start(last) + waiting, MAP)
    eventually(lambda: not any((it.folder / "shop.map.behind").exists() for it in lab.hosts), "no host is behind")


def test_the_other_hosts_are_down(lab: Lab) -> None:
    """One of them refuses connections, and one is silent."""
    first, second, silent = lab.make()
    silent.namespace.cut_off()
    timeout, begun = shorten_ready_timeout(lab), time.monotonic()
    ready(lab.start(first), {})[0].do("put flag on")
    waited = time.monotonic() - begun
    assert waited >= timeout
    print(f"ready after {waited:.1f} s, with a ready_timeout of {timeout} s")
    lab.expect_one_pool(map=MAP)
    lab.settings = []
    silent.namespace.mend()
    ready(lab.start(second, silent), MAP)
    lab.expect_one_pool()


def test_a_frozen_seed_port_on_this_host(lab: Lab) -> None:
    [host] = lab.make(1)
    ready(lab.start(host), {})[0].do("put flag on")
    lab.expect_one_pool(map=MAP)
    holder = host.seed_holder()
    holder.freeze()
    ready([host.worker()], MAP)[0].do("put flag off")
    holder.resume()
    lab.expect_one_pool(map={"flag": "off"})


def test_a_source_behind_a_slow_link(lab: Lab) -> None:
    """The new worker has the map of a ready neighbour at once. The other host needs 3 s for its first large response."""
    # A new worker goes on without a source that has been silent for a second.
    lab.is_urgent = True
    near, far = lab.make(2, GOSSIP_MAP_FILE="shop.map")
    # Each host becomes ready by itself, and the ready worker doesn't look for the other host.
    [neighbour] = ready([near.worker(GOSSIP_SEEDS=near.address)], {})
    [frozen] = ready([near.worker(GOSSIP_SEEDS=near.address)], {})
    [source] = ready([far.worker(GOSSIP_SEEDS=far.address)], {})
    neighbour.do("put flag on")
    entries = {f"large{number}": random.Random(number).randbytes(2000).hex() for number in range(300)}
    for key, value in entries.items():
        source.do(f"put {key} {value}")
    far.run("tc", "qdisc", "add", "dev", "eth0", "root", "tbf", "rate", "2mbit", "burst", "16k", "latency", "100ms")
    # A seed that answers the join only after the load has ended comes too late (docs/reference/details/start.md).
    # A frozen worker keeps the load open, so that the source gets more than a few milliseconds.
    frozen.freeze()
    begun = time.monotonic()
    found = near.worker().report()["map"]
    print(f"ready after {time.monotonic() - begun:.1f} s")
    assert len(found) == len(entries | MAP), f"the new worker has started with {len(found)} entries"


def test_two_applications(lab: Lab) -> None:
    [host] = lab.make(1, GOSSIP_MAP_FILE="shop.map")
    host.script({}, "put flag on")
    saver = ready([host.worker()], MAP)
    ready(lab.start(host), MAP)
    strangers = [host.worker("blog", GOSSIP_MAP_FILE="blog.map") for _ in range(lab.size)]
    ready([host.worker()], MAP)
    for stranger in strangers:
        refused(stranger, "ADDR_IN_USE", "bind_port", "worker_ports")
    stop(saver)
    refused(host.worker("blog", GOSSIP_BIND=":8946"), "CONFIG", "map_file", "another application")
    stop(ready([host.worker("blog", GOSSIP_BIND=":8946", GOSSIP_MAP_FILE="blog.map")], {}))
    lab.expect_one_pool(map=MAP)


def test_a_headless_service(lab: Lab) -> None:
    """The seed is a name for all pods, ready or not. Each new pod has a new address, and no file."""

    def register(pods: list[Host]) -> None:
        register_names((pod.address, "shop.test") for pod in pods)

    pods = lab.make(6, GOSSIP_SEEDS="shop.test", GOSSIP_MIN_HOSTS="2")
    register(pods[:3])
    ready(lab.start(*pods[:3]), {})[0].do("put flag on")
    lab.expect_one_pool(map=MAP)
    for oldest, pod in enumerate(pods[3:]):
        new = lab.start(pod)
        register(pods[oldest : oldest + 4])
        ready(new, MAP)
        stop(pods[oldest].workers)
        pods[oldest].namespace.cut_off()
    lab.expect_one_pool(map=MAP, deaths=0)

    # A pod with a wrong seed never becomes ready, which halts the update.
    register(pods[3:])
    timeout = shorten_ready_timeout(lab) + 2
    wrong = pods[0]
    wrong.namespace.mend()
    wrong.variables["GOSSIP_SEEDS"] = "shpo.test"
    waiting = lab.start(wrong)
    refused(wrong.worker(timeout=timeout), "TIMEOUT", "min_hosts")
    assert_waiting(waiting)
    assert "shpo.test" in waiting[0].log()
