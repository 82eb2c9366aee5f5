"""A handler starts a task that drains the handler's server, while requests are queued."""

import asyncio
from collections.abc import Awaitable, Callable, Coroutine
from typing import Any

import gossip
import gossip.aio
import pytest
from support import DEADLINE, config, pool_config

Drain = Coroutine[Any, Any, None]


async def not_at_all(drain: Drain) -> asyncio.Task[None]:
    task = asyncio.create_task(drain)
    await asyncio.sleep(0)
    return task


async def later(drain: Drain) -> None:
    await (await not_at_all(drain))


async def in_a_group(drain: Drain) -> None:
    async with asyncio.TaskGroup() as group:
        group.create_task(drain)


@pytest.mark.parametrize(
    ("await_it", "expected"),
    [
        pytest.param(not_at_all, ["work", "work", "drained"], id="not_at_all"),
        pytest.param(later, ["drained", "work", "work"], id="later"),
        pytest.param(in_a_group, ["drained", "work", "work"], id="group"),
        pytest.param(asyncio.gather, ["drained", "work", "work"], id="gather"),
        pytest.param(asyncio.shield, ["drained", "work", "work"], id="shield"),
        pytest.param(lambda drain: asyncio.wait_for(drain, DEADLINE), ["drained", "work", "work"], id="wait_for"),
        pytest.param(lambda drain: asyncio.wait([asyncio.create_task(drain)]), ["drained", "work", "work"], id="wait"),
    ],
)
def test_it_waits_for_the_queue_unless_the_handler_awaits_it(
    await_it: Callable[[Drain], Awaitable[object]], expected: list[str]
) -> None:
    steps: list[str] = []

    async def main() -> None:
        closed, ended = asyncio.Event(), asyncio.Event()

        async def drain() -> None:
            steps.append("drained" if await server.drain(DEADLINE / 2) else "timed out")
            ended.set()

        async def handle(request: gossip.Message) -> bytes:
            await closed.wait()
            if request.data == b"stop":
                await await_it(drain())
            else:
                steps.append("work")
            return b""

        async with gossip.aio.Gossip(config("a")) as node:
            pool = node.register_pool(pool_config())
            server = pool.serve("admin", handle, tasks=1)
            pool.serve("other", lambda request: b"")
            calls = asyncio.gather(*[pool.request("a", "admin", it, timeout=DEADLINE) for it in (b"stop", b"1", b"2")])
            # After this reply, the earlier requests are queued.
            await asyncio.create_task(pool.request("a", "other", b"", timeout=DEADLINE))
            server.close()
            closed.set()
            await calls
            await ended.wait()

    asyncio.run(main())
    assert steps == expected
