"""One scrape returns the metrics of all pools, ports and listeners of the workers on a host."""

import asyncio
import re
import shutil
import subprocess
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from typing import Any

import gossip
import pytest
from gossip import aio
from gossip.testing import Simulation
from rig.pausing import freeze
from support import DEADLINE, eventually

from .hosts import Host
from .hosts import host as host

StartWorker = Callable[..., gossip.Gossip]


@pytest.fixture
def worker(host: Host) -> Iterator[StartWorker]:
    """Starts a worker in this process, which also has the pools with these ids."""
    with ExitStack() as stack:

        def start(*further: int, **settings: Any) -> gossip.Gossip:
            config, shop = gossip.connect_config("shop", **settings)
            node = stack.enter_context(gossip.Gossip(config))
            for pool in (shop, *map(shop.further_pool, further)):
                node.register_pool(pool)
            return node

        yield start


def series(text: str) -> list[str]:
    return [line.rpartition(" ")[0] for line in text.split("\n") if line and not line.startswith("#")]


def labelled(node: gossip.Gossip) -> list[str]:
    """The series of `node.metrics()`, with the label `worker`."""
    label = f'worker="{node.address[1]}"'

    def add_label(name: str) -> str:
        if "{" not in name:
            return f"{name}{{{label}}}"
        return (
            re.sub(r'{(pool="\d+")', rf"{{\1,{label}", name) if '{pool="' in name else name.replace("{", f"{{{label},")
        )

    return [add_label(name) for name in series(node.metrics())]


def pools_in(text: str) -> set[tuple[int, int]]:
    """The port and the id of each pool."""
    return {
        (int(port), int(id)) for id, port in re.findall(r'(?m)^gossip_pool_ready{pool="(\d+)",worker="(\d+)"', text)
    }


def test_every_pool_of_every_worker_returns_all_series(worker: StartWorker) -> None:
    nodes = [worker(2), worker(2, 3), worker()]
    for node in nodes:
        node.pools[1].wait_for(3, timeout=DEADLINE)
    third = nodes[1].pools[3]
    with nodes[1].listen_tcp(), nodes[0].packets(), third.serve("view", lambda _: b""):
        third.request(third.local_node, "view", b"", timeout=DEADLINE)

        texts = [pool.all_metrics(timeout=DEADLINE) for node in nodes for pool in node.pools.values()]

        expected = sorted(name for node in nodes for name in labelled(node))
    for text in texts:
        assert sorted(series(text)) == expected
    port = nodes[1].address[1]
    assert f'gossip_listener_dropped_total{{worker="{port}",listener="native"}} 0\n' in texts[0]
    assert f'gossip_pool_topic_calls_total{{pool="3",worker="{port}",topic="view",outcome="replied"}} 1\n' in texts[0]
    described = re.findall(r"(?m)^# HELP (\S+)", texts[0])
    assert len(described) == len(set(described))
    if shutil.which("promtool"):
        command = ["promtool", "check", "metrics"]
        done = subprocess.run(command, input=texts[0], capture_output=True, text=True, check=False)
        # Only the names of memberlist may break the conventions.
        assert done.returncode in (0, 3) and not re.search(r"(?m)^(?!memberlist_).", done.stderr), done.stderr


def test_a_node_that_is_no_worker_reports_only_shared_pools(worker: StartWorker) -> None:
    """Its other pools may belong to other tenants."""
    node = worker(2, allow_unencrypted=True)
    with gossip.Gossip(gossip.Config(name="tool", bind_addr=node.address[0], bind_port=0)) as tool:
        tool.register_pool(gossip.PoolConfig.lan(3))
        for id, pool in node.pools.items():
            tool.register_pool(gossip.PoolConfig.lan(id, label=pool.config.label, allow_unencrypted=True)).join(
                [node.address], timeout=DEADLINE
            )
            pool.wait_for(2, timeout=DEADLINE)

        text = node.pools[1].all_metrics(timeout=DEADLINE)

        assert pools_in(text) == {(each.address[1], id) for each in (node, tool) for id in (1, 2)}


def test_a_pool_that_has_ended_is_left_out(worker: StartWorker) -> None:
    node = worker(2)
    first, second = node.pools[1], node.pools[2]
    second.shutdown()

    assert pools_in(first.all_metrics(timeout=DEADLINE)) == {(node.address[1], 1)}
    with pytest.raises(gossip.ClosedError):
        second.all_metrics()


def test_coroutines_and_simulations_have_it_too(worker: StartWorker) -> None:
    node, pool = worker(2), aio.connect("shop")

    eventually(lambda: (node.address[1], 2) in pools_in(asyncio.run(pool.all_metrics(timeout=DEADLINE))))
    with Simulation(seed=1) as simulation:
        simulated = simulation.spawn_one("a")
        assert pools_in(simulation.wait(simulated.all_metrics())) == {(simulated.local_node.address[1], 1)}


@pytest.mark.slow
def test_a_frozen_worker_hides_no_other(host: Host, worker: StartWorker) -> None:
    frozen = host.script("with pool: print('ready'); sys.stdin.read()")
    frozen.says("ready")
    # The frozen worker has the lowest port, and must stay a member.
    nodes = [worker(2, suspicion_mult=60), worker(2, suspicion_mult=60)]
    nodes[0].pools[1].wait_for(3, timeout=DEADLINE)
    freeze(frozen.process.pid)

    running = {(node.address[1], id) for node in nodes for id in (1, 2)}
    eventually(lambda: pools_in(nodes[0].pools[2].all_metrics()) == running)
    assert len(nodes[0].pools[1]) == 3
