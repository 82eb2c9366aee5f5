"""A dial reaches its listener, even if the loop stalls for longer than the receiver's `sniff_timeout`."""

import asyncio
import contextlib
import socket
import time
from collections.abc import Callable

import pytest
from conftest import MakeNode
from gossip import aio
from loops import Main
from support import DEADLINE


async def pass_turns(turns: int) -> None:
    for _ in range(turns):
        await asyncio.sleep(0)


@pytest.mark.parametrize("turns", [1, 2])
def test_a_stalled_dial_reaches_its_listener(run: Callable[[Main], None], make_node: MakeNode, turns: int) -> None:
    node = make_node("a", sniff_timeout=0.5)

    async def main() -> None:
        with node.listen(0x0101) as service, node.listen_tcp():
            dialling = asyncio.create_task(aio.dial(node.address, 0x0101))
            await pass_turns(turns)
            time.sleep(1)
            service.settimeout(DEADLINE)
            with await dialling as client, service.accept()[0] as server:
                assert server.getpeername() == client.getsockname()

    run(main)


def distant_server(stack: contextlib.ExitStack) -> socket.socket:
    """A server whose backlog is full. As in a real network, a handshake then ends after `connect` has returned."""
    server = stack.enter_context(socket.create_server(("127.0.0.1", 0), backlog=0))
    server.settimeout(DEADLINE)
    stack.enter_context(socket.create_connection(server.getsockname()))
    return server


def test_a_connection_that_was_made_during_a_stall_is_replaced(run: Callable[[Main], None]) -> None:
    async def main() -> None:
        with contextlib.ExitStack() as stack:
            server = distant_server(stack)
            dialling = asyncio.create_task(aio.dial(server.getsockname(), 0x0101))
            await pass_turns(5)
            server.accept()[0].close()
            # This blocks the loop until the kernel repeats the handshake, a second later.
            late = stack.enter_context(server.accept()[0])

            client = stack.enter_context(await dialling)

            assert late.recv(2) == b""
            fresh = stack.enter_context(server.accept()[0])
            assert (fresh.recv(2), fresh.getpeername()) == (b"\x01\x01", client.getsockname())
            assert not client.getblocking()

    run(main)


def test_a_handshake_can_be_cancelled_or_refused_later(run: Callable[[Main], None]) -> None:
    async def main() -> None:
        with contextlib.ExitStack() as stack:
            address = distant_server(stack).getsockname()
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(aio.dial(address, 0x0101), 0.05)
            dialling = asyncio.create_task(aio.dial(address, 0x0101))
            await pass_turns(5)
        with pytest.raises(ConnectionRefusedError):
            await dialling

    run(main)
