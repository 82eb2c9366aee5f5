"""How nodes of `gossip.aio` end: by a cancel scope, by their own hooks, in a forked child."""

import asyncio
import os
import socket
import sys
import threading
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from pathlib import Path
from typing import Any
from unittest import mock

import gossip
import pytest
from gossip import aio
from loops import Main, cancelled, until
from process.test_signals_and_forks import run as run_script
from support import DEADLINE, config, need, pool_config


@pytest.mark.parametrize("inner", ["join", "server"])
def test_a_block_that_a_cancel_scope_ends_says_goodbye_and_frees_its_port(inner: str) -> None:
    anyio = need("anyio")

    async def main() -> None:
        async with aio.Gossip(config("witness")) as witness:
            left = witness.register_pool(pool_config()).events(gossip.MemberLeft)
            with anyio.CancelScope() as scope:
                async with aio.Gossip(config("cancelled")) as node:
                    await node.register_pool(pool_config()).join([witness.address])
                    scope.cancel()
                    if inner == "join":
                        await anyio.sleep(DEADLINE)
                    await need("gossip.contrib.uvicorn").serve(None, node.listen_tcp(), lifespan="off", log_config=None)
            socket.create_server(node.address).close()
            assert not (await asyncio.wait_for(left.get(), DEADLINE)).failed

    if inner == "server":
        need("uvicorn")
    asyncio.run(main())


def test_the_end_of_the_block_also_leaves_synchronous_pools() -> None:
    async def main() -> None:
        async with aio.Gossip(config("witness")) as witness:
            pool = witness.register_pool(pool_config())
            left = pool.events(gossip.MemberLeft)
            async with aio.Gossip(config("a")) as node:
                node.sync.register_pool(pool_config())
                await pool.join([node.address])
            assert not (await asyncio.wait_for(left.get(), DEADLINE)).failed

    asyncio.run(main())


@pytest.mark.parametrize("is_shared", [False, True])
@pytest.mark.parametrize("in_thread", [False, True])
def test_a_server_ends_when_its_synchronous_listener_is_closed(
    run: Callable[[Main], None], node: gossip.Gossip, is_shared: bool, in_thread: bool
) -> None:
    async def main() -> None:
        with node.listen_tcp() as own:
            listener = own.share() if is_shared else own
            descriptor = listener.fileno()
            server = await aio.start_server(lambda reader, writer: None, listener)
            await until(lambda: server.listener._watch._watched >= 0)
            if in_thread:
                await asyncio.to_thread(listener.close)
            else:
                listener.close()
            await server.wait_closed()
            # Otherwise the loop would ignore the next socket with this number.
            assert not asyncio.get_running_loop().remove_reader(descriptor)

    run(main)


def is_polled(watched: socket.socket) -> bool:
    """Whether an epoll instance of this process watches the socket, under any file descriptor."""
    inode = f" ino:{os.fstat(watched.fileno()).st_ino:x} "
    for info in Path("/proc/self/fdinfo").iterdir():
        with suppress(OSError):
            if inode in info.read_text():
                return True
    return False


@pytest.mark.skipif(sys.platform != "linux", reason="only epoll keeps closed file descriptors")
def test_a_loop_does_not_spin_on_a_shared_listener_that_a_thread_closed(
    run: Callable[[Main], None], node: gossip.Gossip
) -> None:
    async def main() -> None:
        with node.listen_tcp() as own, own.share() as shared:
            descriptor = shared.fileno()
            with socket.socket(fileno=os.dup(descriptor)) as of_another_worker:
                server = await aio.start_server(lambda reader, writer: None, shared)
                await until(lambda: is_polled(of_another_worker))
                await asyncio.to_thread(shared.close)
                await server.wait_closed()

                assert not is_polled(of_another_worker)
                await until(lambda: not os.path.exists(f"/proc/self/fd/{descriptor}"))

    run(main)


def test_a_listener_that_was_wrapped_before_a_fork_is_unwatched_in_the_child(node: gossip.Gossip) -> None:
    async def main(listener: aio.Listener) -> None:
        await cancelled(listener.accept())
        assert not asyncio.get_running_loop().remove_reader(listener.sync)

    with node.listen_tcp() as sync:
        with mock.patch("os.getpid", return_value=os.getppid()):
            listener = aio.Listener(sync)
        asyncio.run(main(listener))


# https://github.com/python/cpython/pull/117029
def test_a_loop_that_goes_on_after_the_main_thread_can_use_and_close_its_node() -> None:
    ended = run_script("""
    import asyncio, threading
    from gossip import aio
    from support import config, pool_config

    async def main():
        async with aio.Gossip(config("a")) as node:
            pool = node.register_pool(pool_config())
            while threading.main_thread().is_alive():
                await asyncio.sleep(0.01)
            await pool.send("127.0.0.1:1", b"")
            await pool.shutdown()
        print("closed", node.closed)

    threading.Thread(target=lambda: asyncio.run(main())).start()
    """)

    assert (ended.returncode, ended.stdout, ended.stderr) == (0, "closed True\n", "")


