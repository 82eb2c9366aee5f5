"""Two Django sites of one user have the same generated key, but don't share a pool."""

import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack
from typing import Any

import pytest
from connect.hosts import new_address
from examples.test_examples import ENVIRONMENT
from gossip.contrib._worker_settings import WorkerSettings
from rig.process import Process
from support import DEADLINE, eventually, need

SITE = """
import asyncio, sys
from ast import literal_eval
from django.conf import settings
role, key, config = sys.argv[1], sys.argv[2], literal_eval(sys.argv[3])
layers = {"default": {"BACKEND": "gossip.contrib.channels.GossipChannelLayer", "CONFIG": config}}
settings.configure(SECRET_KEY=key, ROOT_URLCONF="config.urls", CHANNEL_LAYERS=layers)
from channels.layers import get_channel_layer

async def main():
    layer = get_channel_layer()
    if role == "send":
        await layer.group_send("orders", {"type": "order", "text": "from " + key})
    else:
        await layer.group_add("orders", channel := await layer.new_channel())
        print("listening", flush=True)
        while True:
            print((await layer.receive(channel))["text"], flush=True)
    await layer.close()

asyncio.run(main())
"""

Start = Callable[..., Process]


@pytest.fixture
def start() -> Iterator[Start]:
    for package in ("channels", "msgpack"):
        need(package)
    address, _, port = new_address().partition(":")

    def start(role: str, key: str, **changes: Any) -> Process:
        config = {"bind_addr": address, "bind_port": int(port)} | changes
        process = Process(sys.executable, "-c", SITE, role, key, repr(config), stdout="log", env=ENVIRONMENT)
        stack.callback(process.kill)
        if role == "receive":
            eventually(lambda: "listening" in process.log() or process.status() is not None)
        return process

    with ExitStack() as stack:
        yield start


def test_the_second_site_fails_until_it_has_another_port(start: Start) -> None:
    shop = start("receive", "shop")
    for refused in (start("receive", "blog"), start("send", "blog")):
        assert refused.wait(DEADLINE) == 1 and "bind_port" in refused.log()
        assert "another application" in refused.log() and "no encryption key" not in refused.log()
    blog = start("receive", "blog", bind_port=18947)

    assert start("send", "shop").wait(DEADLINE) == start("send", "blog", bind_port=18947).wait(DEADLINE) == 0

    eventually(lambda: "from shop" in shop.log() and "from blog" in blog.log())
    assert "from blog" not in shop.log() and "from shop" not in blog.log()


def test_with_its_own_label_a_site_stays_together_while_its_secret_key_changes(start: Start) -> None:
    servers = [start("receive", key, label="shop") for key in ("old", "new")]

    assert start("send", "new", label="shop").wait(DEADLINE) == 0

    eventually(lambda: all("from new" in server.log() for server in servers))


@pytest.mark.parametrize(
    "settings", [{"keys": [bytes(32)]}, {"allow_unencrypted": True}, {"seeds": ["127.0.0.1:8946"]}, {"label": "own"}]
)
def test_only_a_backend_with_a_generated_key_and_no_seeds_gets_the_label(settings: dict[str, Any]) -> None:
    plain, changed = (WorkerSettings(each, lambda: "site").configs()[1] for each in ({}, settings))

    assert (plain.label, changed.label) == ("site", settings.get("label", ""))
