"""Requests in the blocking API, and the threads that answer them."""

import gc
import pickle
import sys
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from queue import Queue
from typing import Any

import gossip
import pytest
from conftest import MakeNode
from gossip import Message, Pool, Refusal
from support import DEADLINE, config, eventually

QUIET = gossip.PoolConfig.lan(1, probe_interval=0)
"""Without probes, a slow machine can't make a member look dead."""


@pytest.fixture
def pair(make_node: MakeNode) -> tuple[Pool, Pool]:
    a, b = (make_node(name).register_pool(QUIET) for name in "ab")
    a.join([b.local_node], timeout=DEADLINE)
    for pool in (a, b):
        pool.wait_for(2, timeout=DEADLINE)
    return a, b


@pytest.fixture
def callers() -> Iterator[ThreadPoolExecutor]:
    with ThreadPoolExecutor(4) as executor:
        yield executor


def echo(request: Message) -> bytes:
    return request.data


class Gate:
    """A handler that waits until the test opens it."""

    def __init__(self) -> None:
        self.entered: Queue[bytes] = Queue()
        self.opened = threading.Event()

    def __call__(self, request: Message) -> bytes:
        self.entered.put(request.data)
        assert self.opened.wait(DEADLINE)
        return request.data


def handler_threads() -> list[threading.Thread]:
    return [thread for thread in threading.enumerate() if thread.name.startswith("gossip-handler")]


def test_the_three_kinds_of_error_are_never_caught_for_each_other() -> None:
    kinds = [gossip.RequestError, gossip.NotTakenError, OSError]
    assert [(one, other) for one in kinds for other in kinds if one is not other and issubclass(one, other)] == []
    copy = pickle.loads(pickle.dumps(gossip.RequestError("request failed: why", "why")))
    assert (str(copy), copy.text) == ("request failed: why", "why")


def test_a_stuck_handler_delays_only_its_own_thread(pair: tuple[Pool, Pool], callers: ThreadPoolExecutor) -> None:
    (a, b), gate = pair, Gate()
    with b.serve("slow", gate, threads=3), b.serve("fast", echo):
        calls = [callers.submit(a.request, "b", "slow", b"%d" % number, timeout=DEADLINE) for number in range(3)]
        assert {gate.entered.get(timeout=DEADLINE) for _ in calls} == {b"0", b"1", b"2"}
        assert a.request("b", "fast", b"x", timeout=DEADLINE) == b"x"
        gate.opened.set()
    assert [call.result() for call in calls] == [b"0", b"1", b"2"]
    assert handler_threads() == []


def test_the_thread_survives_every_exception(pair: tuple[Pool, Pool]) -> None:
    a, b = pair

    class Unprintable(Exception):
        def __str__(self) -> str:
            raise ValueError

    def handler(request: Message) -> Any:
        if request.data == b"unprintable":
            raise Unprintable
        return sys.exit(3) if request.data == b"exit" else request.data or None

    with b.serve("t", handler):
        for data, text in (
            (b"exit", "SystemExit: 3"),
            (b"unprintable", "Unprintable"),
            (b"", "TypeError: the handler must return bytes, not NoneType"),
        ):
            with pytest.raises(gossip.RequestError) as caught:
                a.request("b", "t", data, timeout=DEADLINE)
            assert caught.value.text == text
        assert a.request("b", "t", b"x", timeout=DEADLINE) == b"x"


def test_a_coroutine_function_or_no_thread_is_refused(node: gossip.Gossip) -> None:
    async def handler(request: Message) -> bytes:
        return b""

    pool: Any = node.register_pool(QUIET)
    with pytest.raises(TypeError, match="only pools of gossip.aio"):
        pool.serve("t", handler)
    with pytest.raises(ValueError, match="threads is 0"):
        pool.serve("t", echo, threads=0)
    assert handler_threads() == []


def test_hooks_and_handlers_can_make_requests(make_node: MakeNode) -> None:
    replies: Queue[bytes] = Queue()

    class Asks(gossip.Delegate):
        def notify_msg(self, message: Message) -> None:
            replies.put(a.request("b", "forward", message.data, timeout=DEADLINE))

    a, b = make_node("a").register_pool(QUIET, Asks()), make_node("b").register_pool(QUIET)
    b.join([a.local_node], timeout=DEADLINE)
    for pool in (a, b):
        pool.wait_for(2, timeout=DEADLINE)
    with a.serve("echo", echo), b.serve("forward", lambda it: b.request("a", "echo", it.data, timeout=DEADLINE)):
        b.send_reliable("a", b"hello", timeout=DEADLINE)
        assert replies.get(timeout=DEADLINE) == b"hello"


