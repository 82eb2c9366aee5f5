"""What `notify_alive` and `notify_merge` mean for the map."""

import threading
from collections.abc import Sequence
from typing import Any

import gossip
import pytest
from conftest import MakeNode
from support import DEADLINE, eventually, pool_config

WARNING = "a node that notify_alive has refused can still read and write the map"
MAP: dict[str, Any] = {"map_size": 1 << 20, "query_timeout": DEADLINE / 2, "tcp_timeout": DEADLINE}


class Listing(gossip.Delegate):
    def __init__(self) -> None:
        self.refusals = threading.Semaphore(0)

    def notify_alive(self, member: gossip.Member) -> None:
        if member.meta != b"blue":
            self.refusals.release()
            raise gossip.Rejected("not of this team")


class Guard(Listing):
    def notify_merge(self, members: Sequence[gossip.Member]) -> None:
        for member in members:
            self.notify_alive(member)


def warnings(caplog: pytest.LogCaptureFixture) -> list[str]:
    return [record.getMessage() for record in caplog.records if WARNING in record.getMessage()]


def test_a_refused_node_keeps_the_map_and_causes_one_warning(
    make_node: MakeNode, caplog: pytest.LogCaptureFixture
) -> None:
    with make_node("host") as node:
        pool = node.register_pool(pool_config(meta=b"blue", **MAP), listing := Listing())
        pool.map["tea"] = b"3"

        for name in "red", "green":
            stranger = make_node(name).register_pool(pool_config(**MAP))
            stranger.join([node.address], timeout=DEADLINE)
            assert stranger.map["tea"] == b"3" and listing.refusals.acquire(timeout=DEADLINE)
            eventually(lambda: warnings(caplog))

    [warning] = warnings(caplog)
    assert "red" in warning and "give the pool its own key or label" in warning


def test_nodes_that_are_admitted_or_get_no_map_cause_no_warning(
    make_node: MakeNode, caplog: pytest.LogCaptureFixture
) -> None:
    with make_node("listing") as listing, make_node("guard") as guard:
        listed = listing.register_pool(pool_config(meta=b"blue", **MAP), delegate := Listing())
        guard.register_pool(pool_config(meta=b"blue", **MAP), Guard()).map["tea"] = b"3"

        make_node("without a map").register_pool(pool_config()).join([listing.address], timeout=DEADLINE)
        assert delegate.refusals.acquire(timeout=DEADLINE)
        make_node("friend").register_pool(pool_config(meta=b"blue", **MAP)).join([listing.address], timeout=DEADLINE)
        listed.wait_for(2, timeout=DEADLINE)
        stranger = make_node("red").register_pool(pool_config(**MAP))
        with pytest.raises(gossip.JoinError, match="not of this team"):
            stranger.join([guard.address], timeout=DEADLINE)

    assert "tea" not in stranger.map and not warnings(caplog)
