"""Each row of the manual's table of servers with TLS, and the errors for the forms that can't work."""

import asyncio
import re
import socket
import ssl
import sys
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager, suppress
from pathlib import Path
from typing import Any

import gossip
import pytest
from gossip import aio
from gossip.contrib.relay import Relay
from loops import connections_closed
from process.test_signals_and_forks import ENVIRONMENT
from rig.process import Process
from support import DEADLINE, ROOT, need

from servers import test_servers
from servers.test_servers import BODY, asgi, certificate, get, in_loop, stream, wsgi

__all__ = ["certificate"]

Serving = AbstractContextManager[None]


def secure(certificate: Path) -> ssl.SSLContext:
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(certificate)
    return context


def http_server(listener: gossip.Listener, certificate: Path) -> Serving:
    return test_servers.http_server(listener, secure(certificate))


def aio_server(listener: gossip.Listener, certificate: Path) -> Serving:
    return test_servers.aio_server(listener, secure(certificate))


def uvicorn(listener: gossip.Listener, certificate: Path) -> Serving:
    need("uvicorn")
    from gossip.contrib.uvicorn import serve

    async def main(ending: asyncio.Event) -> None:
        file = str(certificate)
        serving = asyncio.create_task(serve(asgi, listener, ssl_certfile=file, ssl_keyfile=file, log_config=None))
        await ending.wait()
        listener.close()
        await serving

    return in_loop(main)


def hypercorn(listener: gossip.Listener, certificate: Path) -> Serving:
    serve = need("hypercorn.asyncio").serve
    from gossip.contrib.hypercorn import Config

    config = Config(listener, certfile=str(certificate), keyfile=str(certificate), errorlog=None)

    async def main(ending: asyncio.Event) -> None:
        await serve(asgi, config, shutdown_trigger=ending.wait)
        await connections_closed()

    return in_loop(main)


def aiohttp(listener: gossip.Listener, certificate: Path) -> Serving:
    return test_servers.aiohttp_server(listener, secure(certificate))


@contextmanager
def waitress(listener: gossip.Listener, certificate: Path) -> Iterator[None]:
    need("waitress")
    with Relay(listener, ssl=secure(certificate)) as relay:
        with test_servers.waitress_with(unix_socket=relay.path, url_scheme="https"):
            yield


ROWS: dict[str, Callable[[gossip.Listener, Path], Serving]] = {
    "`http.server`": http_server,
    "asyncio": aio_server,
    "uvicorn": uvicorn,
    "aiohttp": aiohttp,
    "hypercorn": hypercorn,
    "waitress": waitress,
}


def check_only_tls(address: tuple[str, int], certificate: Path) -> None:
    trusting = ssl.create_default_context(cafile=certificate)
    for _ in range(3):
        assert get(address, trusting) == BODY
    with socket.create_connection(address, DEADLINE) as client, client.makefile("rb") as response:
        client.sendall(b"GET / HTTP/1.0\r\n\r\n")
        with suppress(ConnectionResetError):
            assert BODY not in response.read()


def test_every_row_has_a_test() -> None:
    page = (ROOT / "docs" / "integrations/python-servers.md").read_text()
    rows = re.findall(r"^\| ([\w`.]+)", page.partition("| server |")[2].partition("\n\n")[0], re.MULTILINE)

    # Those of gRPC are in test_grpc.py.
    assert set(rows) == {*ROWS, "gunicorn", "grpclib", "grpcio"}


@pytest.mark.parametrize("row", ROWS)
def test_a_server_serves_only_tls(node: gossip.Gossip, certificate: Path, row: str) -> None:
    with node.listen_tcp() as listener, ROWS[row](listener, certificate):
        check_only_tls(node.address, certificate)


def test_hypercorn_speaks_http2(node: gossip.Gossip, certificate: Path) -> None:
    http2, events = need("h2.connection").H2Connection(), need("h2.events")
    trusting = ssl.create_default_context(cafile=certificate)
    trusting.set_alpn_protocols(["h2"])
    with (
        node.listen_tcp() as listener,
        hypercorn(listener, certificate),
        trusting.wrap_socket(socket.create_connection(node.address, DEADLINE), server_hostname="127.0.0.1") as client,
    ):
        assert client.selected_alpn_protocol() == "h2"
        http2.initiate_connection()
        request = {":method": "GET", ":path": "/", ":scheme": "https", ":authority": "127.0.0.1"}
        http2.send_headers(1, list(request.items()), end_stream=True)
        received: list[Any] = []
        while not any(isinstance(event, events.StreamEnded) for event in received):
            client.sendall(http2.data_to_send())
            assert (data := client.recv(65536))
            received += http2.receive_data(data)

    assert b"".join(event.data for event in received if isinstance(event, events.DataReceived)) == BODY