def test_datagrams_and_dials_do_not_wait_for_the_executor_of_the_program(run: Callable[[Main], None]) -> None:
    async def main() -> None:
        busy = threading.Event()
        loop = asyncio.get_running_loop()
        loop.set_default_executor(ThreadPoolExecutor(1))
        working = loop.run_in_executor(None, busy.wait, DEADLINE)
        async with aio.Gossip(config("a")) as node:
            await node.register_pool(pool_config()).send("127.0.0.1:1", b"")
            (await aio.dial(node.address)).close()
            assert not working.done()
            busy.set()
            await working

    run(main)


def test_a_dial_finds_a_member_that_has_left_without_blocking_the_loop(run: Callable[[Main], None]) -> None:
    async def main() -> None:
        async with aio.Gossip(config("a")) as node, aio.Gossip(config("b")) as other, other.listen(0x0101):
            pool, theirs = (each.register_pool(pool_config()) for each in (node, other))
            await theirs.join([node.address], timeout=DEADLINE)
            await theirs.leave(DEADLINE)
            await pool.wait_for(lambda _: "b" not in pool, timeout=DEADLINE)

            # `explain` blocks until the pool's task responds.
            with mock.patch.object(pool, "explain", None), await pool.dial("b", 0x0101) as connection:
                assert connection.getpeername() == other.address

    run(main)


class Closing(aio.Delegate):
    def __init__(self, close: Callable[[], Any]) -> None:
        self.close = close
        self.told: list[str] = []

    async def notify_join(self, member: gossip.Member) -> None:
        await self.close()
        self.told.append("closed")

    async def notify_shutdown(self) -> None:
        self.told.append("the end")


@pytest.mark.parametrize("by_another_task", [False, True])
def test_a_coroutine_hook_may_close_its_node(run: Callable[[Main], None], by_another_task: bool) -> None:
    async def main() -> None:
        node = aio.Gossip(config("a"))

        async def close() -> None:
            if by_another_task:
                await asyncio.create_task(node.close())
            else:
                await node.close()

        delegate = Closing(close)
        node.register_pool(pool_config(), delegate)
        await node.start()
        await until(lambda: delegate.told == ["closed", "the end"])

    run(main)


def test_hooks_that_hang_share_the_time_limit_of_a_shutdown(run: Callable[[Main], None]) -> None:
    async def main() -> None:
        node = aio.Gossip(config("a"))
        for number in range(30):
            node.register_pool(pool_config(number), Closing(asyncio.Event().wait))
        await node.start()
        begun = asyncio.get_running_loop().time()
        await node.shutdown(timeout=DEADLINE)
        # One after the other, they would take 30 s.
        assert asyncio.get_running_loop().time() - begun < 20

    run(main)


def test_the_first_hook_may_use_its_node_though_its_task_begins_at_once() -> None:
    class Looking(aio.Delegate):
        def __init__(self, node: aio.Gossip) -> None:
            self.node = node
            self.found: list[object] = []

        async def notify_join(self, member: gossip.Member) -> None:
            self.node.events(snapshot=False)
            self.found.append(self.node.pools.get(1))

    async def main() -> None:
        asyncio.get_running_loop().set_task_factory(asyncio.eager_task_factory)  # type: ignore[attr-defined,unused-ignore]
        async with aio.Gossip(config("a")) as node:
            for _ in range(20):
                delegate = Looking(node)
                pool = node.register_pool(pool_config(), delegate)
                await until(delegate.found.__len__)
                await pool.shutdown()
                assert delegate.found == [pool]

    asyncio.run(main())


@pytest.mark.filterwarnings("ignore:.*fork.*:DeprecationWarning")
def test_a_forked_child_that_closes_a_listener_does_not_deafen_its_parent() -> None:
    async def main() -> None:
        async with aio.Gossip(config("a")) as node:
            listener = node.listen(0x0101)
            accepting = asyncio.create_task(listener.accept())
            await until(lambda: listener._watch._watched >= 0)
            if (child := os.fork()) == 0:
                listener.close()
                os._exit(0)
            os.waitpid(child, 0)
            with gossip.dial(node.address, 0x0101, timeout=DEADLINE):
                (await asyncio.wait_for(accepting, DEADLINE))[0].close()

    asyncio.run(main())


