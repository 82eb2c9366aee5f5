"""Jobs reach workers that are busy, or on another host."""

import asyncio
from contextlib import suppress
from typing import Any

import pytest
from support import eventually

from frameworks.deployment import deployment as deployment
from frameworks.test_channels import MakeLayer, numbered, run
from frameworks.test_channels import make_layer as make_layer


def receive_briefly(layer: Any, channel: str) -> None:
    run(layer.start())
    with suppress(TimeoutError):
        asyncio.run(asyncio.wait_for(layer.receive(channel), 0.001))


@pytest.mark.parametrize("has_joined_before", [False, True])
def test_a_sender_becomes_the_seed_that_its_worker_needs(make_layer: MakeLayer, has_joined_before: bool) -> None:
    former, web, worker = (make_layer(seeds=["127.0.0.1"], bind_addr=f"127.0.0.{host}") for host in (1, 1, 2))
    if has_joined_before:
        run(former.start())
        run(web.group_send("room", numbered(0)))
        run(former.close())
    receive_briefly(worker, "jobs")
    run(web.send("jobs", numbered(1)))

    assert run(worker.receive("jobs")) == numbered(1)


def test_a_busy_worker_keeps_its_channel(make_layer: MakeLayer, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("gossip.contrib._named_channels.IDLE", 0)
    worker, command = make_layer(), make_layer()
    receive_briefly(worker, "jobs")
    worker._processes.get().named.tend()
    run(command.send("jobs", numbered(1)))
    run(command.close())

    assert run(worker.receive("jobs")) == numbered(1)


def test_a_channel_is_given_up_after_the_expiry(make_layer: MakeLayer, monkeypatch: pytest.MonkeyPatch) -> None:
    worker = make_layer(expiry=0)
    receive_briefly(worker, "jobs")
    pool = worker._processes.get().node.pool()
    eventually(lambda: pool.servers("channels:asgi:jobs"))
    monkeypatch.setattr("gossip.contrib._named_channels.IDLE", 0)

    eventually(lambda: not pool.servers("channels:asgi:jobs"))


@pytest.mark.parametrize("idle_at_first", [0, 3600])
def test_idle_channels_make_room_for_new_ones(
    make_layer: MakeLayer, monkeypatch: pytest.MonkeyPatch, idle_at_first: float
) -> None:
    monkeypatch.setattr("gossip.contrib._named_channels.IDLE", idle_at_first)
    worker = make_layer(expiry=3600)
    for number in range(40):
        receive_briefly(worker, f"reply{number}")
    monkeypatch.setattr("gossip.contrib._named_channels.IDLE", 0)
    run(make_layer().send("reply39", numbered(1)))

    assert run(worker.receive("reply39")) == numbered(1)
