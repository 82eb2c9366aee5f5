"""Workers that build their node from `connect_config`, and have a second pool."""

import base64
from pathlib import Path

import gossip
import pytest
from support import DEADLINE, Recorder, eventually

from .hosts import Host, new_address
from .hosts import host as host

KEY = b"0123456789abcdef"


def worker(host: Host, *ids: int) -> list[gossip.Pool]:
    config, first = gossip.connect_config("shop")
    node = gossip.Gossip(config)
    host.stack.callback(node.close)
    pools = [node.register_pool(pool) for pool in (first, *map(first.further_pool, ids))]
    node.start()
    return pools


def test_the_node_is_a_worker_with_the_variables_of_connect(host: Host) -> None:
    host.set(GOSSIP_KEY=base64.b64encode(KEY).decode(), GOSSIP_MAP_FILE="shop.map")
    config, shop = gossip.connect_config("shop")
    further, delegate = shop.further_pool(2), Recorder()

    with gossip.connect("shop") as other, gossip.Gossip(config) as node:
        other.map["tea"] = b"3"
        pool = node.register_pool(shop, delegate)
        assert pool.wait_ready(DEADLINE) is gossip.Readiness.JOINED and pool.map["tea"] == b"3"
        eventually(lambda: delegate.calls)

    assert (further.id, list(further.keys), further.label, further.map_file) == (2, [KEY], "shop/2", "")


def test_a_second_pool_starts_beside_a_worker_that_lacks_it(host: Host) -> None:
    worker(host)
    _, second = worker(host, 2)
    assert second.wait_ready(DEADLINE) is gossip.Readiness.ALONE
    second.map["tea"] = b"3"

    _, later = worker(host, 2)

    assert later.wait_ready(DEADLINE) is gossip.Readiness.JOINED and later.map["tea"] == b"3"


@pytest.mark.slow
def test_a_second_pool_spans_hosts_whose_seed_ports_lack_it(host: Host) -> None:
    addresses, firsts, seconds = [new_address(), new_address()], [], []
    for address in addresses:
        host.set(GOSSIP_BIND=address, GOSSIP_SEEDS=",".join(addresses))
        firsts += worker(host)
    firsts[0].wait_for(2, timeout=DEADLINE)

    for address in addresses:
        host.set(GOSSIP_BIND=address)
        seconds.append(worker(host, 2)[1])

    assert [pool.wait_ready(DEADLINE) for pool in seconds] == [gossip.Readiness.JOINED] * 2
    assert [len(pool) for pool in seconds] == [2, 2]


@pytest.mark.slow
@pytest.mark.parametrize("has_file", [False, True])
def test_a_second_pool_follows_the_rotation_of_a_script_that_lacks_it(host: Host, has_file: bool) -> None:
    Path("shop.key").touch(0o600)
    Path("shop.key").write_text(text := base64.b64encode(KEY).decode())
    host.set(**{"GOSSIP_KEY_FILE": "shop.key"} if has_file else {"GOSSIP_KEY": text})
    first, second = worker(host, 2)
    first.wait_ready(DEADLINE)

    with gossip.connect("shop") as script:
        script.rotate_key(new := KEY[::-1], timeout=DEADLINE)

    eventually(lambda: list(second.keyring.keys()) == [new])
    if not has_file:
        host.set(GOSSIP_KEY=base64.b64encode(new).decode())
    for pool in worker(host, 2):
        assert pool.wait_ready(DEADLINE) is gossip.Readiness.JOINED and list(pool.keyring.keys()) == [new]


def test_a_preset_gives_way_to_the_other_settings(host: Host) -> None:
    _, shop = gossip.connect_config("shop", tcp_timeout=7, preset="wan")

    assert (shop.probe_interval, shop.tcp_timeout) == (5, 7)
    with pytest.raises(gossip.ConfigError, match="lan, wan or local"):
        gossip.connect_config("shop", preset="fast")


def test_log_level_writes_to_standard_error(host: Host, capfd: pytest.CaptureFixture[str]) -> None:
    config, shop = gossip.connect_config("shop", log_level="debug")

    with gossip.connect("shop"), gossip.Gossip(config) as node:
        node.register_pool(shop).wait_for(2, timeout=DEADLINE)

    assert "gossip: debug" in capfd.readouterr().err
