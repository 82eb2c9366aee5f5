"""Requests at Ctrl-C, at a fork, at the interpreter's exit, and at the end of an event loop."""

import asyncio
import signal
import textwrap
from collections.abc import Callable

import gossip
import pytest
from gossip import aio
from loops import Main, until
from process.test_signals_and_forks import run as run_script
from support import DEADLINE, config, pool_config

START = """
import os, signal, sys, threading
import gossip
from support import DEADLINE, config, pool_config

node = gossip.Gossip(config("a")).start()
pool = node.register_pool(pool_config())
"""


def output_of(script: str) -> tuple[int, str, str]:
    ended = run_script(START + textwrap.dedent(script), "-W", "ignore::DeprecationWarning")
    return ended.returncode, ended.stdout, ended.stderr


def test_ctrl_c_ends_a_request_and_the_block_answers_it() -> None:
    status, output, errors = output_of("""
        interrupted = threading.Event()

        def handler(request):
            os.kill(os.getpid(), signal.SIGINT)
            interrupted.wait(DEADLINE)
            print("answered")
            return b""

        with node, pool.serve("t", handler):
            try:
                pool.request("a", "t", b"", timeout=3600)
            finally:
                interrupted.set()
    """)
    assert (status, output) == (-signal.SIGINT, "answered\n")
    assert errors.count("Traceback") == 1 and errors.endswith("KeyboardInterrupt\n")


@pytest.mark.slow
def test_the_interpreter_exits_quietly_with_stuck_and_busy_handlers() -> None:
    assert output_of("""
        entered = threading.Semaphore(0)

        def call(topic):
            while True:
                try:
                    pool.request("a", topic, b"", timeout=3600)
                except gossip.NotTakenError:
                    return

        pool.serve("stuck", lambda _: entered.release() or threading.Event().wait())
        pool.serve("busy", lambda _: b"", threads=2)
        pool.serve("idle", lambda _: b"")
        for topic in ("busy", "stuck"):
            threading.Thread(target=call, args=(topic,), daemon=True).start()
        entered.acquire()
    """) == (0, "", "")


def test_a_forked_child_leaves_the_server_to_its_parent() -> None:
    assert output_of("""
        with node, pool.serve("t", lambda request: request.data):
            if (child := os.fork()) == 0:
                for call in (lambda: pool.request("a", "t", b""), lambda: pool.serve("u", bytes)):
                    try:
                        call()
                    except gossip.ForkedError:
                        print("forked", flush=True)
                sys.exit()
            assert os.waitpid(child, 0)[1] == 0
            print(pool.request("a", "t", b"served", timeout=DEADLINE).decode())
    """) == (0, "forked\nforked\nserved\n", "")


def test_the_end_of_an_asyncio_block_answers_or_cancels_and_leaves_no_task(
    run: Callable[[Main], None], monkeypatch: pytest.MonkeyPatch
) -> None:
    started: list[bytes] = []

    async def sleep(request: gossip.Message) -> bytes:
        started.append(request.data)
        await asyncio.sleep(float(request.data))
        return b"done"

    async def main() -> None:
        before = asyncio.all_tasks()
        async with aio.Gossip(config("a")) as a, aio.Gossip(config("b")) as b:
            # Without probes, a slow machine can't make a member look dead.
            caller, callee = (node.register_pool(pool_config(probe_interval=0)) for node in (a, b))
            await caller.join([b.address], timeout=DEADLINE)
            await caller.wait_for(2)
            async with callee.serve("t", sleep):
                call = asyncio.create_task(caller.request("b", "t", b"0.05", timeout=DEADLINE))
                await until(lambda: len(started) == 1)
            assert await call == b"done"

            monkeypatch.setattr("gossip.aio._request_server.CLOSE_TIMEOUT", 0.01)
            async with callee.serve("t", sleep):
                call = asyncio.create_task(caller.request("b", "t", b"3600", timeout=DEADLINE))
                await until(lambda: len(started) == 2)
            with pytest.raises(gossip.RequestError, match="the server has stopped"):
                await call
            forgotten = callee.serve("t", sleep)
        assert forgotten.closed and await forgotten.drain(0)
        await until(lambda: asyncio.all_tasks() == before)

    run(main)
