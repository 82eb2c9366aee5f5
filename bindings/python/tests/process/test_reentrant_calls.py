"""Calls in the middle of other calls: of signal handlers, finalizers, other threads and forked children."""

import os
import threading
from collections.abc import Callable, Iterable
from typing import Any

import gossip
import pytest
from gossip._values.types import Member
from support import DEADLINE, config, eventually, pool_config


@pytest.mark.parametrize(
    "call", [lambda pool: pool.members(), lambda pool: pool.send("a", b""), lambda pool: pool._node.events().close()]
)
def test_a_handler_may_use_a_pool_whose_members_are_being_read(
    node: gossip.Gossip, monkeypatch: pytest.MonkeyPatch, call: Callable[[gossip.Pool], object]
) -> None:
    pool = node.register_pool(pool_config())
    make: Any = Member._all_from_core
    called: list[bool] = []

    def interrupted(fields: Iterable[Any]) -> list[Member]:
        if not called:
            called.append(True)
            pool.update_node(b"new", timeout=DEADLINE)
            call(pool)
        members: list[Member] = make(fields)
        return members

    monkeypatch.setattr(Member, "_all_from_core", interrupted)
    reading = threading.Thread(target=pool.members, daemon=True)
    reading.start()
    reading.join(DEADLINE)

    assert not reading.is_alive()
    assert called
    assert [member.meta for member in pool.members()] == [b"new"]


@pytest.mark.filterwarnings("ignore:.*fork.*:DeprecationWarning")
def test_a_child_forked_while_members_are_read_is_told(node: gossip.Gossip, monkeypatch: pytest.MonkeyPatch) -> None:
    pool = node.register_pool(pool_config())
    make: Any = Member._all_from_core
    reading, go = threading.Event(), threading.Event()

    def slow(fields: Iterable[Any]) -> list[Member]:
        reading.set()
        go.wait(DEADLINE)
        members: list[Member] = make(fields)
        return members

    monkeypatch.setattr(Member, "_all_from_core", slow)
    reader = threading.Thread(target=pool.members)
    reader.start()
    reading.wait(DEADLINE)
    if (child := os.fork()) == 0:
        try:
            pool.members()
        except gossip.ForkedError:
            os._exit(0)
        finally:
            os._exit(1)
    ended: list[int] = []
    waiting = threading.Thread(target=lambda: ended.append(os.waitpid(child, 0)[1]), daemon=True)
    waiting.start()
    waiting.join(DEADLINE)
    if not ended:
        os.kill(child, 9)
    go.set()
    reader.join()

    assert ended == [0]


def test_pools_and_listeners_come_and_go_while_others_look(node: gossip.Gossip) -> None:
    stop = threading.Event()
    failed: list[BaseException] = []

    def steadily(call: Callable[[], object]) -> threading.Thread:
        def repeat() -> None:
            try:
                while not stop.is_set():
                    call()
            except gossip.ClosedError:
                pass
            except BaseException as error:
                failed.append(error)

        thread = threading.Thread(target=repeat)
        thread.start()
        return thread

    threads = [
        steadily(lambda: node.register_pool(pool_config()).shutdown()),
        steadily(lambda: node.events().close()),
        steadily(lambda: node.pools),
        steadily(lambda: node.listen(0x0101).close()),
    ]
    stop.wait(0.5)
    node.shutdown()
    stop.set()
    for thread in threads:
        thread.join(DEADLINE)

    assert not failed
    assert node._ended


def test_who_waits_for_news_of_a_node_wakes_though_its_shutdown_was_cut_short() -> None:
    node = gossip.Gossip(config("a"))
    node.register_pool(pool_config())
    with node:
        events = node.events()
        waiting = threading.Thread(target=lambda: list(events), daemon=True)
        waiting.start()
        try:
            node.shutdown(timeout=0)
        except TimeoutError:
            pass
        eventually(lambda: events.ended)
    waiting.join(DEADLINE)

    assert not waiting.is_alive()
    # The end of the block has done the rest.
    assert node._ended
    assert node.events().ended


@pytest.mark.slow
def test_closed_subscriptions_of_a_node_are_forgotten(node: gossip.Gossip) -> None:
    def size() -> int:
        with open("/proc/self/statm") as numbers:
            return int(numbers.read().split()[1]) * os.sysconf("SC_PAGE_SIZE")

    for _ in range(2000):
        node.events(snapshot=False).close()
    before = size()
    for _ in range(20000):
        node.events(snapshot=False).close()

    # 415 bytes for each would be 8 MB.
    assert size() - before < 4 << 20
