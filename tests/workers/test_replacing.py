"""Workers are killed and replaced while a client calls and publishes."""

import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager

from lab import (
    MAP,
    Host,
    Lab,
    Process,
    kill,
    ready,
    stop,
)
from rig.waiting import eventually

# This hint is true while a host has no workers.
HOST_HAS_STOPPED = "check that the seed is running"


class Traffic:
    """Each round of the client has one publication and several calls."""

    def __init__(self, client: Process) -> None:
        self.client = client
        self.rounds = 0
        # The error of each call, or "".
        self.calls: list[str] = []
        # The first publication that each new worker must receive.
        self.owed: dict[Process, int] = {}

    def run(self, has_ended: threading.Event) -> None:
        while not has_ended.wait(0.01):
            self.rounds += 1
            self.calls += self.client.do(f"work {self.rounds}")["calls"]

    def admit(self, workers: list[Process]) -> None:
        """Waits until new workers are ready, and have had a whole round."""
        ready(workers, MAP)
        first = self.rounds + 1
        self.owed |= dict.fromkeys(workers, first)
        eventually(lambda: self.rounds > first, "the client continues")

    def errors(self) -> list[str]:
        return [error for error in self.calls if error]


@contextmanager
def under_traffic(lab: Lab) -> Iterator[tuple[list[Host], Traffic]]:
    """Starts three hosts at once, and a client on a fourth. No worker may miss a publication."""
    *hosts, other = lab.make(others=1, GOSSIP_MAP_FILE="shop.map", GOSSIP_MIN_HOSTS="2")
    ready(lab.start(*hosts), {})
    [client] = ready([other.worker()], {})
    client.do("put flag on")
    lab.expect_one_pool(map=MAP)
    traffic, has_ended = Traffic(client), threading.Event()
    with ThreadPoolExecutor() as threads:
        running = threads.submit(traffic.run, has_ended)
        try:
            yield hosts, traffic
        finally:
            has_ended.set()
            running.result()
    lab.expect_one_pool(map=MAP, last=traffic.rounds, gaps=0)
    for worker in lab.processes:
        assert worker.latest["first"] <= traffic.owed.get(worker, 1), f"{worker} has missed publications"
    print(f"{len(traffic.errors())} of {len(traffic.calls)} calls failed; {traffic.rounds} publications")


def test_kills_of_the_lowest_port(lab: Lab) -> None:
    lab.size = 8
    killed = []
    with under_traffic(lab) as (hosts, traffic):
        lab.assert_quiet()
        for host in hosts * (5 if lab.is_full else 1):
            victim = min(host.workers, key=lambda worker: worker.state()["port"])
            killed.append(victim.state()["name"])
            kill([victim])
            traffic.admit([host.worker()])
    assert traffic.client.state()["deaths"] == len(killed)
    for error in traffic.errors():
        assert any(name in error for name in killed), error
    # Several calls can fail at a killed worker before its crash is proved.
    failed_calls = [f"keep failing pool=1 member={name} " for name in killed]
    lab.assert_quiet(*failed_calls)
    stop(lab.workers)
    lab.assert_quiet(HOST_HAS_STOPPED, *failed_calls)


def test_recycling_reloading_and_scaling_down(lab: Lab) -> None:
    with under_traffic(lab) as (hosts, traffic):
        for host in hosts * (5 if lab.is_full else 1):
            stop(host.workers[:1])
            traffic.admit([host.worker()])
        # A server's reload on SIGHUP may start the new workers before, while or after the old ones end.
        for host in hosts[:1] * 2:
            old = list(host.workers)
            traffic.admit(lab.start(host))
            stop(old)
        new = lab.start(hosts[1])
        stop(hosts[1].workers)
        traffic.admit(new)
        stop(hosts[2].workers)
        traffic.admit(lab.start(hosts[2]))
        stop(worker for host in hosts for worker in host.workers[:-1])
    assert not traffic.errors(), traffic.errors()
    lab.expect(deaths=0)
    stop(lab.workers)
    lab.assert_quiet(HOST_HAS_STOPPED)


def test_overlapping_reloads_without_a_file(lab: Lab) -> None:
    """The second reload finds the map only on the high ports."""
    [host] = lab.make(1)
    ready(lab.start(host), {})[0].do("put flag on")
    lab.expect_one_pool(map=MAP)
    for _ in range(2):
        old = list(host.workers)
        ready(lab.start(host), MAP)
        stop(old)
    lab.expect_one_pool()
    lab.assert_quiet()
    stop(lab.workers, may_be_lost=True)


def test_a_clean_stop_after_kills(lab: Lab) -> None:
    """The last worker has no reason to suspect the network."""
    hosts = lab.make(GOSSIP_MAP_FILE="shop.map")
    ready(lab.start(*hosts), {})
    lab.expect_one_pool()
    kill(host.seed_holder() for host in hosts)
    lab.expect_one_pool(deaths=len(hosts))
    stop(lab.workers[1:])
    lab.expect_one_pool()
    [last] = lab.workers
    attempts = last.state()["rejoins_failed"]
    eventually(lambda: last.state()["rejoins_failed"] >= attempts + 4, "it has tried its seeds again")
    stop([last])
    lab.assert_quiet(HOST_HAS_STOPPED)
