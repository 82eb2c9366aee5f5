"""A backend prints what is wrong, and nothing else."""

from urllib.request import urlopen

import gossip
import pytest
from gossip.contrib import _mailboxes
from rig.pausing import without_pauses
from support import DEADLINE, need

from frameworks.sites import Site
from frameworks.sites import site as site
from frameworks.test_channels import run

HANDLERS = """
import gossip, logging, sys
from gossip.contrib._worker_node import Role, WorkerNode, pool_or_settings
if sys.argv[1] == "handler":
    logging.basicConfig(format="handled %(message)s")
settings = pool_or_settings(None, {"name": "backend", "key_file": "key", "bind_port": int(sys.argv[2])})
WorkerNode(settings, logging.getLogger("gossip.channels"), lambda: Role.SERVER).pool()
with gossip.Gossip(gossip.Config(name="own", bind_addr="127.0.0.1", bind_port=0)) as node:
    node.register_pool(gossip.PoolConfig.lan(1, key_file="key"))
"""

CHILD = """
import django, multiprocessing
django.setup()
from chat.urls import job
multiprocessing.get_context("fork").Process(target=job).start()
"""


def test_only_the_node_of_a_backend_prints_and_only_without_a_handler(site: Site) -> None:
    site.key_file.chmod(0o660)
    plain, handled = (site.python("-c", HANDLERS, mode, str(site.port)).end()[1] for mode in ("plain", "handler"))

    assert plain.count("the group of the key file") == 1 and " backend-" in plain
    assert [line.split()[0] for line in without_pauses(handled).splitlines()] == ["handled"] * 2


def test_a_command_names_a_wrong_seed(site: Site) -> None:
    status, output = site.command("say", seeds=[f"127.0.0.1:{site.port}"], bind_port=0).end()
    # The pool itself names the seed too, if the command has run for five seconds.
    of_pool = f"cannot join a seed addr=127.0.0.1:{site.port} "
    (line,) = (line for line in without_pauses(output).splitlines() if of_pool not in line)

    assert status == 0 and "no other process was found" in line and str(site.port) in line


def test_a_command_with_a_wrong_key_fails(site: Site) -> None:
    seed = site.stack.enter_context(gossip.Gossip(gossip.Config(bind_addr="127.0.0.1", bind_port=site.port)))
    seed.register_pool(gossip.PoolConfig.lan(1, keys=[bytes(32)]))
    command = site.command("say")

    assert command.end()[0] == 1 and command.says("JoinError.*key")


def test_a_child_that_skips_atexit_reports_its_dropped_jobs(site: Site) -> None:
    assert "dropped 1 messages for the channel 'jobs'" in site.python("-c", CHILD).end()[1]


def test_the_tests_of_a_site_are_quiet(site: Site) -> None:
    status, output = site.python("manage.py", "test", "chat").end()

    assert status == 0 and "Ran 1 test" in output and "gossip" not in without_pauses(output)


def test_a_failed_start_has_a_reason(site: Site) -> None:
    server = site.python("-m", "uvicorn", "--port", "0", "alone:app", key_file="missing.key")

    assert server.says("cannot start the node.*missing.key")


def test_a_server_whose_seed_is_unreachable_warns_and_serves(site: Site) -> None:
    seeds = [f"127.0.0.1:{site.port}"]
    server = site.python("-m", "uvicorn", "--port", "0", "asgi:application", seeds=seeds, bind_port=0)

    with urlopen(f"{server.url()}/say", timeout=DEADLINE) as response:
        assert response.status == 200
    assert server.says(f"cannot join a seed.*{site.port}")


def test_messages_for_a_consumer_that_has_ended_are_no_loss(monkeypatch: pytest.MonkeyPatch) -> None:
    now = 0.0
    monkeypatch.setattr(_mailboxes, "monotonic", lambda: now)
    boxes = _mailboxes.Mailboxes(_mailboxes.Limits(lambda _: 10, expiry=60, group_expiry=100), b"lost")
    for channel in ("a!ended", "a!ended", "a!slow"):
        boxes.put(channel, b"old")
    now = 60
    assert not boxes.sweep()

    boxes.put("a!slow", b"new")
    assert run(boxes.get("a!slow")) == b"new" and boxes.sweep() == {"expired": 1}
    now += _mailboxes.ABANDONED
    assert boxes.sweep() == {"abandoned": 2} and not boxes.sweep()


def test_old_frameworks_are_named(monkeypatch: pytest.MonkeyPatch) -> None:
    channels, socketio = need("gossip.contrib.channels"), need("gossip.contrib.socketio")
    monkeypatch.delattr("channels.layers.BaseChannelLayer.require_valid_channel_name")
    monkeypatch.delattr("socketio.packet.Packet.deconstruct_binary")

    for backend in (channels.GossipChannelLayer, socketio.GossipManager, socketio.AsyncGossipManager):
        with pytest.raises(RuntimeError, match=r"does not support (channels|python-socketio) \d.*pip install"):
            backend()
