"""Warnings about settings that are valid, but probably unintended."""

import copy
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
    assert b"_DefaultPath" not in pickle.dumps(PoolConfig.lan(1))


def test_the_constructor_warns_and_copies_of_the_default_do_not(caplog: pytest.LogCaptureFixture) -> None:
    with gossip.Gossip(config("a")) as node:
        node.register_pool(pickle.loads(pickle.dumps(PoolConfig(id=1))))
        node.register_pool(copy.copy(PoolConfig(id=2)))
        node.register_pool(copy.deepcopy(PoolConfig(id=3)).replace(gossip_nodes=2))
        node.register_pool(PoolConfig.lan(4, key_file=PoolConfig(id=4).key_file))
        node.register_pool(PoolConfig(id=5, key_file=""))
        node.register_pool(PoolConfig.lan(6, key_file=""))
        eventually(lambda: any(record.name.endswith(".6") for record in caplog.records))

    assert [record.name[-1] for record in caplog.records if "key_file is empty" in record.getMessage()] == ["5", "6"]
