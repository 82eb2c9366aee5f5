"""No hook stops the hooks after it, and no valid delegate is refused."""

import asyncio
import functools
import sys
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Any

import gossip
import pytest
from gossip import aio
from gossip.testing import Simulation
from loops import Main, until
from process.test_signals_and_forks import run as run_script
from support import config, pool_config


async def failed_group() -> None:
    async def fail() -> None:
        raise ValueError

    with suppress(ExceptionGroup):
        async with asyncio.TaskGroup() as group:
            group.create_task(fail())


async def group_then_cancelled_future() -> None:
    await failed_group()
    future = asyncio.get_running_loop().create_future()
    future.cancel()
    await future


async def cancel_and_return() -> None:
    task = asyncio.current_task()
    assert task
    task.cancel()


async def cancel_and_wait() -> None:
    await cancel_and_return()
    await asyncio.Event().wait()


class Troubled(aio.Delegate):
    def __init__(self, trouble: Callable[[], Awaitable[None]]) -> None:
        self.trouble = trouble
        self.received: list[bytes] = []

    async def notify_msg(self, message: gossip.Message) -> None:
        await asyncio.sleep(0)
        self.received.append(message.data)
        await self.trouble()


@pytest.mark.parametrize(
    ("trouble", "errors"),
    [(failed_group, 0), (group_then_cancelled_future, 3), (cancel_and_return, 0), (cancel_and_wait, 3)],
)
def test_a_cancellation_in_a_hook_ends_only_that_call(
    run: Callable[[Main], None], trouble: Callable[[], Awaitable[None]], errors: int
) -> None:
    async def main() -> None:
        async with aio.Gossip(config("a")) as node:
            pool = node.register_pool(pool_config(), delegate := Troubled(trouble))
            for data in (b"1", b"2", b"3"):
                # Blocks the loop, so that the calls are in one batch.
                pool.sync.send_reliable(node.address, data)
            await until(lambda: len(delegate.received) == 3 and pool.stats().callback_errors == errors)
            assert delegate.received == [b"1", b"2", b"3"]

    run(main)


def test_a_simulation_raises_the_cancellation_of_a_hook() -> None:
    class Joining(aio.Delegate):
        async def notify_join(self, member: gossip.Member) -> None:
            await group_then_cancelled_future()

    with pytest.raises(RuntimeError, match="notify_join was cancelled"), Simulation(1) as sim:
        sim.spawn_one("a", gossip.PoolConfig.local(1), delegate=lambda node: Joining())
        sim.advance(1)


def test_hooks_continue_if_the_program_does_after_an_exit() -> None:
    async def leave() -> None:
        if delegate.received == [b"1"]:
            sys.exit()

    async def start() -> None:
        await node.start()
        pool = node.register_pool(pool_config(), delegate)
        for data in (b"1", b"2"):
            pool.sync.send_reliable(node.address, data)

    node, delegate = aio.Gossip(config("a")), Troubled(leave)
    with asyncio.Runner() as runner:
        with pytest.raises(SystemExit):
            runner.run(start())
            runner.get_loop().run_forever()
        runner.run(until(lambda: len(delegate.received) == 2))
        runner.run(node.close())


def test_cancelling_all_tasks_ends_the_hooks_with_a_warning(caplog: pytest.LogCaptureFixture) -> None:
    async def swallow() -> None:
        with suppress(asyncio.CancelledError):
            await asyncio.Event().wait()

    async def main() -> None:
        async with aio.Gossip(config("a")) as node:
            pool = node.register_pool(pool_config(), delegate := Troubled(swallow))
            await pool.send_reliable(node.address, b"")
            await until(lambda: delegate.received)
            others = asyncio.all_tasks() - {asyncio.current_task()}
            for task in others:
                task.cancel()
            await until(lambda: all(task.done() for task in others))

    asyncio.run(main())

    assert "the task that calls the hooks was cancelled" in caplog.text


def logged(method: Callable[..., None]) -> Callable[..., None]:
    """A decorator without `functools.wraps`."""
    return lambda self, member: method(self, member)


def direct(self: Any, member: object) -> None:
    self.notify_updates()


@pytest.mark.parametrize(
    "user",
    [
        lambda self: [self.notify_updates() for _ in range(1)],
        lambda self: lambda: lambda: self.notify_updates(),
        lambda self: getattr(self, "notify_updates")(),  # noqa: B009
        logged(direct),
        functools.cache(direct),
        functools.partialmethod(direct, None),
        property(lambda self: self.notify_updates),
        functools.cached_property(lambda self: self.notify_updates),
    ],
)
def test_a_method_that_the_class_uses_is_not_a_misspelt_hook(node: gossip.Gossip, user: object) -> None:
    service = type("Service", (gossip.Delegate,), {"user": user, "notify_updates": lambda self: None})

    assert node.register_pool(pool_config(), service()).id == 1


@pytest.mark.parametrize("name", ["notify_client_of_update", "notify_update_subscribers", "notify_conflict_to_ui"])
def test_a_name_that_only_contains_a_hook_is_not_refused(node: gossip.Gossip, name: str) -> None:
    service = type("Service", (gossip.Delegate,), {name: lambda self: None})

    with pytest.warns(UserWarning, match=f"{name} is not a hook"):
        node.register_pool(pool_config(), service())


def test_annotations_of_hooks_are_not_evaluated() -> None:
    ended = run_script("""
    import asyncio, gossip
    from support import config, pool_config

    class Threads(gossip.Delegate):
        def notify_join(self, member: Member) -> gossip.Missing:
            print("thread")

    class Coroutines(gossip.aio.Delegate):
        async def notify_join(self, member: Member | None) -> None:
            print("coroutine")

    async def main(delegate):
        async with gossip.aio.Gossip(config("a")) as node:
            await node.register_pool(pool_config(), delegate).wait_for(1)

    asyncio.run(main(Threads()))
    asyncio.run(main(Coroutines()))
    """)

    assert (ended.stdout, ended.stderr) == ("thread\ncoroutine\n", "")
