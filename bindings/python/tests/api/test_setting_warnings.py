"""Settings hold plain values, and their defaults cause no warnings."""

import dataclasses
import pickle
from typing import Any

import gossip
import pytest
from gossip import Config, PoolConfig
from support import config, eventually


def test_defaults_and_durations_cause_no_warning(caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level("INFO", "gossip")
    with gossip.Gossip(config("a")) as node:
        node.register_pool(PoolConfig.lan(1, ready_timeout=30).replace(gossip_nodes=2))
    eventually(lambda: "node shut down" in caplog.text)

    assert "WARNING" not in caplog.text


def test_an_empty_key_file_is_an_error() -> None:
    for make in (PoolConfig.lan, lambda _, **settings: gossip.connect_config("shop", **settings)):
        with pytest.raises(gossip.ConfigError, match="key_file .* must not be empty"):
            make(1, key_file="")
    assert PoolConfig.lan(1, key_file="keys").replace(key_file=None) == PoolConfig(
        **dataclasses.asdict(PoolConfig(id=1))
    )


def test_the_settings_of_a_pool_have_built_in_types() -> None:
    for made in (PoolConfig.lan(1), PoolConfig.wan(1), pickle.loads(pickle.dumps(PoolConfig(id=1)))):
        assert {type(value) for value in dataclasses.asdict(made).values()} == {
            str,
            int,
            float,
            bool,
            bytes,
            tuple,
            type(None),
        }


def test_a_value_of_the_type_of_its_default_takes_effect() -> None:
    def like(default: Any, value: Any) -> Any:
        return type(default)(value)

    addresses, backlog = like(Config().bind_addr, ["127.0.0.1"]), like(Config().listener_backlog, "7")
    with gossip.Gossip(Config(name="b", bind_addr=addresses, bind_port=0, listener_backlog=backlog)) as node:
        assert [host for host, *_ in node.addresses] == ["127.0.0.1"]
        with node.listen(1) as listener:
            assert listener.stats().limit == 7
