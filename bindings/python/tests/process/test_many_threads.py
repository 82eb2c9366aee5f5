"""Many threads use the same objects at once. `sh tests/python.sh free-threaded` runs this without the GIL."""

import asyncio
import gc
import logging
import socket
import sys
import threading
from collections.abc import Callable, Iterator
from concurrent.futures import Future
from contextlib import suppress

import gossip
import pytest
from conftest import MakeNode
from gossip import aio
from gossip._base.wait import monotonic
from support import DEADLINE, config, eventually, pool_config

from process.test_signals_and_forks import run

pytestmark = pytest.mark.slow


THREADS = 16


@pytest.fixture(autouse=True)
def frequent_switches() -> Iterator[None]:
    """With the GIL, threads would rarely interrupt each other."""
    before = sys.getswitchinterval()
    sys.setswitchinterval(1e-5)
    yield
    sys.setswitchinterval(before)


def together[T](work: Callable[[int], T]) -> list[T]:
    """Starts `work` on all threads at once, with the thread's number. Returns the results, or raises an exception."""
    start = threading.Barrier(THREADS, timeout=DEADLINE)
    results: list[Future[T]] = [Future() for _ in range(THREADS)]

    def one(number: int) -> None:
        try:
            start.wait()
            results[number].set_result(work(number))
        except BaseException as error:
            results[number].set_exception(error)

    # Not an executor, which would wait for ever after a deadlock.
    threads = [threading.Thread(target=one, args=(number,), daemon=True) for number in range(THREADS)]
    for thread in threads:
        thread.start()
    deadline = monotonic() + DEADLINE
    for thread in threads:
        thread.join(max(0.0, deadline - monotonic()))
    return [result.result(0) for result in results]


def pair(make_node: MakeNode) -> tuple[gossip.Pool, gossip.Pool]:
    """Two members with the usual probe times, because busy threads delay the acks."""
    a, b = make_node("a"), make_node("b")
    at_a, at_b = (node.register_pool(gossip.PoolConfig.lan(1, map_size=16 << 20)) for node in (a, b))
    at_b.join([a.address], timeout=DEADLINE)
    at_a.wait_for(2, timeout=DEADLINE)
    return at_a, at_b


FIRST_USE = """
    import sys, sysconfig, threading
    from concurrent.futures import ThreadPoolExecutor

    start = threading.Barrier(16, timeout=50)

    def first_use(number):
        start.wait()
        import gossip

        start.wait()
        for name in gossip.__all__:
            getattr(gossip, name)
        start.wait()
        with gossip.Gossip(gossip.Config(name="a", bind_addr="127.0.0.1", bind_port=0, threads=1)) as node:
            pool = node.register_pool(gossip.PoolConfig.local(1))
            pool.wait_for(1, timeout=50)
            assert len({pool.local_node, pool.explain("a").member}) == 1, repr(pool.stats())

    with ThreadPoolExecutor(16) as threads:
        list(threads.map(first_use, range(16)))
    assert [thread.name for thread in threading.enumerate()].count("gossip-log") == 1
    # PYTHON_GIL=1 turns it on.
    if sysconfig.get_config_var("Py_GIL_DISABLED") and not sys.flags.gil:
        assert not sys._is_gil_enabled()
"""


def test_threads_import_the_package_at_once_and_the_gil_stays_off() -> None:
    ended = run(FIRST_USE, "-W", "error")

    assert (ended.returncode, ended.stderr) == (0, "")


def test_each_caller_gets_its_reply_while_the_collector_runs(make_node: MakeNode) -> None:
    a, b = pair(make_node)

    def work(number: int) -> None:
        for turn in range(100):
            data = f"{number}/{turn}".encode()
            assert a.request("b", "echo", bytearray(data), timeout=DEADLINE) == data
            assert a.call("echo", data, key=data, timeout=DEADLINE).data == data
            a.map[str(number)] = data
            assert a.map[str(number)] == data
            assert [member.name for member in a] == ["a", "b"]
            if turn % 25 == number:
                gc.collect()

    with b.serve("echo", lambda request: request.data, threads=8):
        together(work)

    eventually(lambda: b.map.copy() == {str(number): f"{number}/99".encode() for number in range(THREADS)})


