"""Uses each kind of wait in `gossip.aio`. The tests run it under tools that change asyncio for the whole process."""

import asyncio
import socket

import gossip
from gossip import aio
from gossip.testing import cluster

TIMEOUT = 20


class Hooks(aio.Delegate):
    def __init__(self) -> None:
        self.messages: asyncio.Queue[bytes] = asyncio.Queue()

    async def notify_msg(self, message: gossip.Message) -> None:
        await self.messages.put(message.data)

    async def local_state(self, join: bool) -> bytes:
        return await asyncio.sleep(0, b"state")


async def echo(request: gossip.Message) -> bytes:
    return await asyncio.sleep(0, request.data)


async def main() -> None:
    async with asyncio.timeout(TIMEOUT), cluster(2) as (one, two):
        hooks = Hooks()
        a, b = one.register_pool(gossip.PoolConfig.local(2)), two.register_pool(gossip.PoolConfig.local(2), hooks)
        async with a.events(gossip.MemberJoined, snapshot=False) as joins:
            await a.join([two.address])
            assert (await joins.get()).member.name == "n001"
        await a.send("n001", b"hello", reliable=True)
        assert await hooks.messages.get() == b"hello"

        texts = [b"%d" % number for number in range(20)]
        for handler in (echo, lambda request: request.data):
            async with b.serve("echo", handler, tasks=2):
                calls = (a.request("n001", "echo", text, timeout=TIMEOUT) for text in texts)
                assert await asyncio.gather(*calls) == texts
        [error] = await asyncio.gather(a.request("n001", "other", b"", timeout=TIMEOUT), return_exceptions=True)
        assert isinstance(error, gossip.NotTakenError)

        with socket.create_server(("127.0.0.1", 0)) as silent:
            [end] = await asyncio.gather(asyncio.wait_for(a.join([silent.getsockname()]), 0.01), return_exceptions=True)
            assert isinstance(end, TimeoutError)
    print("done")


async def nested() -> None:
    """Runs the loop inside a handler, and inside a task whose result has arrived together with another one."""
    async with asyncio.timeout(TIMEOUT), cluster(1) as (node,):
        pool = node.pool(1)

        async def ask(topic: str) -> bytes:
            return await pool.request("n000", topic, b"text", timeout=TIMEOUT)

        async def wait_for_second() -> bytes:
            await ask("echo")
            return asyncio.get_running_loop().run_until_complete(second)

        pool.sync.serve("echo", lambda request: request.data)
        pool.serve("relay", lambda _: asyncio.run(ask("echo")))
        assert asyncio.run(ask("relay")) == b"text"

        first, second = asyncio.create_task(wait_for_second()), asyncio.create_task(ask("echo"))
        await asyncio.sleep(0)
        # This blocks the loop until the earlier requests have ended.
        pool.sync.request("n000", "echo", b"", timeout=TIMEOUT)
        assert await first == b"text"
    print("done")
