"""Where messages come from, how and when; and how certain it is that a reliable one arrived.

The same as in `tests/c/messages.c`, and what only Python has.
"""

import asyncio
import pickle
import socket
import threading
from collections.abc import Callable, Iterator
from contextlib import closing
from datetime import UTC, datetime, timedelta
from types import SimpleNamespace

import gossip
import pytest
from conftest import MakeNode
from gossip import Delivery, Message, NotTakenError, Refusal, aio
from gossip._values.events import event
from loops import Main
from support import DEADLINE, config, eventually, pool_config

KEY = b"sixteen bytes of"


def is_from_blue(pool: gossip.Pool, message: Message, reliable: bool, encrypted: bool) -> None:
    """What every message of blue tells."""
    assert (message.sender, message.pool_id) == ("blue", pool.id)
    assert (message.reliable, message.encrypted) == (reliable, encrypted)
    assert message.source[0] == "127.0.0.1"
    assert message.received > 0
    since = datetime.now(UTC) - pool.wall_clock(message.received)
    # It came within the last minutes.
    assert timedelta(seconds=-5) <= since <= timedelta(minutes=10)


@pytest.mark.parametrize("keys", [(), (KEY,)])
def test_messages_say_where_they_come_from(make_node: MakeNode, keys: tuple[bytes, ...]) -> None:
    blue, green = make_node("blue"), make_node("green")
    at_blue, at_green = (node.register_pool(pool_config(keys=keys, allow_unencrypted=True)) for node in (blue, green))
    messages = at_green.messages()
    at_blue.join([green.address], timeout=DEADLINE)
    eventually(lambda: len(at_green) == 2)

    sent = at_blue.send_reliable(at_blue.member("green"), b"a letter", timeout=DEADLINE)
    assert sent is Delivery.ACKNOWLEDGED
    letter = messages.get(timeout=DEADLINE)
    assert (letter.data, letter.origin) == (b"a letter", None)
    is_from_blue(at_green, letter, reliable=True, encrypted=bool(keys))

    at_blue.broadcast(b"to all", name="colour", timeout=DEADLINE)
    heard = messages.get(timeout=DEADLINE)
    assert heard.data == b"to all"
    is_from_blue(at_green, heard, reliable=False, encrypted=bool(keys))
    assert heard.origin is not None
    assert (heard.origin.node, heard.origin.sequence, heard.origin.name) == ("blue", 1, b"colour")
    assert heard.origin.instance > 0
    assert heard.received >= letter.received

    assert at_blue.send(green.address, b"again", reliable=True, timeout=DEADLINE) is Delivery.ACKNOWLEDGED
    assert at_blue.send(green.address, b"a datagram") is None
    # Blue takes no messages.
    with pytest.raises(NotTakenError, match="its program does not read messages") as error:
        at_green.send_reliable(blue.address, b"back", timeout=DEADLINE)
    assert error.value.reason is Refusal.UNHEARD
    assert isinstance(error.value, gossip.GossipError) and not isinstance(error.value, OSError)
    copy = pickle.loads(pickle.dumps(error.value))
    assert (str(copy), copy.reason) == (str(error.value), Refusal.UNHEARD)


@pytest.fixture
def deaf() -> Iterator[socket.socket]:
    """Takes connections, and never accepts one."""
    with socket.create_server(("127.0.0.1", 0)) as server:
        yield server


def test_what_is_no_delivery_tells_how_far_it_came(make_node: MakeNode, deaf: socket.socket) -> None:
    pool = make_node("blue").register_pool(pool_config())
    with closing(socket.create_server(("127.0.0.1", 0))) as gone:
        nobody = gone.getsockname()

    with pytest.raises(ConnectionRefusedError):
        pool.send_reliable(nobody, b"x", timeout=DEADLINE)
    with pytest.raises(TimeoutError, match="no answer in time"):
        pool.send_reliable(deaf.getsockname(), b"x", timeout=0.2)


def test_a_peer_that_closes_in_good_order_may_have_it(make_node: MakeNode, deaf: socket.socket) -> None:
    pool = make_node("blue").register_pool(pool_config(enable_compression=False, allow_unencrypted=True))

    def read_and_close() -> None:
        stream, _ = deaf.accept()
        with stream:
            read = b""
            while not read.endswith(b"a letter"):
                read += stream.recv(1)

    reading = threading.Thread(target=read_and_close)
    reading.start()
    assert pool.send_reliable(deaf.getsockname(), b"a letter", timeout=DEADLINE) is Delivery.CLOSED
    reading.join()


