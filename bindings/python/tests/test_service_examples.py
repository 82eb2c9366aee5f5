"""The examples that serve, as users run them."""

import asyncio
import json
import signal
import socket
import threading
import urllib.request
from collections import Counter
from collections.abc import Iterator
from contextlib import ExitStack
from pathlib import Path
from typing import Any

import gossip
import pytest
from support import DEADLINE, eventually, need
from test_examples import EXAMPLES, Process
from test_servers import asgi

HERE = Path(__file__).parent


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
    while True:
        text = process.lines.get(timeout=DEADLINE)
        if text.startswith(beginning):
            return text.removeprefix(beginning)


def get(url: str, data: bytes | None = None) -> bytes:
    with urllib.request.urlopen(url, data, timeout=DEADLINE) as response:
        body: bytes = response.read()
        return body


def until(url: str, condition: Any) -> Any:
    """What the url brings, once it is so."""
    values: list[Any] = []

    def holds() -> object:
        values[:] = [json.loads(get(url))]
        return condition(values[0])

    eventually(holds, url)
    return values[0]


@pytest.mark.parametrize("ending", [signal.SIGTERM, signal.SIGINT])
def test_http_of_the_standard_library(start: Any, ending: signal.Signals) -> None:
    one = start("http_service.py", "one")
    url = line(one, "http://")
    two = start("http_service.py", "two", url)
    other = line(two, "http://")

    members = until(f"http://{url}/", lambda members: len(members) == 2)
    assert members == [{"name": "one", "address": url}, {"name": "two", "address": other}]
    assert b"memberlist" in get(f"http://{url}/metrics")
    host, port = other.split(":")
    with socket.create_connection((host, int(port)), timeout=DEADLINE) as silent:
        silent.sendall(b"GET / HTTP/1.1\r\n")
        assert get(f"http://{other}/"), "the silent client has been accepted, too"
        two.process.send_signal(ending)
        assert two.process.wait(DEADLINE) == 0
    until(f"http://{url}/", lambda members: len(members) == 1)


def test_a_web_application(start: Any) -> None:
    for package in ("uvicorn", "starlette"):
        need(package)
    one = start("web_app.py", "one")
    url = line(one, "http://")
    two = start("web_app.py", "two", url)
    other = line(two, "http://")

    members = until(f"http://{url}/members", lambda members: len(members) == 2)
    assert members[1] == {"name": "two", "address": other, "state": "alive", "meta": "role=web"}
    assert get(f"http://{url}/broadcast", b"hello, everyone") == b"on its way\n"
    assert "hello, everyone" in until(f"http://{other}/messages", lambda messages: messages)
    with pytest.raises(urllib.request.HTTPError, match="413") as refused:
        get(f"http://{url}/broadcast", bytes(100_000))
    refused.value.close()
    with pytest.raises(urllib.request.HTTPError, match="400") as refused:
        get(f"http://{url}/broadcast", b"\xf7rly")
    refused.value.close()
    assert b"memberlist" in get(f"http://{other}/metrics")
    two.process.send_signal(signal.SIGTERM)
    assert two.process.wait(DEADLINE) == 0
    until(f"http://{url}/members", lambda members: len(members) == 1)


@pytest.mark.parametrize("service", ["web_app.py", "http_service.py", "gunicorn_service.py"])
def test_a_service_that_ends_answers_or_refuses(start: Any, service: str) -> None:
    for package in {"web_app.py": ["uvicorn", "starlette"], "gunicorn_service.py": ["gunicorn"]}.get(service, []):
        need(package)
    if service == "gunicorn_service.py":
        seed = line(start("http_service.py", "seed"), "http://")
        ending = start(str(HERE / service), seed)
    else:
        ending = start(service, "one")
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


def test_gunicorn_serves_a_burst_that_arrives_while_its_workers_are_busy(start: Any) -> None:
    need("gunicorn")
    server = start(str(HERE / "gunicorn_service.py"), line(start("http_service.py", "seed"), "http://"))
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
