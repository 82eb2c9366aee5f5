"""The pool of `connect`, within one process."""

import asyncio
import os
import pydoc
import re
import signal
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta
from pathlib import Path
from typing import Any

import gossip
import pytest
from gossip import aio
from gossip._workers.app_settings import resolve
from gossip._workers.lazy_worker import open_workers
from gossip.testing import isolated
from leaks import sockets_and_threads
from loops import Main, cancelled
from support import DEADLINE, ROOT, eventually, need

from connect.hosts import Host, never_ready, new_address
from connect.hosts import host as host

pool = gossip.connect("shop")
async_pool = aio.connect("shop")

Run = Callable[[Main], None]


@pytest.fixture
def second_host(host: Host) -> Callable[[], gossip.Pool]:
    """The pool isn't ready until the test calls the result."""
    host.set(**never_ready())
    host.patch.setattr("gossip._workers.worker.GRACE", 0.05)

    def start() -> gossip.Pool:
        address = os.environ["GOSSIP_SEEDS"].split(",")[1].partition(":")[0]
        node, config = resolve("shop", {"bind_addr": address, "bind_port": 18946})
        return host.stack.enter_context(gossip.Gossip(node)).register_pool(config)

    return start


def test_connect_opens_nothing_and_hides_no_builtin() -> None:
    before = sockets_and_threads(), signal.getsignal(signal.SIGTERM)
    for each in (gossip.connect("shop", map_file="shop.map"), aio.connect("shop", map_file="shop.map")):
        assert isinstance(each, gossip.Pool | aio.Pool) and "shop" in repr(each) and each.config.label == "shop"
        assert "Sends a request to the owner" in pydoc.render_doc(each)
        each.map.watch("key")
        with pytest.raises(gossip.NotStartedError, match="pool.start"):
            each.serve("topic", lambda _: b"")
    assert sockets_and_threads() <= before[0] and signal.getsignal(signal.SIGTERM) is before[1] and not os.listdir()
    assert "open" not in gossip.__all__


def test_arguments_win_and_the_ports_do_not_depend_on_the_name(host: Host) -> None:
    host.patch.delenv("GOSSIP_BIND")
    host.set(GOSSIP_MAP_FILE="variable.map")
    assert resolve("shop", {})[0] == resolve("blog", {})[0] and pool.config.map_file == "variable.map"
    config = gossip.connect(
        "shop", map_file=Path("a.map"), seeds=[("127.0.0.1", 1)], keys=[bytes(32)], meta=b"\xff",
        tcp_timeout=timedelta(seconds=2), sticky_keys=True,
    ).config  # fmt: skip
    assert (config.map_file, config.seeds, config.keys) == (os.path.abspath("a.map"), ("127.0.0.1:1",), (bytes(32),))
    assert (config.meta, config.tcp_timeout, config.sticky_keys) == (b"\xff", 2, True)


def test_mistakes_are_named(host: Host, caplog: pytest.LogCaptureFixture) -> None:
    connect: Any = gossip.connect
    with pytest.raises(TypeError, match="^unknown setting 'seed'; did you mean 'seeds'"):
        connect("shop", seed="a")
    with pytest.raises(TypeError, match="min_hosts must be int"):
        connect("shop", min_hosts="2")
    assert connect("shop", map_file=None).config == pool.config
    host.set(GOSSIP_MAPFILE="a.map")
    earlier = connect("shop", sticky_keys=True)
    with pool:
        for mistake in (earlier.members, lambda: connect("shop", threads=3)):
            with pytest.raises(gossip.ConfigError, match="other settings"):
                mistake()
    assert "GOSSIP_MAP_FILE" in caplog.text


def test_a_second_application_fails_until_the_ports_are_free() -> None:
    blog = gossip.connect("blog")
    with pool:
        for use in (blog.__enter__, blog.members, lambda: next(blog.map.watch("a")), lambda: blog.call("a", b"")):
            with pytest.raises(OSError, match="bind_port"):
                use()
    assert len(blog) == 1


def test_all_threads_and_loops_share_one_node() -> None:
    async def call() -> str:
        return (await async_pool.call("echo", b"", timeout=DEADLINE)).member.name

    with ThreadPoolExecutor(4) as threads:
        (name,) = set(threads.map(lambda _: pool.members()[0].name, range(4)))
        with pool:
            pool.serve("echo", lambda request: request.data)
            before = sockets_and_threads()
            assert set(threads.map(lambda _: asyncio.run(call()), range(40))) == {name}
            assert len(sockets_and_threads() - before) <= 4 * 3


def test_the_last_block_leaves_and_the_next_use_opens_again(host: Host) -> None:
    host.set(GOSSIP_MAP_FILE="shop.map")
    prices, handler = pool.map, signal.getsignal(signal.SIGTERM)
    with pool:
        with pool:
            prices["tea"] = b"4"
            (first,) = pool.members()
        assert pool.members() == [first] and next(states := prices.watch("tea")) == b"4"
        # This is why a call costs nothing extra.
        assert pool._core.run == pool._worker().pool._core.run
    assert pool.leave_kept_map and list(states) == [] and not open_workers()
    assert signal.getsignal(signal.SIGTERM) is handler
    assert next(prices.watch("tea")) == b"4" and first not in pool and pool.stats().callback_errors == 0
    pool.leave()
    pool.shutdown()
    assert not open_workers()


def test_a_short_block_does_not_end_the_watch_of_another_thread() -> None:
    async def serve() -> None:
        async with async_pool.lifespan(None):
            pass

    states = pool.map.watch("tea")
    with ThreadPoolExecutor(1) as thread:
        assert thread.submit(lambda: next(states)).result() is None
        with pool:
            pool.map["tea"] = b"4"
        assert thread.submit(lambda: next(states)).result() == b"4"
    with pytest.raises(gossip.WritesLostError):
        asyncio.run(serve())
    assert not open_workers()