def test_coroutines_are_told_the_same(run: Callable[[Main], None]) -> None:
    async def main() -> None:
        async with aio.Gossip(config("blue")) as blue, aio.Gossip(config("green")) as green:
            at_blue, at_green = blue.register_pool(pool_config()), green.register_pool(pool_config())
            messages = at_green.messages()
            await at_blue.join([green.address], timeout=DEADLINE)
            await at_green.wait_for(2, timeout=DEADLINE)
            to = at_blue.member("green")

            assert await at_blue.send_reliable(to, b"one", timeout=DEADLINE) is Delivery.ACKNOWLEDGED
            assert await at_blue.send(to, b"two", reliable=True) is Delivery.ACKNOWLEDGED
            assert await at_blue.send(to, b"three") is None
            one = await messages.get()
            assert (one.data, one.sender, one.reliable) == (b"one", "blue", True)
            assert at_green.wall_clock(one.received) == at_green.sync.wall_clock(one.received)
            with pytest.raises(NotTakenError) as error:
                await at_green.send_reliable(blue.address, b"back", timeout=DEADLINE)
            assert error.value.reason is Refusal.UNHEARD

    run(main)


def test_a_time_before_the_start_is_refused(make_node: MakeNode) -> None:
    pool = make_node("blue").register_pool(pool_config())

    with pytest.raises(ValueError, match="received is -1"):
        pool.wall_clock(-1.0)


@pytest.mark.parametrize("call", ["send_reliable", "ping"])
@pytest.mark.parametrize("with_coroutines", [False, True])
def test_the_time_for_looking_up_a_target_counts(
    monkeypatch: pytest.MonkeyPatch, call: str, with_coroutines: bool
) -> None:
    limits: list[float] = []

    def run(operation: object, timeout: float, progress: None = None) -> object:
        """The core of a pool, in which each operation takes half a second. The first one finds the name."""
        limits.append(timeout)
        clock[0] += 0.5
        return (b"", ("127.0.0.1", 1)) if len(limits) == 1 else 0.0

    async def run_in_loop(pool: object, operation: object, timeout: float, progress: None = None) -> object:
        return run(operation, timeout)

    async def no_member(self: object, target: object) -> object:
        return target

    clock = [100.0]
    arguments = [b""] if call == "send_reliable" else []
    with gossip.Gossip(config("a")) as node:
        pool = node.register_pool(pool_config())
        with monkeypatch.context() as patched:
            patched.setattr("gossip._base.wait.monotonic", lambda: clock[0])
            patched.setattr(pool, "_core", SimpleNamespace(run=run))
            patched.setattr(gossip.BasePool, "_direct", lambda self, target: target)
            patched.setattr(aio.Pool, "_member_or", no_member)
            if with_coroutines:
                there = aio.Pool(pool, SimpleNamespace(run=run_in_loop))  # type: ignore[arg-type]
                asyncio.run(getattr(there, call)("peer.example", *arguments, timeout=2))
            else:
                getattr(pool, call)("peer.example", *arguments, timeout=2)

    assert limits == [2, 1.5]


def test_a_link_local_target_keeps_its_interface(run: Callable[[Main], None]) -> None:
    async def main() -> None:
        async with aio.Gossip(config("a")) as node:
            pool = node.register_pool(pool_config())
            text, peer = "b/[fe80::1%1]:9", (b"b", ("fe80::1%1", 9))
            assert pool.sync._peer(text, DEADLINE) == peer
            assert await pool._peer(text, DEADLINE) == peer

    run(main)


@pytest.mark.parametrize(("interface", "host"), [(1, "fe80::1%1"), (0, "fe80::1")])
def test_the_address_of_a_link_local_peer_keeps_its_interface(node: gossip.Gossip, interface: int, host: str) -> None:
    pool, peer = node.register_pool(pool_config()), ("fe80::1", 9, 0, interface)
    message = event(("notify_msg", 1, (b"", peer, False, None, False, 0.0, None), None))
    state = event(("merge_remote_state", 1, (b"", True, None, peer), None))
    found = pool._core.run(gossip._core.Operation.doctor(f"127.0.0.1:{node.address[1]}"), DEADLINE)

    assert isinstance(message, Message) and isinstance(state, gossip.RemoteState)
    assert message.source == state.source == (host, 9)
    assert gossip.JoinResult._from_core(([peer], [], 0)).joined == ((host, 9),)
    assert gossip.Diagnosis._from_core({**found, "address": peer}).address == (host, 9)
    assert pool._peer(message.source, DEADLINE) == (b"", (host, 9))
