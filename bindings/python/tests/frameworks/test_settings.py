"""The settings that both frameworks accept. No test here opens a node."""

import re
from types import SimpleNamespace
from typing import Any

import gossip
import pytest
from gossip.contrib._worker_node import pool_or_settings
from gossip.contrib._worker_settings import WorkerSettings
from support import ROOT, need


@pytest.mark.parametrize(
    ("seed", "completed"),
    [
        ("web.example", "web.example:7000"),
        ("ada/192.0.2.1", "ada/192.0.2.1:7000"),
        ("2001:db8::2", "[2001:db8::2]:7000"),
        ("[2001:db8::2]", "[2001:db8::2]:7000"),
        ("[2001:db8::2]:1", "[2001:db8::2]:1"),
        (("192.0.2.1", 1), "192.0.2.1:1"),
        ("dnssrv+_gossip._tcp.example", "dnssrv+_gossip._tcp.example"),
    ],
)
def test_a_seed_without_a_port_gets_the_seed_port(seed: Any, completed: str) -> None:
    assert WorkerSettings({"seeds": [seed], "bind_port": 7000}).pool.seeds == (completed,)


def test_without_seeds_only_this_host_has_access() -> None:
    settings = WorkerSettings({})

    assert settings.node().bind_addr == ("127.0.0.1",) and settings.pool.seeds == ("127.0.0.1:7946",)
    assert WorkerSettings({"seeds": "web.example"}).node().bind_addr == gossip.Config().bind_addr


@pytest.mark.parametrize(
    ("settings", "addresses"),
    [
        ({"seeds": ["localhost"]}, ("127.0.0.1",)),
        ({"seeds": [("127.0.0.1", 7000), "ada/localhost:7001"]}, ("127.0.0.1",)),
        ({"seeds": "::1", "key_file": None}, ("::1",)),
        ({"seeds": "localhost", "bind_addr": "192.0.2.1"}, ("192.0.2.1",)),
        ({"seeds": "localhost, 192.0.2.1"}, gossip.Config().bind_addr),
        # The seed may be an agent that connects several hosts.
        ({"seeds": "localhost", "key_file": "gossip.key"}, gossip.Config().bind_addr),
        ({"seeds": "localhost", "keys": [bytes(32)]}, gossip.Config().bind_addr),
    ],
)
def test_local_seeds_without_a_key_give_the_network_no_access(settings: dict[str, Any], addresses: Any) -> None:
    assert WorkerSettings(settings).node().bind_addr == addresses


@pytest.mark.parametrize(
    ("address", "seed"),
    [("192.0.2.1", "192.0.2.1:7946"), ("::1", "[::1]:7946"), ("0.0.0.0", "127.0.0.1:7946"), ("::", "[::1]:7946")],
)
def test_without_seeds_the_processes_meet_at_their_own_address(address: str, seed: str) -> None:
    assert WorkerSettings({"bind_addr": address}).pool.seeds == (seed,)


@pytest.mark.parametrize(
    ("pool", "settings", "text"),
    [
        (None, {"hosts": ["redis"]}, "hosts"),
        (None, {"advertise_port": 1}, "advertise_port"),
        (None, {"bind_port": 0}, "seeds must be set"),
        (None, {"keys": [b"short"]}, "key"),
        ("redis://", {}, "must be a Pool"),
        (object(), {"seeds": "web.example"}, "not both"),
    ],
)
def test_wrong_settings_are_refused_at_once(pool: Any, settings: dict[str, Any], text: str) -> None:
    with pytest.raises((TypeError, ValueError), match=text):
        pool_or_settings(pool, settings)


def test_the_settings_in_the_manual() -> None:
    page = (ROOT / "docs" / "python-recipes.md").read_text()
    (block,) = re.findall(r"<!-- tested: frameworks -->\n```python\n(.*?)```", page, re.DOTALL)
    names: dict[str, Any] = {"socketio": need("socketio")}
    exec(block, names)
    found = SimpleNamespace(**names["CHANNEL_LAYERS"]["default"])

    assert names["sio"].manager.name == "gossip"
    assert "groups" in need("django.utils.module_loading").import_string(found.BACKEND)(**found.CONFIG).extensions
