"""Settings hold plain values, and their defaults cause no warnings."""

import base64
import dataclasses
import pickle
from pathlib import Path
from typing import Any

import gossip
import pytest
from conftest import MakeNode
from gossip import Config, PoolConfig
from support import config, eventually


def test_defaults_and_durations_cause_no_warning(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level("INFO", "gossip")
    with gossip.Gossip(config("a")) as node:
        node.register_pool(PoolConfig.lan(1, ready_timeout=30).replace(gossip_nodes=2))
    eventually(lambda: "node shut down" in caplog.text)

    assert "key_file is empty" not in caplog.text and "no unit" not in caplog.text


def test_an_empty_key_file_stays_an_ordinary_value() -> None:
    empty = PoolConfig.lan(1, key_file="")

    assert empty == PoolConfig.lan(1) == pickle.loads(pickle.dumps(empty))
    assert b"_DefaultPath" not in pickle.dumps(PoolConfig.lan(1))


def test_the_settings_of_a_pool_have_built_in_types() -> None:
    for made in (PoolConfig.lan(1), PoolConfig.wan(1), pickle.loads(pickle.dumps(PoolConfig(id=1)))):
        assert {type(value) for value in dataclasses.asdict(made).values()} == {str, int, float, bool, bytes, tuple}


def test_a_value_of_the_type_of_its_default_takes_effect(make_node: MakeNode, tmp_path: Path) -> None:
    def like(default: Any, value: Any) -> Any:
        return type(default)(value)

    (file := tmp_path / "keys").write_bytes(base64.b64encode(bytes(16)))
    file.chmod(0o600)
    pool = make_node("a").register_pool(PoolConfig.lan(1, key_file=like(PoolConfig(id=1).key_file, str(file))))
    assert len(pool.keyring) == 1

    addresses, backlog = like(Config().bind_addr, ["127.0.0.1"]), like(Config().listener_backlog, "7")
    with gossip.Gossip(Config(name="b", bind_addr=addresses, bind_port=0, listener_backlog=backlog)) as node:
        assert [host for host, *_ in node.addresses] == ["127.0.0.1"]
        with node.listen(1) as listener:
            assert listener.stats().limit == 7