@pytest.mark.parametrize("target", [("127.0.0.1", 1), "nobody"])
def test_a_datagram_that_has_to_wait_does_not_stop_the_loop(monkeypatch: pytest.MonkeyPatch, target: Any) -> None:
    async def main() -> None:
        async with aio.Gossip(config("a")) as node:
            pool = node.register_pool(pool_config())
            # The core has no function that blocks, and the pool's task ends instead of responding.
            busy = mock.Mock(["send_at_once", "members"], send_at_once=lambda *_: False, members=lambda _: None)
            with monkeypatch.context() as patched, pytest.raises(gossip.ClosedError):
                patched.setattr(pool, "_core", busy)
                patched.setattr(pool._calls, "run", mock.AsyncMock(side_effect=gossip.ClosedError))
                await pool.send(target, b"")

    asyncio.run(main())


def test_hooks_continue_after_one_has_failed_a_test() -> None:
    received: list[bytes] = []

    class Failing(aio.Delegate):
        async def notify_join(self, member: gossip.Member) -> None:
            pytest.fail("this is not an Exception")

        async def notify_msg(self, message: gossip.Message) -> None:
            received.append(message.data)

    async def main() -> None:
        async with aio.Gossip(config("a")) as node:
            pool = node.register_pool(pool_config(), Failing())
            await pool.send_reliable(node.address, b"later", timeout=DEADLINE)
            await until(lambda: received)
            assert pool.stats().callback_errors == 1

    asyncio.run(main())


def test_a_pool_that_has_ended_is_not_listed_when_its_id_is_used_again() -> None:
    async def main() -> None:
        async with aio.Gossip(config("a")) as node:
            await node.register_pool(pool_config()).shutdown()
            node.sync.register_pool(pool_config())
            assert not node.pools

    asyncio.run(main())


def test_a_server_of_asyncio_can_be_stopped_after_its_node() -> None:
    async def main() -> None:
        loop = asyncio.get_running_loop()
        async with aio.Gossip(config("a")) as node:
            listener, packets = node.listen_tcp(), node.packets()
            server = await loop.create_server(asyncio.Protocol, sock=listener.sync)
            transport, _ = await loop.create_datagram_endpoint(asyncio.DatagramProtocol, sock=packets.sync)
        # The loop still watches both. A new socket with the number of one would never be served.
        assert listener.sync.fileno() >= 0 and packets.sync.fileno() >= 0
        server.close()
        transport.close()
        await until(lambda: listener.sync.fileno() == packets.sync.fileno() == -1)

    asyncio.run(main())


def test_the_end_of_a_block_waits_for_a_hook_that_has_closed_the_node(run: Callable[[Main], None]) -> None:
    async def main() -> None:
        closed = asyncio.Event()

        async def close() -> None:
            await node.close()
            closed.set()
            await asyncio.sleep(0.01)

        async with aio.Gossip(config("a")) as node:
            node.register_pool(pool_config(), delegate := Closing(close))
            await closed.wait()
        assert delegate.told == ["closed", "the end"]

    run(main)


def test_a_hook_that_hangs_is_cancelled_at_the_timeout_of_its_pools_shutdown(monkeypatch: pytest.MonkeyPatch) -> None:
    async def main() -> None:
        async with aio.Gossip(config("a")) as node:
            pool = node.register_pool(pool_config(), Closing(asyncio.Event().wait))
            # The core has ended already, so even a timeout of zero is enough for it.
            await asyncio.to_thread(pool.sync.shutdown)
            monkeypatch.setattr(pool.sync, "shutdown", lambda timeout: None)
            with mock.patch("asyncio.timeout", wraps=asyncio.timeout) as timeout:
                await pool.shutdown(timeout=0)
            timeout.assert_called_once_with(0)

    asyncio.run(main())


def test_hooks_that_close_the_node_together_do_not_cancel_each_other(run: Callable[[Main], None]) -> None:
    async def main() -> None:
        async with aio.Gossip(config("a")) as node:
            delegates = [Closing(node.close), Closing(node.close)]
            for id, delegate in enumerate(delegates):
                node.register_pool(pool_config(id), delegate)
            await until(lambda: node.closed)
        assert [delegate.told for delegate in delegates] == [["closed", "the end"]] * 2

    run(main)


def test_the_end_of_a_block_waits_for_a_hook_that_has_replaced_its_pool(run: Callable[[Main], None]) -> None:
    async def main() -> None:
        replaced = asyncio.Event()

        async def replace() -> None:
            await node.pool(1).shutdown()
            node.register_pool(pool_config())
            replaced.set()
            await until(lambda: node.closed)
            # A slow hook.
            await asyncio.sleep(0.1)

        async with aio.Gossip(config("a")) as node:
            node.register_pool(pool_config(), delegate := Closing(replace))
            await replaced.wait()
        assert delegate.told == ["closed", "the end"]

    run(main)
