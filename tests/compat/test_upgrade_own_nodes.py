"""The upgrade steps for nodes that a program creates itself."""

import shutil

from rig.network import Host
from rig.waiting import DEADLINE, eventually
from steps import follows
from versions import ENTRIES, Version, Worker, boot, folder, new
from versions import released_version as released_version

KEYS = [bytes(32)]


def plain_node(version: Version, host: Host, port: int, **settings: object) -> Worker:
    """Its seed is the node on port 7946."""
    settings = {"map_size": 1 << 20, "seeds": ["127.0.0.1:7946"] * (port != 7946), **settings}
    process = version.python(host)
    process.do(f"node = gossip.Gossip(gossip.Config(name='n{port}', bind_addr='127.0.0.1', bind_port={port})).start()")
    process.do(f"pool = node.register_pool(gossip.PoolConfig.lan(1, **{settings!r}))")
    return process


def first_node(version: Version, host: Host, **settings: object) -> Worker:
    process = plain_node(version, host, 7946, **settings)
    process.do(f"pool.map.update({ENTRIES!r})")
    return process


def loaded(process: Worker) -> object:
    return process.ask(f"pool.wait_ready({DEADLINE / 2}) is not None and dict(pool.map)")


@follows("Wait for readiness before you use the map")
def test_a_new_node_waits_for_the_map_of_an_old_one(old: Version) -> None:
    [host] = boot(1)
    seed = first_node(old, host, keys=KEYS)
    seed.freeze()
    node = plain_node(new, host, 7947, keys=KEYS, ready_timeout=DEADLINE)
    assert node.ask("dict(pool.map)").startswith("NotReadyError")

    seed.resume()

    assert loaded(node) == ENTRIES


@follows("Stop them all before you start the new ones")
def test_keyless_nodes_overlap_only_with_allow_unencrypted(old: Version) -> None:
    [host] = boot(1)
    first_node(old, host)
    refused = plain_node(new, host, 7947)
    eventually(lambda: "set allow_unencrypted" in refused.log(), "the log names the setting")
    assert refused.ask("dict(pool.map)").startswith("NotReadyError")
    refused.finish()

    assert loaded(plain_node(new, host, 7947, allow_unencrypted=True)) == ENTRIES


@follows("Copy the whole folder of a map file")
def test_a_copy_of_the_folder_has_the_old_and_the_new_entries(old: Version) -> None:
    host, other = boot(2)
    first_node(old, host, map_file="shop.map").finish()
    node = plain_node(new, host, 7946, map_file="shop.map")
    node.do("pool.map['milk'] = b'1.20'")
    node.kill()

    shutil.copytree(folder(host), folder(other), dirs_exist_ok=True)

    assert loaded(plain_node(new, other, 7946, map_file="shop.map")) == {**ENTRIES, "milk": b"1.20"}


@follows("Expect `WritesLostError` at the end of a node's `with` block")
def test_the_last_node_needs_a_file_for_its_writes(old: Version) -> None:
    [host] = boot(1)
    seed = first_node(old, host, keys=KEYS)
    without_file = plain_node(new, host, 7947, keys=KEYS)
    with_file = plain_node(new, host, 7948, keys=KEYS, map_file="shop.map")
    assert loaded(without_file) == loaded(with_file) == ENTRIES
    seed.finish()

    assert with_file.ask("with node: pool.map['milk'] = b'1.20'") is None
    assert without_file.ask("with node: pool.map['milk'] = b'1.30'").startswith("WritesLostError")
