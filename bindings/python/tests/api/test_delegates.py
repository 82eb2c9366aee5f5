"""Delegates at the beginning and the end of their pools."""

import gc
import logging
import threading
import time
from collections.abc import Iterator

import gossip
import pytest
from conftest import MakeNode
from support import DEADLINE, Recorder, config, eventually, pool_config


def test_the_first_hook_finds_its_pool(node: gossip.Gossip) -> None:
    class Looking(gossip.Delegate):
        def __init__(self) -> None:
            self.found: list[object] = []

        def notify_join(self, member: gossip.Member) -> None:
            self.found.append(node.pools.get(1))

    for _ in range(50):
        delegate = Looking()
        pool = node.register_pool(pool_config(), delegate)
        eventually(delegate.found.__len__)
        pool.shutdown()
        assert delegate.found == [pool]


def test_a_pool_whose_hooks_get_no_thread_is_not_registered(
    node: gossip.Gossip, monkeypatch: pytest.MonkeyPatch
) -> None:
    def fail(thread: threading.Thread) -> None:
        raise RuntimeError("can't start new thread")

    with monkeypatch.context() as patched:
        patched.setattr(threading.Thread, "start", fail)
        with pytest.raises(RuntimeError, match="new thread"):
            node.register_pool(pool_config(), Recorder())
    assert not node.pools

    node.register_pool(pool_config(), Recorder())


@pytest.fixture
def stumbling() -> Iterator[None]:
    def stumble(record: logging.LogRecord) -> bool:
        raise KeyError("of another program")

    logger = logging.getLogger("gossip.delegate")
    logger.addFilter(stumble)
    yield
    logger.removeFilter(stumble)


@pytest.mark.usefixtures("stumbling")
def test_a_filter_of_the_log_that_raises_does_not_end_the_hooks(node: gossip.Gossip) -> None:
    class Failing(Recorder):
        def notify_update(self, member: gossip.Member) -> None:
            super().notify_update(member)
            raise ValueError

    delegate = Failing()
    pool = node.register_pool(pool_config(), delegate)
    for meta in (b"1", b"2"):
        pool.update_node(meta, timeout=DEADLINE)
        delegate.wait_for("notify_update", lambda member, meta=meta: member.meta == meta)
    eventually(lambda: pool.stats().callback_errors == 2)


def test_all_hooks_that_hang_share_the_time_limit_of_a_shutdown() -> None:
    hang = threading.Event()

    class Hanging(gossip.Delegate):
        def notify_join(self, member: gossip.Member) -> None:
            hang.wait(DEADLINE)

    node = gossip.Gossip(config("a"))
    for number in range(30):
        node.register_pool(pool_config(number), Hanging())
    node.start()

    begun = time.monotonic()
    node.shutdown(timeout=DEADLINE)
    # One after the other, they would take 30 s.
    assert time.monotonic() - begun < 20
    hang.set()


def test_a_slow_delegate_gets_acknowledged_messages_though_its_node_is_forgotten(make_node: MakeNode) -> None:
    go = threading.Event()

    class Slow(gossip.Delegate):
        def __init__(self) -> None:
            self.told: list[bytes] = []

        def notify_msg(self, message: gossip.Message) -> None:
            go.wait(DEADLINE)
            self.told.append(message.data)

        def notify_shutdown(self) -> None:
            self.told.append(b"the end")

    delegate, sender = Slow(), make_node("b").register_pool(pool_config())
    node = gossip.Gossip(config("a")).start()
    node.register_pool(pool_config(), delegate)
    sent = [b"%d" % number for number in range(300)]
    for data in sent:
        assert sender.send_reliable(node.address, data, timeout=DEADLINE) is gossip.Delivery.ACKNOWLEDGED
    node.shutdown(timeout=DEADLINE)
    del node
    gc.collect()
    go.set()

    eventually(lambda: delegate.told[-1:] == [b"the end"])
    assert delegate.told[:-1] == sent
