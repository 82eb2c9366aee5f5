"""Waits that another thread ends, and connections that take no longer than they may."""

import signal
import socket
import threading
from collections.abc import Callable, Iterator
from time import monotonic
from typing import Any

import gossip
import pytest
from conftest import MakeNode
from support import DEADLINE, pool_config

HOUR = 3600.0


@pytest.fixture
def stuck() -> Iterator[tuple[str, int]]:
    """Where connections are neither taken in nor refused, because the queue is full."""
    with socket.socket() as listening:
        listening.bind(("127.0.0.1", 0))
        listening.listen(0)
        waiting = []
        for _ in range(16):
            waiting.append(socket.socket())
            waiting[-1].settimeout(0.1)
            if waiting[-1].connect_ex(listening.getsockname()) != 0:
                break
        yield listening.getsockname()
        for client in waiting:
            client.close()


def accept(node: gossip.Gossip) -> None:
    with node.listen_tcp() as listener:
        listener.accept()


def accept_shared(node: gossip.Gossip, timeout: float | None = None) -> None:
    with node.listen_tcp() as listener, listener.share() as shared:
        shared.settimeout(timeout)
        shared.accept()


WAITS: list[Callable[[gossip.Gossip, gossip.Pool, Any], object]] = [
    lambda node, pool, silent: pool.join([silent], timeout=HOUR),
    lambda node, pool, silent: pool.ping(silent, timeout=HOUR),
    lambda node, pool, silent: pool.doctor(silent, timeout=HOUR),
    lambda node, pool, silent: pool.wait_for(2),
    lambda node, pool, silent: pool.messages().get(),
    lambda node, pool, silent: accept(node),
    lambda node, pool, silent: accept_shared(node),
    lambda node, pool, silent: accept_shared(node, 2 * DEADLINE),
]


@pytest.mark.parametrize("wait", WAITS)
def test_another_thread_ends_a_wait(wait: Callable[..., object], node: gossip.Gossip, silent: socket.socket) -> None:
    pool = node.register_pool(pool_config())
    request, ended = gossip.Interrupt(), []

    def serve() -> None:
        with request, pytest.raises(gossip.InterruptError):
            wait(node, pool, silent.getsockname())
        ended.append(True)
        # The thread is free for the next request.
        pool.wait_for(1, timeout=DEADLINE)

    thread = threading.Thread(target=serve)
    thread.start()
    thread.join(0.02)
    request.set()
    thread.join(DEADLINE)

    assert ended and not thread.is_alive() and request.is_set()


def test_a_shared_listener_with_a_timeout_accepts_under_an_interrupt(node: gossip.Gossip) -> None:
    with node.listen_tcp() as listener, listener.share() as shared, gossip.Interrupt():
        shared.settimeout(0.01)
        with pytest.raises(TimeoutError):
            shared.accept()
        shared.settimeout(DEADLINE)
        with socket.create_connection(node.address) as client:
            client.sendall(b"hello")
            with shared.accept()[0] as connection:
                assert connection.recv(5) == b"hello"


def test_steady_events_do_not_hide_an_interrupt(node: gossip.Gossip) -> None:
    pool = node.register_pool(pool_config(map_size=1 << 20))
    request, checks = gossip.Interrupt(), []

    def causes_an_event(pool: gossip.Pool) -> bool:
        checks.append(True)
        pool.map["key"] = b"%d" % len(checks)
        return len(checks) == 3

    request.set()
    with request, pytest.raises(gossip.InterruptError):
        pool.wait_for(causes_an_event)


def test_an_interrupted_request_starts_no_migration_or_doctor(node: gossip.Gossip) -> None:
    pool = node.register_pool(pool_config(keys=[b"o" * 32]))
    request, steps = gossip.Interrupt(), list[gossip.MigrationProgress]()
    request.set()

    with request:
        with pytest.raises(gossip.InterruptError):
            pool.migrate(key=b"n" * 32, progress=steps.append)
        with pytest.raises(gossip.InterruptError):
            pool.doctor(node.address)

    assert not steps and pool.keyring.keys() == [b"o" * 32]


def test_an_interrupt_leaves_calls_alone_that_need_not_wait(node: gossip.Gossip) -> None:
    pool = node.register_pool(pool_config())
    request, events, messages = gossip.Interrupt(), pool.events(), pool.messages()
    request.set()

    with request:
        with pytest.raises(TimeoutError):
            messages.get(0)
        node.shutdown()
        assert list(events)[-1] == gossip.PoolEnded(pool_id=1)


def test_the_timeout_of_a_signal_handler_ends_wait_for(node: gossip.Gossip) -> None:
    def expire(number: int, frame: object) -> None:
        raise TimeoutError("the alarm")

    pool = node.register_pool(pool_config())
    before = signal.signal(signal.SIGALRM, expire)
    try:
        with pytest.raises(TimeoutError, match="the alarm"):
            signal.setitimer(signal.ITIMER_REAL, 0.1)
            pool.wait_for(2, timeout=DEADLINE)
    finally:
        signal.setitimer(signal.ITIMER_REAL, 0)
        signal.signal(signal.SIGALRM, before)


def test_interrupts_can_be_nested_and_do_not_keep_a_node_open(make_node: MakeNode) -> None:
    outer, inner = gossip.Interrupt(), gossip.Interrupt()
    other = make_node("b").register_pool(pool_config())
    gone = other.events(gossip.MemberLeft)
    with outer:
        with make_node("a") as node:
            pool = node.register_pool(pool_config())
            pool.join([other.local_node], timeout=DEADLINE)
            with inner:
                inner.set()
                with pytest.raises(gossip.InterruptError):
                    pool.wait_for(3)
            pool.wait_for(2, timeout=DEADLINE)
            outer.set()
        assert node.closed

    assert not gone.get(DEADLINE).failed


def test_a_dial_has_one_timeout_for_everything(stuck: tuple[str, int]) -> None:
    begun = monotonic()

    with pytest.raises(TimeoutError):
        gossip.dial(stuck, timeout=0.3)

    # poll(2) waits for whole milliseconds.
    assert 0.299 <= monotonic() - begun < 20


def test_a_dial_can_be_ended(stuck: tuple[str, int]) -> None:
    request = gossip.Interrupt()
    timer = threading.Timer(0.1, request.set)
    timer.start()

    with request, pytest.raises(gossip.InterruptError):
        gossip.dial(stuck, timeout=HOUR)

    timer.join()
