"""Real nodes for the tests of users."""

import asyncio
import os
import socket
import sys
from pathlib import Path

import gossip
import pytest
from gossip import aio
from gossip.testing import LeakError, cluster
from loops import until
from support import DEADLINE, Recorder, eventually


def test_a_cluster_is_nodes_that_know_each_other() -> None:
    recorders: dict[str, Recorder] = {}

    def delegate(name: str) -> Recorder:
        return recorders.setdefault(name, Recorder())

    with cluster(3, delegate=delegate) as nodes:
        assert [node.node_name for node in nodes] == ["n000", "n001", "n002"]
        assert all(len(node.pool(1)) == 3 for node in nodes)
        nodes[0].pool(1).broadcast(b"hello")
        assert recorders["n002"].wait_for("notify_msg")[0].data == b"hello"
        nodes[1].shutdown()
        eventually(lambda: len(nodes[0].pool(1)) == 2, "the crash is found")

    assert all(node.closed for node in nodes)


def test_a_cluster_of_a_configuration() -> None:
    with cluster(2, gossip.PoolConfig.local(7, keys=[b"k" * 32], require_node_names=True)) as (a, b):
        assert len(a.pool(7)) == len(b.pool(7)) == 2


@pytest.mark.skipif(not Path("/proc/self/fd").exists(), reason="only /proc tells what leaks")
def test_what_is_left_open_is_said() -> None:
    left: list[socket.socket] = []
    with pytest.raises(LeakError, match=r"descriptor \d+ \(socket:") as error, cluster(1):
        left.append(socket.socket())
    assert f"descriptor {left[0].fileno()} " in str(error.value)
    left[0].close()

    with cluster(1, check_leaks=False):
        left[0] = socket.socket()
    left[0].close()


def test_an_error_in_the_block_is_what_comes_out_of_it() -> None:
    with pytest.raises(ZeroDivisionError), cluster(1) as (node,):
        raise ZeroDivisionError
    assert node.closed


def test_clusters_leave_no_descriptor_behind() -> None:
    if not sys.platform.startswith("linux"):
        pytest.skip("only /proc tells what leaks")
    with cluster(2):
        pass
    before = len(os.listdir("/proc/self/fd"))
    for _ in range(3):
        with cluster(2):
            pass
    assert len(os.listdir("/proc/self/fd")) <= before


def test_impossible_clusters_are_refused() -> None:
    with pytest.raises(ValueError, match="count is 0"), cluster(0):
        pass
    with pytest.raises(TypeError, match="count must be int"), cluster("3"):  # type: ignore[arg-type]
        pass


class Inbox(aio.Delegate):
    def __init__(self) -> None:
        self.received: list[tuple[bytes, asyncio.AbstractEventLoop]] = []

    async def notify_msg(self, message: gossip.Message) -> None:
        await asyncio.sleep(0)
        self.received.append((message.data, asyncio.get_running_loop()))


def test_coroutine_hooks_in_a_synchronous_test() -> None:
    inbox = Inbox()
    with cluster(2, delegate=lambda name: inbox, timeout=DEADLINE) as (a, b):
        a.pool(1).send_reliable(b.address, b"hello")
        eventually(lambda: inbox.received)

    assert a.closed and [(data, loop.is_closed()) for data, loop in inbox.received] == [(b"hello", True)]


def test_coroutine_hooks_run_on_the_loop_of_an_asynchronous_test() -> None:
    async def main() -> None:
        inbox = Inbox()
        async with cluster(2, delegate=lambda name: inbox, timeout=DEADLINE) as (a, b):
            await a.pool(1).send_reliable(b.address, b"hello")
            await until(lambda: inbox.received)
        assert a.closed and inbox.received == [(b"hello", asyncio.get_running_loop())]

    asyncio.run(main())
