"""Worker processes that share a listener."""

import multiprocessing
import os
import select
import signal
import socket
import sys
import warnings
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, contextmanager
from multiprocessing import resource_sharer
from pathlib import Path
from typing import Any

import gossip
import pytest
from conftest import MakeNode
from rig.process import Process
from support import DEADLINE, PYTHONPATH, eventually, need, pool_config

from servers import workers
from servers.test_servers import get_many, thread

METHODS = ("fork", "spawn", "forkserver")


@contextmanager
def two_workers(
    work: Callable[[gossip.SharedListener], None], shared: gossip.SharedListener, method: str
) -> Iterator[list[Any]]:
    context: Any = multiprocessing.get_context(method)
    processes = [context.Process(target=work, args=(shared,)) for _ in range(2)]
    with warnings.catch_warnings():
        # A fork of a process with threads, which is what is tested.
        warnings.simplefilter("ignore", DeprecationWarning)
        for process in processes:
            process.start()
    try:
        yield processes
    finally:
        for process in processes:
            process.join(DEADLINE)
        late = [process for process in processes if process.exitcode is None]
        for process in late:
            process.kill()
        assert not late


def ask(connection: socket.socket) -> int:
    connection.sendall(b"who?\n")
    with connection.makefile("rb") as lines:
        return int(lines.readline())


@pytest.mark.parametrize("method", METHODS)
def test_workers_share_a_listener(gossiping: gossip.Gossip, method: str) -> None:
    with gossiping.listen(0x0101) as listener, listener.share() as shared:
        assert (shared.id, shared.address, shared.getsockname()) == (
            0x0101, gossiping.address, gossiping.address,
        )  # fmt: skip
        with two_workers(workers.accepting, shared, method) as processes:
            for _ in range(5):
                # Each worker serves one connection at a time, so two take both of them.
                with (
                    gossip.dial(gossiping.address, 0x0101, timeout=DEADLINE) as one,
                    gossip.dial(gossiping.address, 0x0101, timeout=DEADLINE) as other,
                ):
                    one.settimeout(DEADLINE)
                    other.settimeout(DEADLINE)
                    assert {ask(one), ask(other)} == {process.pid for process in processes}
            listener.close()
        assert [process.exitcode for process in processes] == [0, 0]


@pytest.mark.parametrize("work", [workers.serving, workers.serving_by_asyncio], ids=lambda work: work.__name__)
def test_workers_serve_with_coroutines(node: gossip.Gossip, work: Callable[[gossip.SharedListener], None]) -> None:
    with node.listen(0x0101) as listener, listener.share() as shared:
        with two_workers(work, shared, "forkserver") as processes:
            for _ in range(10):
                with gossip.dial(node.address, 0x0101, timeout=DEADLINE) as connection:
                    connection.settimeout(DEADLINE)
                    assert ask(connection) in {process.pid for process in processes}
            listener.close()
        assert [process.exitcode for process in processes] == [0, 0]


def test_a_shared_listener_is_a_socket_like_others(node: gossip.Gossip, request: pytest.FixtureRequest) -> None:
    # To send a socket, multiprocessing starts a server.
    request.addfinalizer(resource_sharer.stop)
    with node.listen(0x0101) as listener, listener.share() as shared:
        shared.settimeout(0.01)
        with pytest.raises(TimeoutError):
            shared.accept()
        shared.setblocking(False)
        with pytest.raises(BlockingIOError):
            shared.accept()
        shared.settimeout(DEADLINE)
        with gossip.dial(node.address, 0x0101, timeout=DEADLINE) as dialled:
            accepted, address = shared.accept()
            assert address == dialled.getsockname() and accepted.gettimeout() is None
            assert not accepted.get_inheritable()
            accepted.close()
        here, there = multiprocessing.Pipe()
        with here, there:
            here.send(shared)
            with there.recv() as received, gossip.dial(node.address, 0x0101, timeout=DEADLINE):
                assert (received.id, received.address) == (shared.id, shared.address)
                # Each waits as it likes, though both are one open file.
                shared.setblocking(True)
                received.setblocking(False)
                assert select.select([received], [], [], DEADLINE)[0] == [received]
                received.accept()[0].close()
                with pytest.raises(BlockingIOError):
                    received.accept()
                with thread(lambda: shared.accept()[0].close()):
                    gossip.dial(node.address, 0x0101, timeout=DEADLINE).close()
                shared.setblocking(True)
                with pytest.raises(BlockingIOError):
                    received.accept()
        listener.close()
        assert list(shared) == []


