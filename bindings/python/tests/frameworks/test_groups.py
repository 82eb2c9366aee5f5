"""A channel layer subscribes only to what its own consumers need."""

import asyncio
import re
from typing import Any

import gossip
import pytest
from support import DEADLINE, config, eventually, need

from frameworks.deployment import Deployment
from frameworks.deployment import deployment as deployment
from frameworks.test_channels import LOST, MakeLayer, numbered, received, run
from frameworks.test_channels import make_layer as make_layer


def metric(layer: Any, name: str) -> int:
    (value,) = re.findall(rf"(?m)^gossip_pool_{name}{{.*}} (\d+)$", layer._processes.get().node.pool().metrics())
    return int(value)


def test_a_message_reaches_only_the_processes_that_want_it(make_layer: MakeLayer) -> None:
    member, bystander, sender = make_layer(), make_layer(), make_layer()
    channel, other = run(member.new_channel()), run(bystander.new_channel())
    run(member.group_add("room", channel))
    # One name begins with the other.
    run(bystander.group_add("roo", other))
    run(bystander.group_add("room.2", other))

    run(sender.group_send("room", numbered(1)))
    run(sender.send(channel, numbered(2)))
    run(sender.send(other, numbered(3)))

    assert received(member, channel, 2) == [numbered(1), numbered(2)]
    assert run(bystander.receive(other)) == numbered(3)
    eventually(lambda: metric(bystander, "publications_received_total") == 1)


@pytest.mark.parametrize("adder", ["owner", "sender", "third"])
def test_a_message_that_is_sent_after_group_add_arrives(make_layer: MakeLayer, adder: str) -> None:
    layers = {name: make_layer() for name in ("owner", "sender", "third")}
    owner, sender = layers["owner"], layers["sender"]

    async def main() -> None:
        channel = await owner.new_channel()
        for number in range(20):
            # These teach the sender to leave out what the owner doesn't want.
            for _ in range(10):
                await sender.group_send(f"room{number}x", numbered(-1))
            await layers[adder].group_add(f"room{number}", channel)
            await sender.group_send(f"room{number}", numbered(number))
            assert await owner.receive(channel) == numbered(number)

    run(main())


def test_groups_that_empty_leave_no_subscription(make_layer: MakeLayer, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("gossip.contrib._layer_process.SWEEP", 0.01)
    layer, brief, other = make_layer(), make_layer(group_expiry=0), make_layer()
    channel, last = run(layer.new_channel()), run(layer.new_channel())
    idle = metric(layer, "subscriptions")

    async def main() -> None:
        for number in range(200):
            await layer.group_add(f"room{number}", channel)
        await layer.group_add("room0", last)
        for number in range(200):
            await (layer if number % 2 else other).group_discard(f"room{number}", channel)
        await brief.group_add("room", await brief.new_channel())

    run(main())
    eventually(lambda: metric(layer, "subscriptions") == idle + 1 and metric(brief, "subscriptions") == idle)
    run(other.group_send("room0", numbered(1)))
    assert run(layer.receive(last)) == numbered(1)
    run(other.flush())
    eventually(lambda: metric(layer, "subscriptions") == idle)


def test_a_group_that_keeps_emptying_gets_each_message_once(
    make_layer: MakeLayer, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("gossip.contrib._layer_process.SWEEP", 0.0005)
    layer, sender = make_layer(), make_layer()

    async def main() -> None:
        channel = await layer.new_channel()
        for number in range(100):
            await layer.group_add("room", channel)
            await sender.group_send("room", numbered(number))
            assert await layer.receive(channel) == numbered(number)
            await layer.group_discard("room", channel)
            await asyncio.sleep(number % 4 / 1000)

    run(main())


def test_group_add_does_not_wait_for_a_process_that_has_ended(
    make_layer: MakeLayer, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("gossip.contrib._layer_process.ADD_TIMEOUT", 2 * DEADLINE)
    layer, ended = make_layer(), make_layer()
    run(layer.start())
    channel = run(ended.new_channel())
    run(ended.close())

    assert run(layer.group_add("room", channel)) is None


def test_a_consumer_that_was_added_late_is_told(make_layer: MakeLayer, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("gossip.contrib._layer_process.ADD_TIMEOUT", 0.01)
    slow, other = make_layer(), make_layer()
    channel = run(slow.new_channel())
    run(slow.group_add("gossip.lost", channel))

    with slow._processes.get()._groups._lock:
        run(other.group_add("room", channel))

    assert run(slow.receive(channel)) == LOST
    run(other.group_send("room", numbered(1)))
    assert run(slow.receive(channel)) == numbered(1)


def test_a_loss_is_reported_once_for_all_groups(
    make_layer: MakeLayer, deployment: Deployment, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr("gossip.contrib._losses.GATHER", 1.0)
    layer = make_layer()
    channel = run(layer.new_channel())
    for group in ["gossip.lost", *map(str, range(50))]:
        run(layer.group_add(group, channel))
    with gossip.Gossip(config("crashing")) as node:
        pool = node.register_pool(deployment.pool_config())
        pool.publish("channels:asgi:group/0/other", need("msgpack").packb(numbered(1)))
        assert run(layer.receive(channel)) == numbered(1)
        node.shutdown()

    assert run(layer.receive(channel)) == LOST
    run(layer.close())
    assert caplog.text.count("messages from other processes may have been lost") == 1
