"""The examples that serve, as users run them."""

import asyncio
import signal
import socket
import threading
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack
from typing import Any

import gossip
import pytest
from servers.test_servers import asgi
from support import DEADLINE, TESTS, eventually, need, pool_config

from examples.test_examples import EXAMPLES, Process


@pytest.fixture
def start() -> Iterator[Any]:
    with ExitStack() as stack:

        def start(name: str, *arguments: str) -> Process:
            process = Process(str(EXAMPLES / name), *arguments)
            stack.callback(process.kill)
            return process

        yield start


def line(process: Process, beginning: str) -> str:
    """The rest of the next line that begins so."""
    return process.says(beginning).removeprefix(beginning)


def test_gunicorn_answers_or_refuses_clients_that_keep_coming(start: Any, node: gossip.Gossip) -> None:
    need("gunicorn")
    ending = start(str(TESTS / "servers/gunicorn_service.py"), node.register_pool(pool_config()).local_node.endpoint)
    host, port = line(ending, "http://").split(":")
    outcomes: Counter[str] = Counter()

    def ask() -> None:
        while not outcomes["refused"]:
            try:
                with socket.create_connection((host, int(port)), timeout=DEADLINE) as client:
                    client.sendall(b"GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n")
                    outcomes["answered" if client.recv(100) else "broken"] += 1
            except ConnectionRefusedError:
                outcomes["refused"] += 1
            except OSError:
                outcomes["broken"] += 1

    clients = [threading.Thread(target=ask) for _ in range(4)]
    for client in clients:
        client.start()
    eventually(lambda: outcomes["answered"] > 20)
    ending.process.send_signal(signal.SIGTERM)
    for client in clients:
        client.join()

    assert ending.process.wait(DEADLINE) == 0
    # The kernel resets connections that arrive between the last accept and the close: at most one per client.
    assert outcomes["broken"] <= len(clients), outcomes


def burst(stack: ExitStack, address: tuple[str, int], count: int, end: bytes = b"\r\n") -> list[socket.socket]:
    """Opens connections, and sends a request on each."""
    clients = []
    for _ in range(count):
        clients.append(stack.enter_context(socket.create_connection(address, DEADLINE)))
        clients[-1].sendall(b"GET / HTTP/1.1\r\nHost: a\r\nConnection: close\r\n" + end)
    return clients


def statuses(clients: list[socket.socket]) -> set[bytes]:
    found = set()
    for client in clients:
        with client, client.makefile("rb") as response:
            found.add(response.read()[:12])
    return found


def test_uvicorn_serves_a_burst_that_arrives_while_its_loop_is_blocked(node: gossip.Gossip) -> None:
    need("uvicorn")
    from gossip.contrib.uvicorn import serve

    async def main() -> None:
        with ExitStack() as stack, node.listen_tcp() as listener:
            serving = asyncio.create_task(serve(asgi, listener, log_config=None))
            await asyncio.to_thread(statuses, burst(stack, node.address, 1))
            clients = burst(stack, node.address, 300)
            eventually(lambda: listener.pending == 300)
            assert await asyncio.to_thread(statuses, clients) == {b"HTTP/1.1 200"}
            node.stop_accepting()
            await serving

    asyncio.run(main())


def test_gunicorn_serves_a_burst_that_arrives_while_its_workers_are_busy(start: Any, node: gossip.Gossip) -> None:
    need("gunicorn")
    server = start(str(TESTS / "servers/gunicorn_service.py"), node.register_pool(pool_config()).local_node.endpoint)
    host, port = line(server, "http://").split(":")
    with ExitStack() as stack:
        slow = burst(stack, (host, int(port)), 2, end=b"")
        # More than fit into the socket to the workers and a backlog of 128.
        clients = burst(stack, (host, int(port)), 450)
        for client in clients + slow:
            client.sendall(b"\r\n" if client in slow else b"")
            client.shutdown(socket.SHUT_WR)
        assert statuses(slow + clients) == {b"HTTP/1.1 200"}
    server.process.terminate()
    assert server.process.wait(DEADLINE) == 0
