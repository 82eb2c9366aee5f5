"""How the pools of one node wait for each other, and what their stop reports."""

import socket
from pathlib import Path

import gossip
import pytest
from support import DEADLINE, config, eventually, reserved_port


def test_a_further_pool_with_a_map_becomes_ready_although_nothing_waits_for_the_first() -> None:
    with reserved_port() as port, gossip.Gossip(config("ada").replace(bind_port=port)) as ada:
        first = gossip.PoolConfig.lan(1, seeds=[ada.address])
        ada.register_pool(first)
        further = ada.register_pool(first.further_pool(2).replace(map_size=1 << 20))
        with gossip.Gossip(config("bob")) as bob:
            bob.register_pool(first).wait_for(2, timeout=DEADLINE)

            eventually(lambda: further._core.why_not_ready() is None)


@pytest.mark.parametrize("adds_seeds", [True, False])
def test_a_further_pool_follows_a_first_pool_that_gets_its_seeds_later(adds_seeds: bool) -> None:
    first = gossip.PoolConfig.lan(1, label="shop", map_size=1 << 20, allow_unencrypted=True)
    with gossip.Gossip(config("seed")) as seed, gossip.Gossip(config("ada")) as ada:
        wrong = seed.register_pool(first.replace(label="other"))
        seed.register_pool(first.further_pool(2))
        origin, further = ada.register_pool(first), ada.register_pool(first.further_pool(2))
        if adds_seeds:
            origin.add_seeds([seed.address])
        else:
            with pytest.raises(gossip.JoinError):
                origin.join([seed.address], timeout=DEADLINE)
        eventually(lambda: "cannot join" in (origin._core.why_not_ready() or ""))

        further.add_seeds([seed.address])

        further.wait_for(2, timeout=DEADLINE)
        eventually(lambda: "the first pool is not ready" in (further._core.why_not_ready() or ""))
        wrong.shutdown()
        seed.register_pool(first)
        origin.join([seed.address], timeout=DEADLINE)
        eventually(lambda: further._core.why_not_ready() is None)


def test_the_end_of_connect_reports_the_lost_writes_of_an_unrelated_pool() -> None:
    with gossip.Gossip(config("seed")) as seed:
        orders = gossip.PoolConfig.lan(2, label="orders", map_size=1 << 20)
        seed.register_pool(orders)
        with pytest.raises(gossip.WritesLostError, match="pool 2"), gossip.connect("shop", bind_port=0) as pool:
            second = pool.node.register_pool(orders.replace(seeds=[seed.address]))
            assert second.wait_ready(DEADLINE) is gossip.Readiness.JOINED
            seed.leave()
            second.map["order"] = b"tea"


def test_a_further_pool_without_a_file_is_a_cache_on_a_plain_node_too(tmp_path: Path) -> None:
    with reserved_port() as port, gossip.Gossip(config("ada").replace(bind_port=port)) as node:
        first = gossip.PoolConfig.lan(1, seeds=[node.address], map_size=1 << 20, map_file=tmp_path / "map")
        node.register_pool(first)
        cache = node.register_pool(first.further_pool(2))
        assert cache.wait_ready(DEADLINE) is gossip.Readiness.ALONE

        cache.map["page"] = b"html"


def test_a_wrong_id_halts_an_unrelated_pool_of_a_worker() -> None:
    with gossip.Gossip(config("seed").replace(bind_addr="127.0.0.2")) as seed:
        orders = gossip.PoolConfig.lan(2, label="orders", map_size=1 << 20, allow_unencrypted=True)
        seed.register_pool(orders)
        with gossip.connect("shop", bind_port=0, bind_addr="127.0.0.1") as pool:
            wrong = pool.node.register_pool(orders.replace(id=3, seeds=[seed.address]))

            eventually(lambda: "no pool of this id" in (wrong._core.why_not_ready() or ""))


@pytest.mark.parametrize("closed_id", [1, 2])
def test_a_wrong_id_is_refused_if_any_pool_allows_the_source(closed_id: int) -> None:
    with gossip.Gossip(config("seed").replace(bind_addr="127.0.0.2")) as seed, gossip.Gossip(config("ada")) as ada:
        seed.register_pool(gossip.PoolConfig.lan(closed_id, cidrs_allowed=["127.0.0.2/32"], allow_unencrypted=True))
        seed.register_pool(gossip.PoolConfig.lan(3 - closed_id, allow_unencrypted=True))
        wrong = ada.register_pool(gossip.PoolConfig.lan(3, allow_unencrypted=True))

        with pytest.raises(gossip.JoinError, match="no pool of this id"):
            wrong.join([seed.address], timeout=DEADLINE)


@pytest.mark.parametrize(("waiting_ids", "is_waiting"), [({1}, 0), ({2}, 0), ({1, 2}, 1)])
def test_a_refusal_says_that_the_node_waits_only_if_all_pools_do(waiting_ids: set[int], is_waiting: int) -> None:
    with reserved_port() as absent, gossip.Gossip(config("seed")) as seed:
        for number in (1, 2):
            ready = gossip.PoolConfig.lan(number, allow_unencrypted=True)
            waiting = ready.replace(seeds=[f"127.0.0.1:{absent}"], min_hosts=2)
            seed.register_pool(waiting if number in waiting_ids else ready)

        with socket.create_connection(seed.address, DEADLINE) as stream:
            # The prefix of pool 3, and the first byte of a push/pull.
            stream.sendall(b"\xfe\x03\x06")

            assert stream.recv(4) == bytes([0x0D, 0xDF, 2, is_waiting])


def test_a_join_that_came_before_its_pool_was_registered_holds_no_other_pool() -> None:
    second = gossip.PoolConfig.lan(2, label="second", allow_unencrypted=True)
    with reserved_port() as port, gossip.Gossip(config("ada").replace(bind_port=port)) as ada:
        settings = gossip.PoolConfig.lan(1, seeds=[ada.address], min_members=2, allow_unencrypted=True)
        first = ada.register_pool(settings)
        with gossip.Gossip(config("bob").replace(bind_addr="127.0.0.2")) as bob, pytest.raises(gossip.JoinError):
            bob.register_pool(second).join([ada.address], timeout=DEADLINE)
        eventually(lambda: "pool id" in (first._core.why_not_ready() or ""))

        ada.register_pool(second)

        eventually(lambda: "min_members" in (first._core.why_not_ready() or ""))