def test_only_shared_writes_that_nobody_keeps_are_reported(caplog: pytest.LogCaptureFixture) -> None:
    with pool:
        pool.map.own["here"] = b""
    with pytest.raises(gossip.WritesLostError, match="map_file"), pool:
        pool.map["tea"] = b"4"
        raise SystemExit(0)
    assert "writes to the map" not in caplog.text
    with pytest.raises(KeyError), pool:
        pool.map["tea"] = b"4"
        del pool.map["milk"]
    assert "writes to the map" in caplog.text


def test_a_pool_that_is_not_ready_says_why(host: Host, second_host: Callable[[], gossip.Pool]) -> None:
    host.patch.setattr("gossip._workers.connect.BLOCK_TIMEOUT", 0.05)
    host.patch.setattr("gossip._workers.lazy_worker.READY_TIMEOUT", 0.05)
    uses: list[Callable[[], object]] = [
        pool.__enter__,
        pool.members,
        lambda: pool.map.get("a"),
        lambda: pool.map.put("a", b""),
        lambda: pool.map.remove_many(["a"]),
        lambda: pool.publish("a", b""),
        lambda: pool.request_all("a", b"", timeout=0.01),
        lambda: pool.wait_for(1, timeout=0),
    ]
    for use in uses:
        with pytest.raises(gossip.NotReadyError, match="'shop' is not ready.*min_hosts"):
            use()
    assert pool.wait_ready(0) is gossip.Readiness.INCOMPLETE
    assert pool.join([pool.local_node]).joined and pool.doctor(pool.local_node).checks
    news = pool.subscribe("news")

    (second := second_host()).serve("echo", lambda request: request.data)
    assert pool.call("echo", b"hello", timeout=DEADLINE).data == b"hello" and "a" not in pool.map
    second.publish("news", b"first", timeout=DEADLINE)
    assert isinstance(event := news.get(timeout=DEADLINE), gossip.Publication) and event.data == b"first"


def test_coroutines_wait_for_readiness(run: Run, second_host: Callable[[], gossip.Pool]) -> None:
    async def main() -> None:
        await cancelled(async_pool.__aenter__())
        assert not open_workers()
        async with async_pool.lifespan(None):
            async_pool.serve("price", lambda _: async_pool.map.get("tea", b"none"))
            state = asyncio.ensure_future(anext(async_pool.map.watch("tea")))
            call = asyncio.create_task(async_pool.call("price", b"", timeout=DEADLINE))
            with pytest.raises(gossip.NotReadyError, match="min_hosts"):
                await async_pool.publish("a", b"", timeout=0.05)
            early = asyncio.ensure_future((await async_pool.subscribe("early")).get())
            await asyncio.sleep(0)
            assert not state.done() and not call.done() and not early.done()
            second = second_host()
            assert (await call).data == b"none" and await state is None
            assert await asyncio.to_thread(second.wait_ready, timeout=DEADLINE)
            await asyncio.to_thread(second.publish, "early", b"first", timeout=DEADLINE)
            assert isinstance(event := await early, gossip.Publication) and event.data == b"first"
            news = await async_pool.subscribe("news")
            reading = asyncio.ensure_future(anext(aiter(news), "ended"))
        assert await reading == "ended" and not open_workers()

    run(main)


def test_a_leave_before_readiness_does_not_make_the_pool_ready(second_host: object) -> None:
    pool.start()
    try:
        pool.leave()
        with pytest.raises(gossip.NotReadyError, match="left"):
            pool.call("a", b"", timeout=0.1)
    finally:
        pool.shutdown()


@pytest.mark.slow
def test_a_ready_pool_does_not_warn_of_a_host_that_restarts(host: Host, caplog: pytest.LogCaptureFixture) -> None:
    caplog.set_level("DEBUG", "gossip.pool.1")

    def failing_for() -> float:
        times = [each.created for each in caplog.records if "seed not joined" in each.message]
        return max(times, default=0) - min(times, default=0)

    with gossip.connect("shop", seeds=[new_address()], ready_timeout=0.1, reconnect_interval=0.5):
        # Other nodes warn after 5 s.
        eventually(lambda: failing_for() > 6)
    assert "check that the seed is running" not in caplog.text


def test_tracing_works() -> None:
    need("opentelemetry.sdk")
    with need("gossip.contrib.opentelemetry").instrument(gossip.connect("shop")) as traced:
        traced.serve("echo", lambda request: request.data)
        assert traced.call("echo", b"hello").data == b"hello"


def test_isolated_pools_are_empty_and_apart(host: Host) -> None:
    host.set(**never_ready())
    blog = gossip.connect("blog", seeds=["127.0.0.1:1"], min_hosts=2, key_file="keys", map_file="blog.map")
    with isolated():
        assert host.script("with pool: pool.map['tea'] = b'4'").end() == 0
        assert (pool.map.copy(), blog.map.copy(), len(pool)) == ({"tea": b"4"}, {}, 1)
        host.script("with pool: print('ready'); input()").says("ready")
        with isolated():
            assert (pool.map.copy(), len(pool)) == ({}, 1)
        assert (pool.map.copy(), len(pool)) == ({"tea": b"4"}, 2)
    assert not open_workers() and pool.config.min_hosts == 2 and not Path("blog.map").exists()


@pytest.mark.parametrize("page", ["languages/python.md", "integrations/python-testing.md"])
def test_the_manual(page: str) -> None:
    (code,) = re.findall(r"with isolated -->\n```python\n(.*?)```", (ROOT / "docs" / page).read_text(), re.DOTALL)
    with isolated():
        exec(code, {})
