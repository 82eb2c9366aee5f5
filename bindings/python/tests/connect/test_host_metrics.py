"""One scrape returns the metrics of all workers on a host."""

import asyncio
import re
import shutil
import signal
import subprocess
import threading
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from typing import Any

import gossip
import pytest
from gossip import aio
from gossip.testing import Simulation
from support import DEADLINE, ROOT, eventually, need

from .hosts import Host, never_ready, new_address
from .hosts import host as host

StartWorker = Callable[..., gossip.Pool]
PAGE = ROOT / "docs/start/service-python.md"


@pytest.fixture
def worker(host: Host) -> Iterator[StartWorker]:
    """Starts workers in this process."""
    with ExitStack() as stack:

        def start(delegate: gossip.Delegate | None = None, **settings: Any) -> gossip.Pool:
            config, shop = gossip.connect_config("shop", **settings)
            return stack.enter_context(gossip.Gossip(config)).register_pool(shop, delegate)

        yield start


def port_of(pool: gossip.Pool) -> int:
    return pool.local_node.address[1]


def values(text: str, name: str) -> dict[int, float]:
    """The metric's value for each worker."""
    found = re.findall(rf'(?m)^{name}{{pool="1",worker="(\d+)".*}} (\S+)$', text)
    assert len(found) == len(dict(found))
    return {int(port): float(value) for port, value in found}


def series(text: str) -> list[str]:
    return [line.rpartition(" ")[0] for line in text.split("\n") if line and not line.startswith("#")]


def test_each_worker_of_this_host_has_its_own_series(host: Host, worker: StartWorker) -> None:
    here, there = new_address(), new_address()
    host.set(GOSSIP_SEEDS=f"{here},{there}", GOSSIP_BIND=there)
    other_host = worker()
    host.set(GOSSIP_BIND=here)
    first, second = worker(metric_labels=["worker=mine", "zone=b"]), worker()
    for pool in (first, second, other_host):
        pool.wait_for(3, timeout=DEADLINE)
        pool.wait_ready(DEADLINE)
    topic = 'a"\n# HELP ü\\\u2028'
    with second.serve(topic, lambda _: b""):
        first.request(second.local_node, topic, b"", timeout=DEADLINE)

        text = second.host_metrics(timeout=DEADLINE)

        own = [name.replace(',worker="mine"', "") for name in series(first.metrics())]
        labelled = [(own, first), (series(second.metrics()), second)]
    expected = [name.replace('{pool="1"', f'{{pool="1",worker="{port_of(p)}"') for of, p in labelled for name in of]
    assert sorted(series(text)) == sorted(expected) and 'worker="mine"' in first.metrics()
    assert values(text, "gossip_pool_ready") == {port_of(first): 1, port_of(second): 1}
    assert values(text, "gossip_pool_hosts_missing") == {port_of(first): 0, port_of(second): 0}
    assert (second.stats().requests_replied, first.stats().served_replied) == (0, 0), "scrapes must not count"
    if shutil.which("promtool"):
        done = subprocess.run(["promtool", "check", "metrics"], input=text, capture_output=True, text=True, check=False)
        # 3 means that only the names of memberlist break the conventions.
        assert done.returncode in (0, 3), done.stderr


def test_it_works_before_the_pool_is_ready(host: Host, worker: StartWorker) -> None:
    host.set(**never_ready())
    other, pool = worker(), aio.connect("shop")

    def gauges(name: str) -> list[float]:
        return list(values(asyncio.run(pool.host_metrics(timeout=DEADLINE)), name).values())

    eventually(lambda: gauges("gossip_pool_hosts_missing") == [1, 1])
    assert gauges("gossip_pool_ready") == [0, 0]
    assert port_of(other) in values(pool.sync.host_metrics(timeout=DEADLINE), "gossip_pool_ready")


def test_a_worker_is_not_ready_after_its_leave_or_shutdown(worker: StartWorker) -> None:
    for end in (gossip.Pool.leave, gossip.Pool.shutdown):
        pool = worker(bind_port=0)
        pool.wait_ready(DEADLINE)
        assert 'gossip_pool_ready{pool="1"} 1\n' in pool.metrics()
        end(pool)
        assert 'gossip_pool_ready{pool="1"} 0\n' in pool.metrics()
    with pytest.raises(gossip.ClosedError):
        pool.host_metrics()


def test_a_worker_whose_program_hangs_still_answers(worker: StartWorker) -> None:
    has_begun, may_end = threading.Event(), threading.Event()

    class Hanging(gossip.Delegate):
        def notify_join(self, member: gossip.Member) -> None:
            has_begun.set()
            may_end.wait(DEADLINE)

    hanging, pool = worker(Hanging()), worker()
    pool.wait_for(2, timeout=DEADLINE)
    assert has_begun.wait(DEADLINE)
    text = pool.host_metrics(timeout=DEADLINE)
    may_end.set()

    assert port_of(hanging) in values(text, "gossip_pool_ready")


@pytest.mark.slow
def test_a_frozen_or_killed_worker_is_absent(host: Host, worker: StartWorker) -> None:
    # The frozen worker must stay a member.
    first, second = worker(suspicion_mult=60), worker(suspicion_mult=60)
    program = host.script("with pool: sys.stdin.read()")
    eventually(lambda: len(values(first.host_metrics(), "gossip_pool_ready")) == 3)

    for number in (signal.SIGSTOP, signal.SIGKILL):
        program.process.send_signal(number)
        eventually(lambda: values(first.host_metrics(), "gossip_pool_ready").keys() == {*map(port_of, (first, second))})
        with ThreadPoolExecutor(1) as thread:
            scrape, waits = thread.submit(first.host_metrics), 0
            # Five seconds, in which a pause of this process counts as only one wait.
            while not scrape.done():
                assert (waits := waits + 1) < 50
                time.sleep(0.1)
        scrape.result()


@pytest.mark.slow
def test_the_most_and_longest_topics_fit(worker: StartWorker) -> None:
    busy, pool = worker(metric_labels=["zone=" + "z" * 128]), worker()
    pool.wait_for(2, timeout=DEADLINE)
    for number in range(130):
        with busy.serve(topic := f"{number:-<255}", lambda _: b""):
            busy.request(busy.local_node, topic, b"", timeout=DEADLINE)

    text = pool.host_metrics(timeout=DEADLINE)

    assert len(text) > 2 << 20 and text.count(f'worker="{port_of(busy)}"') == len(series(busy.metrics()))


def test_a_simulated_node_is_the_only_worker_of_its_host() -> None:
    with Simulation(seed=1) as simulation:
        node = simulation.spawn_one("a")

        text = simulation.wait(node.host_metrics())

        assert values(text, "gossip_pool_ready") == {node.local_node.address[1]: 1}


def test_the_route_of_the_manual_serves_them(worker: StartWorker) -> None:
    need("fastapi")
    names: dict[str, Any] = {}
    blocks = re.findall(r"(?s)```python\n(.*?)```", PAGE.read_text())
    exec("".join(block for block in blocks if "@app." in block), names)
    worker(map_file="shop.map")

    eventually(lambda: len(values(asyncio.run(names["metrics"]()).body.decode(), "gossip_pool_ready")) == 2)
