"""Requests with coroutines give the same results on real and on simulated pools."""

import asyncio
import time
from contextvars import ContextVar
from typing import Any

import gossip
import pytest
from gossip import Message, Refusal, aio
from simulation.test_real_and_simulated import CONFIG, Pools, connect, pools
from support import DEADLINE, config

__all__ = ["pools"]

MIB = 1 << 20


async def echo(request: Message) -> bytes:
    return request.data


async def refusal(pool: aio.Pool, member: str, topic: str) -> Refusal:
    with pytest.raises(gossip.NotTakenError) as caught:
        await pool.request(member, topic, b"", timeout=DEADLINE)
    return caught.value.reason


class Gate:
    """A handler that waits until the test opens it."""

    def __init__(self) -> None:
        self.entered: asyncio.Queue[bytes] = asyncio.Queue()
        self.is_open = False
        self.was_cancelled = False

    async def __call__(self, request: Message) -> bytes:
        self.entered.put_nowait(request.data)
        try:
            # Simulated nodes have different loops, so they can't share an `asyncio.Event`.
            while not self.is_open:
                await asyncio.sleep(0.01)
        except asyncio.CancelledError:
            self.was_cancelled = True
            raise
        return request.data


@pytest.mark.parametrize("keys", [[], [bytes(32)]])
def test_the_handler_gets_a_message_and_the_caller_its_reply(pools: Pools, keys: list[bytes]) -> None:
    async def scenario(a: aio.Pool, b: aio.Pool) -> None:
        def describe(request: Message) -> bytearray:
            return bytearray(f"{request.sender} {request.encrypted} {request.pool_id} {len(request.data)}".encode())

        await connect(a, b)
        async with b.serve("describe", describe), b.serve("é" * 127, echo):
            assert await a.request("b", "describe", b"", timeout=DEADLINE) == f"a {bool(keys)} 1 0".encode()
            assert await b.request("b", "describe", memoryview(b"xy"), timeout=DEADLINE) in (
                b"b True 1 2",
                b"b False 1 2",
            )
            for address in (b.local_node.address, b.local_node.endpoint, f"b/{b.local_node.endpoint}"):
                assert await a.request(address, "é" * 127, b"x", timeout=DEADLINE) == b"x"
            largest = bytes(range(256)) * (MIB // 256)
            assert await a.request(a.member("b"), "é" * 127, largest, timeout=DEADLINE) == largest

    pools.run(scenario, CONFIG.replace(keys=keys, allow_unencrypted=True))


def test_handlers_start_in_order_and_replies_match(pools: Pools) -> None:
    async def scenario(a: aio.Pool, b: aio.Pool) -> None:
        started: list[bytes] = []
        sent = [b"%d" % number for number in range(100)]

        async def last_first(request: Message) -> bytes:
            started.append(request.data)
            await asyncio.sleep((100 - int(request.data)) / 2000)
            return request.data

        await connect(a, b)
        async with b.serve("t", last_first):
            assert await asyncio.gather(*(a.request("b", "t", data, timeout=DEADLINE) for data in sent)) == sent
        assert started == sent

    pools.run(scenario)


def test_a_failed_handler_fails_only_its_request(pools: Pools, caplog: pytest.LogCaptureFixture) -> None:
    async def handler(request: Message) -> Any:
        match request.data:
            case b"raise":
                raise ValueError("no such key")
            case b"reject":
                raise gossip.Rejected("not for \udcff")
            case b"cancel":
                raise asyncio.CancelledError
        return {b"text": "text", b"large": bytes(MIB + 1)}.get(request.data, b"ok")

    async def scenario(a: aio.Pool, b: aio.Pool) -> None:
        await connect(a, b)
        texts = {}
        async with b.serve("t", handler):
            for data in (b"raise", b"reject", b"cancel", b"text", b"large"):
                with pytest.raises(gossip.RequestError) as caught:
                    await a.request("b", "t", data, timeout=DEADLINE)
                assert caught.value.text in str(caught.value)
                texts[data] = caught.value.text
            assert await a.request("b", "t", b"", timeout=DEADLINE) == b"ok"
        assert str(MIB) in texts.pop(b"large")
        assert texts == {
            b"raise": "ValueError: no such key",
            b"reject": "not for \\udcff",
            b"cancel": "the handler was cancelled",
            b"text": "TypeError: the handler must return bytes, not str",
        }
        assert b.stats().callback_errors == 3

    pools.run(scenario)
    logged = [record.exc_info[0] for record in caplog.records if record.name == "gossip.delegate" and record.exc_info]
    assert logged == [ValueError, TypeError, gossip.MessageTooLargeError]


def test_a_request_that_is_not_taken_says_why_and_is_never_handled(pools: Pools) -> None:
    async def scenario(a: aio.Pool, b: aio.Pool) -> None:
        await connect(a, b)
        gate = Gate()
        assert await refusal(a, "c", "t") is Refusal.NO_MEMBER
        assert await refusal(a, "b", "t") is Refusal.UNKNOWN_TOPIC
        async with b.serve("t", gate, limit=1) as server, b.serve("other", echo):
            first = asyncio.ensure_future(a.request("b", "t", b"first", timeout=DEADLINE))
            await gate.entered.get()
            assert await refusal(a, "b", "t") is Refusal.TOPIC_FULL
            assert await a.request("b", "other", b"x", timeout=DEADLINE) == b"x"

            server.close()
            assert server.closed and not await server.drain(0)
            assert await refusal(a, "b", "t") is Refusal.UNKNOWN_TOPIC
            gate.is_open = True
            assert await first == b"first"
        assert gate.entered.empty()

    pools.run(scenario)


def test_requests_beyond_the_tasks_stay_queued_and_can_be_withdrawn(pools: Pools) -> None:
    async def scenario(a: aio.Pool, b: aio.Pool) -> None:
        await connect(a, b)
        gate = Gate()
        with pytest.raises(ValueError, match="tasks"):
            b.serve("t", gate, tasks=0)
        async with b.serve("t", gate, tasks=2):
            calls = [asyncio.ensure_future(a.request("b", "t", bytes([n]), timeout=DEADLINE)) for n in range(5)]
            assert [await gate.entered.get() for _ in range(2)] == [b"\0", b"\1"]
            with pytest.raises((gossip.NotTakenError, TimeoutError)):
                await a.request("b", "t", b"too late", timeout=0.3)
            calls.append(asyncio.ensure_future(a.request("b", "t", b"\5", timeout=DEADLINE)))
            assert gate.entered.empty() and b.stats().served_not_taken <= 1

            gate.is_open = True
            assert await asyncio.gather(*calls) == [bytes([n]) for n in range(6)]
            assert await a.request("b", "t", b"again", timeout=DEADLINE) == b"again"
        assert gate.entered.qsize() == 5

    pools.run(scenario)


def test_a_handler_that_waited_for_its_turn_inherits_no_context_variable(pools: Pools) -> None:
    user = ContextVar("user", default=b"nobody")

    async def log_in(request: Message) -> bytes:
        before = user.get()
        user.set(request.data)
        await asyncio.sleep(0)
        return before

    async def scenario(a: aio.Pool, b: aio.Pool) -> None:
        await connect(a, b)
        async with b.serve("t", log_in, tasks=1):
            calls = [a.request("b", "t", name, timeout=DEADLINE) for name in (b"ada", b"bob", b"cyd")]
            assert await asyncio.gather(*calls) == [b"nobody"] * 3

    pools.run(scenario)


def test_a_rejection_is_counted_but_only_a_crash_is_a_finding(pools: Pools) -> None:
    async def sell(request: Message) -> bytes:
        raise ValueError if request.data else gossip.Rejected("sold out")

    async def scenario(a: aio.Pool, b: aio.Pool) -> None:
        await connect(a, b)
        async with b.serve("t", sell):
            for data, findings in [(b"", set()), (b"crash", {"topic_trouble", "calls_fail"})]:
                for _ in range(4):
                    with pytest.raises(gossip.RequestError):
                        await a.request("b", "t", data, timeout=DEADLINE)
                assert {"topic_trouble", "calls_fail"} & set((await a.doctor("b")).findings) == findings
        assert (a.stats().requests_failed, b.stats().served_failed) == (8, 8)

    pools.run(scenario)


def test_a_timeout_or_a_cancellation_ends_only_the_call(pools: Pools) -> None:
    async def scenario(a: aio.Pool, b: aio.Pool) -> None:
        await connect(a, b)
        gate = Gate()
        async with b.serve("t", gate):
            call = asyncio.ensure_future(a.request("b", "t", b"cancelled", timeout=DEADLINE))
            await gate.entered.get()
            call.cancel()
            with pytest.raises(asyncio.CancelledError):
                await call
            while True:
                # On a slow machine, the time can run out before the request is sent.
                with pytest.raises((TimeoutError, gossip.NotTakenError)) as caught:
                    await a.request("b", "t", b"late", timeout=0.05)
                if caught.type is TimeoutError:
                    break
            gate.is_open = True
            assert await a.request("b", "t", b"next", timeout=DEADLINE) == b"next"
        assert not gate.was_cancelled

    pools.run(scenario)


def test_hooks_and_handlers_can_make_requests_and_a_leaving_caller_gets_its_reply(pools: Pools) -> None:
    replies: list[bytes] = []

    class Asks(aio.Delegate):
        pool: aio.Pool

        async def notify_msg(self, message: Message) -> None:
            replies.append(await self.pool.request("b", "forward", message.data, timeout=DEADLINE))

    delegate = Asks()

    async def scenario(a: aio.Pool, b: aio.Pool) -> None:
        delegate.pool, gate = a, Gate()
        await connect(a, b)
        async with (
            b.serve("forward", lambda request: b.request("b", "slow", request.data, timeout=DEADLINE)),
            b.serve("slow", gate),
        ):
            await b.send_reliable("a", b"hello", timeout=DEADLINE)
            await gate.entered.get()
            leaving = asyncio.ensure_future(a.leave(DEADLINE))
            await asyncio.sleep(0.05)
            gate.is_open = True
            await leaving
            while not replies:
                await asyncio.sleep(0.01)

    pools.run(scenario, a=delegate)
    assert replies == [b"hello"]


def test_a_shutdown_cancels_the_handlers_and_leaves_the_caller_in_doubt(pools: Pools) -> None:
    async def scenario(a: aio.Pool, b: aio.Pool) -> None:
        await connect(a, b)
        gate = Gate()
        server = b.serve("t", gate)
        call = asyncio.ensure_future(a.request("b", "t", b"", timeout=DEADLINE))
        await gate.entered.get()
        await b.shutdown(DEADLINE)
        assert server.closed and await server.drain(DEADLINE) and gate.was_cancelled
        with pytest.raises((ConnectionError, gossip.RequestError)) as caught:
            await call
        assert caught.type is not ConnectionRefusedError
        with pytest.raises(gossip.ClosedError):
            b.serve("t", echo)
        with pytest.raises(gossip.ClosedError):
            await b.request("a", "t", b"")

    pools.run(scenario)


def test_invalid_arguments_are_refused_at_once(pools: Pools) -> None:
    async def scenario(a: aio.Pool) -> None:
        anything: Any = a
        for error, arguments in (
            (TypeError, (None, "t", b"")),
            (ValueError, (("localhost", 1), "t", b"")),
            (TypeError, ("a", b"t", b"")),
            (TypeError, ("a", "t", "text")),
            (ValueError, ("a", "", b"")),
            (ValueError, ("a", "é" * 128, b"")),
            (gossip.MessageTooLargeError, ("a", "t", bytes(MIB + 1))),
        ):
            with pytest.raises(error):
                await anything.request(*arguments)
        with pytest.raises(ValueError, match="limit is 0"):
            a.serve("t", echo, limit=0)
        with pytest.raises(TypeError, match="handler must be a function"):
            anything.serve("t", None)
        for _ in range(2):
            async with a.serve("t", echo):
                with pytest.raises(gossip.RegistrationError):
                    a.serve("t", echo)
                assert await a.request("a", "t", b"x", timeout=DEADLINE) == b"x"

    pools.run(scenario)


def test_a_request_that_expires_behind_a_blocking_handler_is_not_handled() -> None:
    handled = []

    def block(request: Message) -> bytes:
        handled.append(request.data)
        time.sleep(0.3 if request.data == b"slow" else 0)
        return b""

    async def scenario() -> None:
        async with aio.Gossip(config("a")) as node:
            pool = node.register_pool(CONFIG)
            async with pool.serve("block", block):
                slow = asyncio.ensure_future(pool.request("a", "block", b"slow", timeout=DEADLINE))
                late = asyncio.ensure_future(pool.request("a", "block", b"late", timeout=0.1))
                await asyncio.gather(slow, late, return_exceptions=True)
                await pool.request("a", "block", b"last", timeout=DEADLINE)

    asyncio.run(scenario())
    assert handled == [b"slow", b"last"]
