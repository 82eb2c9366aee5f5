"""The channel layer for Django Channels: a real application, and the contract of a layer."""

import asyncio
import pickle
from collections.abc import Awaitable, Callable, Iterator
from typing import Any

import gossip
import pytest
from support import DEADLINE, eventually, need, pool_config

from frameworks.deployment import Deployment
from frameworks.deployment import deployment as deployment

MakeLayer = Callable[..., Any]
LOST = {"type": "gossip.lost"}


@pytest.fixture
def make_layer(deployment: Deployment) -> Iterator[MakeLayer]:
    """Each layer has a node of its own, as if it were in another process."""
    layers = []

    def make(**changes: Any) -> Any:
        settings = changes if "pool" in changes else deployment.settings | changes
        layers.append(need("gossip.contrib.channels").GossipChannelLayer(**settings))
        return layers[-1]

    yield make
    for layer in reversed(layers):
        run(layer.close())


def run(call: Awaitable[Any]) -> Any:
    """Runs a call in a new event loop, as `async_to_sync` does."""
    return asyncio.run(asyncio.wait_for(call, DEADLINE))


def numbered(number: int) -> dict[str, Any]:
    return {"type": "test", "number": number}


def received(layer: Any, channel: str, count: int) -> list[Any]:
    return [run(layer.receive(channel)) for _ in range(count)]


