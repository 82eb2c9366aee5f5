"""The settings that both frameworks accept. No test here opens a node."""

import re
from base64 import b64encode
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import gossip
import pytest
from gossip.contrib._worker_node import pool_or_settings
from gossip.contrib._worker_settings import WorkerSettings
from support import ROOT, need

KEY = bytes(range(32))


def test_without_seeds_only_this_host_has_access() -> None:
    node, pool = WorkerSettings({}).configs()

    assert node.bind_addr == ("127.0.0.1",) and pool.seeds == ("127.0.0.1:7946",)


def test_with_a_key_a_seed_on_loopback_may_lead_to_other_hosts() -> None:
    assert WorkerSettings({"seeds": ["localhost"]}).configs()[0].bind_addr == ("127.0.0.1",)
    assert WorkerSettings({"seeds": ["localhost"], "keys": [KEY]}).configs()[0].bind_addr == gossip.Config().bind_addr


def test_a_backend_has_no_label_and_no_map_and_keeps_what_it_is_given() -> None:
    _, pool = WorkerSettings({"id": 2, "min_members": 3}).configs()

    assert not pool.label and (pool.map_size, pool.id, pool.min_members) == (0, 2, 3)


@pytest.mark.parametrize("settings", [{"seeds": ["192.0.2.1"]}, {"bind_addr": "0.0.0.0"}])
def test_other_hosts_need_a_key(settings: dict[str, Any], monkeypatch: pytest.MonkeyPatch) -> None:
    checked = WorkerSettings(settings)
    with pytest.raises(gossip.ConfigError, match="GOSSIP_KEY.*allow_unencrypted"):
        checked.configs()

    assert not WorkerSettings(settings | {"allow_unencrypted": True}).configs()[1].keys
    monkeypatch.setenv("GOSSIP_KEY", b64encode(KEY).decode())
    assert checked.configs()[1].keys == (KEY,)


def test_only_the_variables_for_keys_are_read(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    node, pool = WorkerSettings({}).configs()
    for name, value in {"SEEDS": "web", "BIND": ":8946", "MAP_FILE": "map", "WORKER_PORTS": "70-79"}.items():
        monkeypatch.setenv(f"GOSSIP_{name}", value)
    monkeypatch.setenv("GOSSIP_KEY_FILE", path := str(tmp_path / "key"))

    assert WorkerSettings({}).configs() == (node, pool.replace(key_file=path))


def test_a_key_in_the_settings_overrides_the_variables(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("GOSSIP_KEY_FILE", "other.key")
    _, pool = WorkerSettings({"keys": [KEY]}).configs()

    assert pool.keys == (KEY,) and not pool.key_file


@pytest.mark.parametrize("ports", ["70-79", " 70 - 79\r\n", "70:79", (70, 79), ["70", "79"], range(70, 80)])
def test_the_spellings_of_a_range(ports: Any) -> None:
    assert WorkerSettings({"worker_ports": ports}).configs()[0].worker_ports == "70-79 random"


@pytest.mark.parametrize("ports", [None, "", " "])
def test_an_empty_value_allows_all_ports(ports: Any) -> None:
    assert WorkerSettings({"worker_ports": ports}).configs()[0].worker_ports == "0"


@pytest.mark.parametrize("ports", ["79-70", "0-9", "1-65536", "70,79", [1, 2, 3], range(9, 9), True, 7946])
def test_a_wrong_range_is_refused(ports: Any) -> None:
    with pytest.raises(ValueError, match="worker_ports"):
        WorkerSettings({"worker_ports": ports})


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
    page = (ROOT / "docs" / "integrations/python-backends.md").read_text()
    (block,) = re.findall(r"<!-- tested: frameworks -->\n```python\n(.*?)```", page, re.DOTALL)
    names: dict[str, Any] = {"socketio": need("socketio")}
    exec(block, names)
    found = SimpleNamespace(**names["CHANNEL_LAYERS"]["default"])

    assert names["sio"].manager.name == "gossip"
    assert "groups" in need("django.utils.module_loading").import_string(found.BACKEND)(**found.CONFIG).extensions