def test_the_end_of_the_block_refuses_what_a_stuck_handler_holds_up(
    pair: tuple[Pool, Pool], callers: ThreadPoolExecutor, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("gossip._pools.request_server.CLOSE_TIMEOUT", 0.01)
    (a, b), gate = pair, Gate()
    with b.serve("t", gate, limit=2) as server:
        first = callers.submit(a.request, "b", "t", b"first", timeout=DEADLINE)
        gate.entered.get(timeout=DEADLINE)
        # One of them fills the topic, so the other's refusal shows that it is queued.
        others = [callers.submit(a.request, "b", "t", b"other", timeout=DEADLINE) for _ in range(2)]
        eventually(lambda: any(call.done() for call in others))
    assert all(isinstance(call.exception(DEADLINE), gossip.NotTakenError) for call in others)
    assert not server.drain(0)
    gate.opened.set()
    assert first.result(DEADLINE) == b"first" and server.drain(DEADLINE) and gate.entered.empty()


def test_a_request_that_expires_in_the_queue_is_not_handled(node: gossip.Gossip, callers: ThreadPoolExecutor) -> None:
    pool, gate = node.register_pool(QUIET), Gate()
    with pool.serve("t", gate), pool.serve("clock", gate):
        callers.submit(pool.request, "a", "t", b"first", timeout=DEADLINE)
        gate.entered.get(timeout=DEADLINE)
        # The second wait outlasts the rounding of the first one's deadline.
        for topic in ("t", "clock"):
            with pytest.raises((TimeoutError, gossip.NotTakenError)):
                pool.request("a", topic, topic.encode(), timeout=0.05)
        gate.opened.set()
        pool.request("a", "t", b"last", timeout=DEADLINE)
    assert b"t" not in gate.entered.queue


def test_an_interrupt_ends_a_request(pair: tuple[Pool, Pool]) -> None:
    (a, b), gate, interrupt = pair, Gate(), gossip.Interrupt()

    def handler(request: Message) -> bytes:
        interrupt.set()
        return gate(request)

    with b.serve("t", handler):
        with interrupt, pytest.raises(gossip.InterruptError):
            a.request("b", "t", b"", timeout=DEADLINE)
        gate.opened.set()


def test_serving_can_begin_before_the_start_and_needs_no_reference() -> None:
    node = gossip.Gossip(config("a"))
    pool = node.register_pool(QUIET)
    pool.serve("t", echo, threads=2)
    gc.collect()
    with node:
        assert pool.request("a", "t", b"x", timeout=DEADLINE) == b"x"
    eventually(lambda: not handler_threads())


def test_the_threads_end_with_the_pool_although_its_shutdown_has_missed_them(node: gossip.Gossip) -> None:
    pool = node.register_pool(QUIET)
    server = pool.serve("t", echo, threads=2)
    # As if `serve` had returned just after another thread's `shutdown` looked for servers.
    pool._core.shutdown(DEADLINE)
    assert server.drain(DEADLINE)


def test_a_handler_can_close_its_server_and_shut_its_node_down(node: gossip.Gossip) -> None:
    pool, done = node.register_pool(QUIET), threading.Event()

    def close(request: Message) -> bytes:
        with server:
            return b"closed"

    def shut_down(request: Message) -> bytes:
        node.shutdown(DEADLINE)
        done.set()
        return b""

    server = pool.serve("close", close)
    assert pool.request("a", "close", b"", timeout=DEADLINE) == b"closed"
    with pytest.raises(gossip.NotTakenError) as caught:
        pool.request("a", "close", b"", timeout=DEADLINE)
    assert caught.value.reason is Refusal.UNKNOWN_TOPIC

    pool.serve("shut down", shut_down)
    with pytest.raises(gossip.ClosedError):
        pool.request("a", "shut down", b"", timeout=DEADLINE)
    assert done.wait(DEADLINE)
    eventually(lambda: not handler_threads())


def test_a_handler_that_refers_to_its_pool_does_not_keep_the_node() -> None:
    def forget_a_node() -> None:
        node = gossip.Gossip(config("a")).start()
        pool = node.register_pool(QUIET)
        pool.serve("t", lambda _: pool.local_node.name.encode())
        assert pool.request("a", "t", b"", timeout=DEADLINE) == b"a"

    with pytest.warns(ResourceWarning, match="unclosed") as warned:
        forget_a_node()
        # A weak reference would stay alive in newer Pythons, because the recorded warning refers to the node.
        eventually(lambda: gc.collect() >= 0 and len(warned))
    eventually(lambda: not handler_threads())
