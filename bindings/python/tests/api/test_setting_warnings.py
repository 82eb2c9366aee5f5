"""Warnings about settings that are valid, but probably unintended."""

import pickle

import gossip
import pytest
from gossip import PoolConfig
from support import config, eventually


def test_only_an_empty_key_file_that_the_program_has_passed_is_logged(caplog: pytest.LogCaptureFixture) -> None:
    with gossip.Gossip(config("a")) as node:
        node.register_pool(PoolConfig.lan(1, ready_timeout=30).replace(gossip_nodes=2))
        node.register_pool(PoolConfig.wan(2, key_file="").replace(gossip_nodes=2))
        eventually(lambda: any(record.name.endswith(".2") for record in caplog.records))

    assert caplog.text.count("key_file is empty") == 1 and "no unit" not in caplog.text


def test_an_empty_key_file_stays_an_ordinary_value() -> None:
    empty = PoolConfig.lan(1, key_file="")

    assert empty == PoolConfig.lan(1) == pickle.loads(pickle.dumps(empty))
    assert b"_EmptyPath" not in pickle.dumps(empty)
