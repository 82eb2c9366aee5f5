"""Handlers that write, broadcast and call while their node stops."""

import asyncio
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor

import gossip
import pytest
from conftest import MakeNode
from gossip import aio
from support import DEADLINE, config, eventually

from rpc.busy_server import patient

SERVER = config("server", leave_timeout=DEADLINE)
ENDINGS = ["leave of the pool", "leave of the node", "end of the block"]


class Caller:
    """A member that calls the topic `work` once, as soon as it is served."""

    def __init__(self, node: gossip.Gossip, thread: ThreadPoolExecutor) -> None:
        self.pool = node.register_pool(patient(map_size=1 << 20))
        self.server_config = patient(map_size=1 << 20, seeds=[node.address])
        self.pool.serve("other", lambda _: b"other")
        self.is_taken = threading.Event()
        self._messages = self.pool.messages()
        self._call = thread.submit(self.pool.call, "work", b"", timeout=DEADLINE)

    def wait_for_leave(self) -> None:
        """Holds a handler until the leave of its node has withdrawn the topic."""
        self.is_taken.set()
        eventually(lambda: not self.pool.servers("work"))

    def expect_all_effects(self) -> None:
        assert self._call.result().data == b"other own"
        eventually(lambda: self.pool.map.get("last") == b"write" and self.pool.stats().members_left == 1)
        assert self._messages.get(timeout=DEADLINE).data == b"last broadcast"


@pytest.fixture
def caller(make_node: MakeNode) -> Iterator[Caller]:
    with ThreadPoolExecutor(1) as thread:
        yield Caller(make_node("caller"), thread)


@pytest.mark.parametrize("ending", ENDINGS)
def test_a_handler_on_a_thread(caller: Caller, ending: str) -> None:
    def work(request: gossip.Message) -> bytes:
        caller.wait_for_leave()
        replies = [pool.call(topic, b"").data for topic in ("other", "own")]
        pool.map["last"] = b"write"
        pool.broadcast(b"last broadcast")
        return b" ".join(replies)

    with gossip.Gossip(SERVER) as node:
        pool = node.register_pool(caller.server_config)
        pool.serve("own", lambda _: b"own")
        pool.serve("work", work)
        assert caller.is_taken.wait(DEADLINE)
        if ending != "end of the block":
            (pool if ending == "leave of the pool" else node).leave(DEADLINE)
    caller.expect_all_effects()


@pytest.mark.parametrize("ending", ENDINGS)
def test_a_coroutine(caller: Caller, ending: str) -> None:
    async def main() -> None:
        async def work(request: gossip.Message) -> bytes:
            await asyncio.to_thread(caller.wait_for_leave)
            replies = [(await pool.call(topic, b"")).data for topic in ("other", "own")]
            pool.map["last"] = b"write"
            await pool.broadcast(b"last broadcast")
            return b" ".join(replies)

        async with aio.Gossip(SERVER) as node:
            pool = node.register_pool(caller.server_config)
            pool.serve("own", lambda _: b"own")
            pool.serve("work", work)
            assert await asyncio.to_thread(caller.is_taken.wait, DEADLINE)
            if ending != "end of the block":
                await (pool if ending == "leave of the pool" else node).leave(DEADLINE)

    asyncio.run(main())
    caller.expect_all_effects()


def test_a_node_omits_itself_as_soon_as_it_stops_serving(node: gossip.Gossip) -> None:
    pool = node.register_pool(patient())
    with pool.serve("work", lambda _: b"") as server:
        eventually(lambda: pool.servers("work"))
        server.close()
        assert pool.servers("work") == []
        assert pool.request_all("work", b"") == []