def test_an_application_in_two_servers_a_worker_and_a_command(deployment: Deployment) -> None:
    for package in ("channels", "msgpack", "uvicorn", "websockets"):
        need(package)
    aiohttp = need("aiohttp")
    from frameworks.channels_app import BURST

    first, second, worker = (deployment.start("channels_app.py", role) for role in ("server", "server", "worker"))
    urls = [server.says("at ").removeprefix("at ") for server in (first, second)]

    async def main() -> None:
        async with aiohttp.ClientSession() as session, session.ws_connect(urls[0]) as ann:
            async with session.ws_connect(urls[1]) as ben:
                for sender in (ann, ben):
                    await sender.send_bytes(b"\x00\xff")
                    assert await ann.receive_bytes() == await ben.receive_bytes() == b"\x00\xff"
                await ann.send_str("hello")
                assert await ann.receive_bytes() == b"HELLO"

                assert await asyncio.to_thread(deployment.start("channels_app.py", "command").end) == 0
                for client in (ann, ben):
                    numbers = [int(await client.receive_bytes()) for _ in range(2 * BURST)]
                    # Sorted by sender only, which leaves the order of each.
                    assert sorted(numbers, key=lambda number: number // BURST) == list(range(2 * BURST))

                # A server that stops delivers its last message and raises no alarm, but a killed worker does.
                observer = deployment.observer()
                await asyncio.to_thread(observer.wait_for, 4, timeout=DEADLINE)
                left = observer.events(gossip.MemberLeft)
                second.process.terminate()
                assert await ann.receive_bytes() == b"gone"
            assert not (await asyncio.to_thread(left.get, DEADLINE)).failed
            await ann.send_str("again")
            assert await ann.receive_bytes() == b"AGAIN"
            worker.process.kill()
            assert await ann.receive_bytes() == b"reload"

    run(main())


def test_another_process_changes_groups_and_its_messages_keep_their_order(make_layer: MakeLayer) -> None:
    here, there = make_layer(), make_layer()
    channel = run(here.new_channel())
    large = {"type": "test", "bytes": bytes(1_000_000), "nested": {1: [None, 2.5, "é"]}}

    run(there.group_send("room", numbered(0)))
    run(there.group_add("room", channel))
    run(there.group_send("room", numbered(1)))
    run(there.send(channel, large))
    run(there.group_send("room", numbered(2)))
    run(there.group_discard("room", channel))
    run(there.group_send("room", numbered(3)))
    run(there.send(channel, numbered(4)))
    assert received(here, channel, 4) == [numbered(1), large, numbered(2), numbered(4)]

    run(there.group_add("room", channel))
    run(there.flush())
    run(there.group_send("room", numbered(5)))
    run(there.send(channel, numbered(6)))
    assert run(here.receive(channel)) == numbered(6)
    with pytest.raises(ValueError, match="belongs to another process"):
        run(there.receive(channel))


def test_concurrent_first_messages_keep_their_order(make_layer: MakeLayer) -> None:
    here, there = make_layer(), make_layer()
    channel = run(here.new_channel())
    # Together they don't fit into the log, so some must wait for room.
    messages = [numbered(number) | {"padding": bytes(100_000)} for number in range(100)]

    async def main() -> None:
        await asyncio.gather(*(there.send(channel, message) for message in messages))
        assert [(await here.receive(channel))["number"] for _ in messages] == list(range(100))

    run(main())


def test_a_burst_may_exceed_the_capacity_for_a_second(monkeypatch: pytest.MonkeyPatch) -> None:
    from gossip.contrib import _mailboxes

    now = 0.0
    monkeypatch.setattr(_mailboxes, "monotonic", lambda: now)
    boxes = _mailboxes.Mailboxes(_mailboxes.Limits(lambda _: 2, expiry=60, group_expiry=100), b"lost")
    boxes.add("room", "reader")
    for number in range(5):
        now = number / 5
        boxes.put_group("room", b"%d" % number)
    assert not boxes.offer("reader", b"its sender is told")
    now = 1.0
    boxes.put_group("room", b"too much")

    assert boxes.sweep() == {"full": 1}
    assert [run(boxes.get("reader")) for _ in range(5)] == [b"0", b"1", b"2", b"3", b"4"]


def test_a_full_channel_misses_messages_and_is_told(
    make_layer: MakeLayer, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr("gossip.contrib._mailboxes.BURST", 0)
    layer = make_layer(channel_capacity={"small.*": 2})
    small, large = run(layer.new_channel("small")), run(layer.new_channel())
    for group, channel in [("room", small), ("room", large), ("gossip.lost", small)]:
        run(layer.group_add(group, channel))

    for number in range(5):
        run(layer.group_send("room", numbered(number)))
    with pytest.raises(need("channels.exceptions").ChannelFull):
        run(layer.send(small, numbered(5)))

    assert received(layer, small, 3) == [numbered(0), numbered(1), LOST]
    assert received(layer, large, 5) == [numbered(number) for number in range(5)]
    run(layer.close())
    counts = [record.getMessage().split()[1] for record in caplog.records if "were full" in record.getMessage()]
    assert sum(map(int, counts)) == 3


def test_a_consumer_that_has_crashed_does_not_flood_the_log(
    make_layer: MakeLayer, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr("gossip.contrib._layer_process.SWEEP", 0.001)
    layer = make_layer(expiry=0)
    # Channels doesn't call `disconnect` after an exception, so the channel stays in its groups.
    run(layer.group_add("room", run(layer.new_channel())))
    for number in range(5):
        run(layer.group_send("room", numbered(number)))
        eventually(lambda: not layer._processes.get().boxes.channels() and "had expired" in caplog.text)
    run(layer.close())

    assert [record.args for record in caplog.records if "had expired" in record.getMessage()] == [(1,), (4,)]


def test_limits_may_be_text_from_the_environment(make_layer: MakeLayer) -> None:
    layer = make_layer(expiry="60", group_expiry="100", capacity="10", channel_capacity={"small.*": "2"})
    for prefix in ("small", "large"):
        run(layer.group_add(prefix, channel := run(layer.new_channel(prefix))))
        run(layer.group_send(prefix, numbered(1)))
        assert run(layer.receive(channel)) == numbered(1)
    with pytest.raises(TypeError):
        make_layer(expiry=None)


def test_messages_and_memberships_expire_and_leave_nothing(monkeypatch: pytest.MonkeyPatch) -> None:
    from gossip.contrib import _mailboxes

    now = 0
    monkeypatch.setattr(_mailboxes, "monotonic", lambda: now)
    boxes = _mailboxes.Mailboxes(_mailboxes.Limits(lambda _: 10, expiry=60, group_expiry=100), b"lost")
    for group, channel in [("room", "told"), ("room", "silent"), ("gossip.lost", "told")]:
        boxes.add(group, channel)
    boxes.put_group("room", b"old")
    now = 59
    boxes.put_group("room", b"new")

    now = 60
    assert [run(boxes.get(channel)) for channel in ("silent", "told", "told")] == [b"new", b"new", b"lost"]
    assert boxes.sweep() == {"expired": 2}
    now = 100
    boxes.put_group("room", b"too late")
    with pytest.raises(TimeoutError):
        asyncio.run(asyncio.wait_for(boxes.get("told"), 0.001))
    assert not boxes.channels() and not boxes.sweep()
    assert not boxes._boxes and not boxes._groups


def test_a_cancelled_receive_loses_nothing_and_close_ends_the_others(make_layer: MakeLayer) -> None:
    layer = make_layer()

    async def main() -> None:
        channel = await layer.new_channel()
        cancelled, patient, last = (asyncio.create_task(layer.receive(channel)) for _ in range(3))
        await asyncio.sleep(0)
        await layer.send(channel, numbered(1))
        cancelled.cancel()
        assert await patient == numbered(1)
        await layer.close()
        with pytest.raises(gossip.ClosedError):
            await last

    run(main())


def test_each_message_of_a_named_channel_reaches_one_worker(make_layer: MakeLayer) -> None:
    workers, sender = [make_layer(), make_layer()], make_layer()
    taken: asyncio.Queue[tuple[int, int]] = asyncio.Queue()

    async def work(index: int) -> None:
        while True:
            taken.put_nowait((index, (await workers[index].receive("jobs"))["number"]))

    async def main() -> None:
        for worker in workers:
            await worker.start()
        tasks = [asyncio.create_task(work(index)) for index in range(2)]
        busy, number = set[int](), 0
        while len(busy) < 2 or number < 20:
            await sender.send("jobs", numbered(number := number + 1))
            index, found = await taken.get()
            assert found == number
            busy.add(index)

        await sender.group_add("all", "jobs")
        await sender.group_send("all", numbered(0))
        assert (await taken.get())[1] == 0
        await sender.send("jobs", numbered(-1))
        assert (await taken.get())[1] == -1
        for task in tasks:
            task.cancel()

    run(main())


def test_a_named_channel_holds_messages_until_it_has_a_worker(
    make_layer: MakeLayer, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    sender, worker = make_layer(capacity=3), make_layer(capacity=1)
    run(worker.start())
    with monkeypatch.context() as impatient:
        impatient.setattr("gossip.contrib._named_channels.CALL_TIMEOUT", 0.05)
        for number in range(3):
            run(sender.send("jobs", numbered(number)))
        with pytest.raises(need("channels.exceptions").ChannelFull):
            run(sender.send("jobs", numbered(3)))
        for channel in ("own", "nobody"):
            run(sender.send(channel, numbered(4)))

    assert received(worker, "jobs", 3) == [numbered(number) for number in range(3)]
    # As in the tutorial of Channels.
    assert run(sender.receive("own")) == numbered(4)
    run(sender.close())
    assert "dropped 1 messages for the channel 'nobody'" in caplog.text


def test_a_named_channel_whose_worker_has_crashed_is_not_full(
    make_layer: MakeLayer, deployment: Deployment, monkeypatch: pytest.MonkeyPatch
) -> None:
    sender = make_layer(crash_detection=False)
    run(sender.start())
    crashed = deployment.observer()
    crashed.serve("channels:asgi:jobs", lambda request: b"")
    pool = sender._processes.get().node.pool()
    eventually(lambda: pool.servers("channels:asgi:jobs"))
    # Without a leave, so the sender still lists it.
    crashed.shutdown()
    monkeypatch.setattr("gossip.contrib._named_channels.CALL_TIMEOUT", 0.5)

    run(sender.send("jobs", numbered(1)))
    assert run(make_layer().receive("jobs")) == numbered(1)


def test_a_full_worker_is_reported_to_the_sender(make_layer: MakeLayer) -> None:
    sender, worker = make_layer(), make_layer(capacity=1)
    run(worker.start())
    with pytest.raises(TimeoutError):
        asyncio.run(asyncio.wait_for(worker.receive("jobs"), 0.001))
    run(sender.send("jobs", numbered(1)))

    with pytest.raises(need("channels.exceptions").ChannelFull):
        run(sender.send("jobs", numbered(2)))


def test_a_process_that_no_longer_receives_passes_its_messages_on(
    make_layer: MakeLayer, monkeypatch: pytest.MonkeyPatch
) -> None:
    former, worker = make_layer(), make_layer()
    run(former.start())
    with pytest.raises(TimeoutError):
        asyncio.run(asyncio.wait_for(former.receive("jobs"), 0.001))
    run(former.send("jobs", numbered(1)))
    monkeypatch.setattr("gossip.contrib._named_channels.IDLE", 0)

    assert run(worker.receive("jobs")) == numbered(1)


def test_invalid_input_is_refused_or_logged(
    make_layer: MakeLayer, node: gossip.Gossip, caplog: pytest.LogCaptureFixture
) -> None:
    layer = make_layer(pool=(pool := node.register_pool(pool_config())))
    channel = run(layer.new_channel())
    with pytest.raises(need("channels.exceptions").MessageTooLarge):
        run(layer.send(channel, {"data": bytes(1 << 20)}))
    for name, message in [("a:b", {}), ("room", []), ("room", {"set": {1}})]:
        with pytest.raises(TypeError):
            run(layer.group_send(name, message))

    pool.publish("channels:asgi:processes/nonsense", b"")
    address = layer._processes.get().address
    for data in (pickle.dumps(numbered(0)), b"\x01", b"\x81\x90\x01", need("msgpack").packb(numbered(1))):
        pool.publish(f"channels:asgi:process/{address}/send/{channel}", data)

    assert run(layer.receive(channel)) == numbered(1)
    assert caplog.text.count("dropped an invalid") == 4


def test_the_seed_port_passes_to_the_workers_that_remain(make_layer: MakeLayer, deployment: Deployment) -> None:
    old, new, command = make_layer(name="old"), make_layer(name="new"), make_layer()
    run(old.start())
    assert deployment.observer().wait_ready(DEADLINE)
    channel = run(new.new_channel())
    run(old.close())
    run(command.send(channel, numbered(1)))
    run(command.close())

    assert run(new.receive(channel)) == numbered(1)
    eventually(new._processes.get().node._worker.node._core.holds_seed_port)


def test_a_process_that_finds_no_other_says_so(
    make_layer: MakeLayer, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    layer = make_layer()
    monkeypatch.setattr("gossip.contrib._worker_node.AUDIENCE_TIMEOUT", 0.01)
    for number in range(2):
        run(layer.group_send("room", numbered(number)))

    assert caplog.text.count("no other process was found") == 1
