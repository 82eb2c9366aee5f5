"""The node of `connect` keeps no event loop alive."""

import asyncio
import gc
import sys
import weakref

import pytest
from gossip import aio
from leaks import sockets_and_threads
from support import DEADLINE, need

from connect.hosts import host as host

pool = aio.connect("shop")


@pytest.fixture
def any_order_of_finalisers(monkeypatch: pytest.MonkeyPatch) -> None:
    """The collector may close a loop's own socket first, and asyncio's finaliser then raises an error.

    pytest would keep that error, and with it the loop.
    """
    report = sys.unraisablehook

    def report_others(error: sys.UnraisableHookArgs) -> None:
        if str(error.exc_value) != "Invalid file descriptor: -1":
            report(error)

    monkeypatch.setattr(sys, "unraisablehook", report_others)


@pytest.mark.usefixtures("any_order_of_finalisers")
@pytest.mark.filterwarnings("ignore::ResourceWarning")
@pytest.mark.parametrize("leaves_task", [False, True])
def test_dropped_loops_are_freed(leaves_task: bool) -> None:
    async def view() -> weakref.ref[asyncio.AbstractEventLoop]:
        if leaves_task:
            asyncio.ensure_future((await pool.subscribe("news")).get())
        assert (await pool.call("echo", b"tea", timeout=DEADLINE)).data == b"tea"
        return weakref.ref(asyncio.get_running_loop())

    with pool.sync:
        pool.sync.serve("echo", lambda request: request.data)
        before = sockets_and_threads()
        loops = [asyncio.new_event_loop().run_until_complete(view()) for _ in range(20)]
        gc.collect()
        assert not any(loop() for loop in loops)
        # A loop whose finaliser has raised an error is freed by the next collection.
        gc.collect()
        assert not [each for each in sockets_and_threads() - before if "socket" in each]


@pytest.mark.parametrize("name", ["asyncio", "uvloop"])
def test_a_paused_loop_keeps_its_calls(name: str) -> None:
    with pool.sync, asyncio.Runner(loop_factory=need(name).new_event_loop) as runner:
        loop = runner.get_loop()
        reading = weakref.ref(loop.create_task(runner.run(pool.subscribe("news")).get()))
        runner.run(asyncio.sleep(0))
        asyncio.run(pool.wait_ready())
        gc.collect()
        pool.sync.publish("news", b"tea")
        assert (task := reading()) and "tea" in repr(runner.run(asyncio.wait_for(task, DEADLINE)))