def test_each_message_goes_to_one_reader(make_node: MakeNode) -> None:
    a, b = pair(make_node)
    messages = b.messages()

    def work(number: int) -> list[bytes]:
        read = []
        for turn in range(100):
            a.send_reliable("b", bytes([number, turn]), timeout=DEADLINE)
            read.append(messages.get(timeout=DEADLINE).data)
        return read

    received = sorted(data for read in together(work) for data in read)

    assert received == [bytes([number, turn]) for number in range(THREADS) for turn in range(100)]


def test_no_exception_of_a_handler_goes_uncounted(node: gossip.Gossip, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level(logging.CRITICAL, "gossip.delegate")
    pool = node.register_pool(pool_config())

    def broken(request: gossip.Message) -> bytes:
        raise ValueError

    def work(number: int) -> None:
        for _ in range(100):
            with pytest.raises(gossip.RequestError):
                pool.request("a", "broken", b"", timeout=DEADLINE)

    with pool.serve("broken", broken, threads=THREADS):
        together(work)

    assert pool.stats().callback_errors == THREADS * 100


def test_threads_compete_for_the_id_of_a_pool(node: gossip.Gossip) -> None:
    def work(number: int) -> None:
        for _ in range(50):
            with suppress(gossip.RegistrationError):
                node.register_pool(pool_config())
            for pool in node.pools.values():
                pool.shutdown(DEADLINE)

    together(work)

    # A pool that the node had forgotten without a shutdown would still have the id.
    assert node.register_pool(pool_config()) is node.pool(1)


def test_each_connection_is_accepted_once(node: gossip.Gossip) -> None:
    def work(number: int) -> list[bytes]:
        read = []
        for turn in range(25):
            with gossip.dial(node.address, 0x0101, timeout=DEADLINE) as client:
                client.sendall(bytes([number, turn]))
            with listener.accept()[0] as connection:
                connection.settimeout(DEADLINE)
                read.append(connection.recv(2))
        return read

    with node.listen(0x0101) as listener:
        listener.settimeout(DEADLINE)
        received = sorted(data for read in together(work) for data in read)

    assert received == [bytes([number, turn]) for number in range(THREADS) for turn in range(25)]


def test_threads_that_close_one_listener_close_no_other_socket(node: gossip.Gossip) -> None:
    def work(number: int) -> None:
        for share in shares:
            share.close()
            # This gets the number that has just become free.
            with socket.socket() as other:
                assert other.getsockopt(socket.SOL_SOCKET, socket.SO_TYPE) == socket.SOCK_STREAM
        listener.close()

    listener = node.listen(0x0101)
    shares = [listener.share() for _ in range(200)]
    together(work)


def test_each_thread_runs_a_loop_and_a_node(node: gossip.Gossip) -> None:
    pool = node.register_pool(gossip.PoolConfig.lan(1))

    async def main(number: int) -> None:
        async with aio.Gossip(config(f"n{number}", threads=1)) as own:
            joined = own.register_pool(gossip.PoolConfig.lan(1))
            await joined.join([node.address], timeout=DEADLINE)
            sent = [bytes([number, turn]) for turn in range(25)]
            replies = await asyncio.gather(*(joined.call("echo", data, timeout=DEADLINE) for data in sent))
            assert [reply.data for reply in replies] == sent

    with pool.serve("echo", lambda request: request.data, threads=4):
        together(lambda number: asyncio.run(main(number)))


def test_a_shutdown_by_several_threads_ends_the_calls_of_all_others(make_node: MakeNode) -> None:
    def work(number: int) -> None:
        if number % 4 == 0:
            assert is_busy.wait(DEADLINE)
            return node.shutdown(DEADLINE)
        with suppress(gossip.ClosedError):
            while True:
                pool = node.register_pool(pool_config(number), gossip.Delegate())
                with pool.serve("echo", lambda request: request.data, threads=2), node.events():
                    with suppress(gossip.NotTakenError, gossip.RequestError, ConnectionError):
                        pool.request("a", "echo", b"", timeout=DEADLINE)
                    is_busy.set()
                pool.shutdown(DEADLINE)

    for _ in range(10):
        node, is_busy = make_node("a"), threading.Event()
        together(work)

        assert node.state == "closed"