GUNICORN = """
import sys, gossip
from gossip.contrib import gunicorn

def app(environ, start):
    start("200 OK", [])
    return [sys.argv[3].encode()]

with gossip.Gossip(gossip.Config(name="a", bind_addr="127.0.0.1", bind_port=0)) as node:
    listener = node.listen_tcp()
    print(node.address[1], flush=True)
    gunicorn.run(
        app, listener, certfile=sys.argv[1], keyfile=sys.argv[1], worker_class=sys.argv[2],
        reuse_port=True, bind="127.0.0.1:0", loglevel="error", control_socket_disable=True,
    )
"""


@pytest.mark.parametrize("worker_class", ["sync", "gthread"])
def test_gunicorn_serves_only_tls_also_with_reuse_port(certificate: Path, worker_class: str) -> None:
    need("gunicorn")
    command = [sys.executable, "-c", GUNICORN, str(certificate), worker_class, BODY.decode()]
    server = Process(*command, env=ENVIRONMENT, own_group=True)
    check_only_tls(("127.0.0.1", int(server.line())), certificate)
    server.terminate()
    assert server.wait() == 0


async def with_asyncio(listener: Any) -> None:
    await asyncio.start_server(stream, sock=listener)


async def with_aio(listener: Any) -> None:
    await aio.start_server(stream, listener)


async def with_uvicorn(listener: Any, **options: Any) -> None:
    await need("gossip.contrib.uvicorn").serve(asgi, listener, log_config=None, **options)


async def with_hypercorn(listener: Any, **options: Any) -> None:
    need("gossip.contrib.hypercorn").Config(listener, **options).create_sockets()


async def with_gunicorn(listener: Any, **options: Any) -> None:
    need("gossip.contrib.gunicorn").run(wsgi, listener, **options)


async def with_waitress(listener: Any) -> None:
    opened: dict[int, Any] = {}
    try:
        need("waitress").create_server(wsgi, map=opened, sockets=[listener], _dispatcher=object())
    finally:
        for each in list(opened.values()):
            each.close()


async def with_relay(listener: Any) -> None:
    Relay(listener)


@pytest.mark.parametrize(
    ("serve", "advice"),
    [
        (with_asyncio, "ssl_context .aiohttp."),
        (with_aio, "ssl=context"),
        (with_uvicorn, "ssl_certfile"),
        (with_hypercorn, "certfile and keyfile"),
        (with_gunicorn, "certfile and keyfile"),
        (with_waitress, "Relay.listener, ssl=context"),
        (with_relay, "ssl=context"),
    ],
)
def test_a_server_that_cannot_use_a_tls_listener_says_what_to_do(
    node: gossip.Gossip, certificate: Path, serve: Any, advice: str
) -> None:
    with node.listen_tcp().wrap_tls(secure(certificate)) as listener, pytest.raises(TypeError, match=advice):
        asyncio.run(serve(listener))


async def with_from_fd(descriptor: int) -> None:
    gossip.SharedListener.from_fd(descriptor)


@pytest.mark.parametrize("serve", [with_aio, with_uvicorn, with_hypercorn, with_gunicorn, with_relay, with_from_fd])
def test_a_file_descriptor_is_refused(node: gossip.Gossip, serve: Any) -> None:
    with node.listen_tcp() as listener, pytest.raises(TypeError, match="pass the listener itself"):
        asyncio.run(serve(listener.fileno()))


@pytest.mark.parametrize(
    ("serve", "options"),
    [
        (with_uvicorn, {"ssl_cert_reqs": ssl.CERT_REQUIRED}),
        (with_hypercorn, {"certfile": "certificate.pem"}),
        (with_hypercorn, {"verify_mode": ssl.CERT_REQUIRED}),
        (with_gunicorn, {"cert_reqs": ssl.CERT_REQUIRED}),
        (with_gunicorn, {"ssl_context": lambda config, default: default()}),
    ],
)
def test_incomplete_settings_do_not_turn_tls_off(node: gossip.Gossip, serve: Any, options: dict[str, Any]) -> None:
    with node.listen_tcp() as listener, pytest.raises(ValueError, match="without TLS"):
        asyncio.run(serve(listener, **options))


def test_tls_is_not_added_where_connections_would_bypass_it(node: gossip.Gossip, certificate: Path) -> None:
    with node.listen_tcp() as listener:
        with pytest.raises(NotImplementedError, match="wrap_tls"):
            secure(certificate).wrap_socket(listener, server_side=True)
        with listener.share(), pytest.raises(TypeError, match="each worker"):
            listener.wrap_tls(secure(certificate))
