"""Handlers that drain their own server while requests are queued."""

import asyncio

import gossip
import gossip.aio
import pytest
from support import DEADLINE, config, pool_config


@pytest.mark.parametrize(
    ("tasks", "expected"),
    [(1, [b"drain", b"work"]), (2, [b"work", b"drain"]), (2, [b"drain", b"work", b"drain"])],
)
def test_a_handler_waits_only_for_requests_that_can_begin(tasks: int, expected: list[bytes]) -> None:
    ended: list[bytes] = []

    async def main() -> None:
        closed = asyncio.Event()

        async def handle(request: gossip.Message) -> bytes:
            await closed.wait()
            if request.data == b"drain":
                assert await server.drain(DEADLINE / 2)
            ended.append(request.data)
            return b""

        async with gossip.aio.Gossip(config("a")) as node:
            pool = node.register_pool(pool_config())
            server = pool.serve("admin", handle, tasks=tasks)
            pool.serve("other", lambda request: b"")
            calls = asyncio.gather(*[pool.request("a", "admin", data, timeout=DEADLINE) for data in sorted(expected)])
            # After this reply, the earlier requests are queued.
            await asyncio.create_task(pool.request("a", "other", b"", timeout=DEADLINE))
            server.close()
            closed.set()

            assert await server.drain(DEADLINE)
            assert ended == expected
            await calls

    asyncio.run(main())
