"""The size of a subscription's queue, and the warnings when it overflows."""

import time

import gossip
import pytest
from gossip import Publication, PublicationsLost

DATA = bytes(400 << 10)


def seconds_waited(node: gossip.Gossip) -> float:
    name = "gossip_pool_publish_wait_duration_seconds_sum"
    return sum(float(line.split()[-1]) for line in node.metrics().splitlines() if line.startswith(name))


def test_a_reader_that_feeds_itself_too_much_is_not_told_to_read_faster(caplog: pytest.LogCaptureFixture) -> None:
    with gossip.Gossip(gossip.Config(name="a", bind_addr="127.0.0.1", bind_port=0)) as node:
        pool = node.register_pool(gossip.PoolConfig.lan(1))
        with pool.subscribe("jobs") as jobs:
            assert seconds_waited(node) == 0
            begun = time.monotonic()
            for _ in range(30):
                pool.publish("jobs", DATA)
            assert isinstance(jobs.get(30), PublicationsLost)

        deadline = time.monotonic() + 30
        while "while this node waited in publish" not in caplog.text:
            assert time.monotonic() < deadline
            time.sleep(0.01)
        assert "faster" not in caplog.text
        # The reader gets a second, of which a busy machine may need most to fill the queue and the log.
        assert 0.05 < seconds_waited(node) <= time.monotonic() - begun


def test_a_larger_queue_holds_the_same_burst() -> None:
    with gossip.Gossip(gossip.Config(name="a", bind_addr="127.0.0.1", bind_port=0)) as node:
        pool = node.register_pool(gossip.PoolConfig.lan(1, subscription_queue_size=12 << 20))
        with pool.subscribe("jobs") as jobs:
            for _ in range(30):
                pool.publish("jobs", DATA)
            assert all(isinstance(jobs.get(30), Publication) for _ in range(30))