def test_a_descriptor_can_be_passed_on(node: gossip.Gossip) -> None:
    with node.listen(0x0101) as listener, listener.share() as shared:
        code = (
            "import gossip, sys\n"
            "for connection, _ in gossip.SharedListener.from_fd(int(sys.argv[1])):\n"
            "    connection.sendall(b'from a child')\n"
            "    connection.close()\n"
        )
        variables = {**os.environ, "PYTHONPATH": PYTHONPATH}
        child = Process(sys.executable, "-c", code, str(shared.fileno()), pass_fds=[shared.fileno()], env=variables)
        with gossip.dial(node.address, 0x0101, timeout=DEADLINE) as connection:
            connection.settimeout(DEADLINE)
            assert connection.makefile("rb").read() == b"from a child"
        listener.close()
        assert child.wait(DEADLINE) == 0


def test_gunicorn_workers_serve_and_the_arbiter_gossips(make_node: MakeNode) -> None:
    need("gunicorn")
    other = make_node("b")
    pool = other.register_pool(pool_config())
    command = [sys.executable, str(Path(__file__).parent / "gunicorn_service.py"), "{}:{}".format(*other.address)]
    server = Process(*command, env={**os.environ, "PYTHONPATH": PYTHONPATH}, own_group=True)
    eventually(lambda: len(pool) == 2)
    get_many(pool.member("web").address)
    assert pool.ping(pool.member("web"), timeout=DEADLINE) > 0
    server.send_signal(signal.SIGTERM)
    assert server.wait(DEADLINE) == 0
    # The end of the block left: no member suspects a failure.
    eventually(lambda: pool.stats().members_left == 1)


@pytest.mark.parametrize("acknowledge", [False, True], ids=["linux", "macos"])
def test_competing_workers_get_each_connection_with_its_address(
    node: gossip.Gossip, monkeypatch: pytest.MonkeyPatch, acknowledge: bool
) -> None:
    monkeypatch.setattr("gossip._port.shared_listener.ACKNOWLEDGE", acknowledge)
    monkeypatch.setattr("gossip._port.shared_listener._ACK_TIMEOUT", 2 * DEADLINE)
    monkeypatch.delattr(socket, "SOCK_SEQPACKET")

    def work(shared: gossip.SharedListener) -> None:
        for connection, address in shared:
            with connection:
                connection.sendall(b"%d" % address[1])

    listener = node.listen(0x0101)
    with listener.share() as shared, ThreadPoolExecutor(3) as threads, listener:
        clients = [gossip.dial(node.address, 0x0101, timeout=DEADLINE) for _ in range(30)]
        running = [threads.submit(work, shared) for _ in range(3)]
        for client in clients:
            client.settimeout(DEADLINE)
            with client, client.makefile("rb") as response:
                assert int(response.read()) == client.getsockname()[1]

    assert [worker.exception() for worker in running] == [None] * 3


def test_connections_stay_queued_while_the_workers_are_replaced(node: gossip.Gossip) -> None:
    with node.listen(0x0101) as listener, ExitStack() as stack:

        def connect() -> Any:
            return stack.enter_context(gossip.dial(node.address, 0x0101, timeout=DEADLINE)).getsockname()

        with listener.share() as old:
            clients = [connect()]
            assert select.select([old], [], [], DEADLINE)[0]
        clients.append(connect())
        with listener.share() as new:
            clients.append(connect())
            new.settimeout(DEADLINE)
            accepted = [new.accept() for _ in clients]
        clients.append(connect())
        listener.settimeout(DEADLINE)
        accepted.append(listener.accept())
        for connection, _ in accepted:
            connection.close()

    assert sorted(peer for _, peer in accepted) == sorted(clients)


@pytest.mark.parametrize("end", ["node", "listener"])
def test_a_share_without_workers_ends_though_its_queue_is_full(node: gossip.Gossip, end: str) -> None:
    with node.listen(0x0101) as listener:
        listener.share().close()
        assert listener._channel
        for _ in range(400):
            gossip.dial(node.address, 0x0101, timeout=DEADLINE).close()
        (node if end == "node" else listener).close()
        listener._channel._feeder.join(DEADLINE)

        assert not listener._channel._feeder.is_alive()
