"""gRPC on the gossip port, with grpcio as the client."""

import asyncio
import random
import ssl
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import AbstractContextManager, contextmanager
from pathlib import Path
from typing import Any

import gossip
import pytest
from gossip.contrib.relay import Relay
from loops import connections_closed
from support import DEADLINE, need

from servers.test_servers import certificate, in_loop

__all__ = ["certificate"]

METHOD = "/test.Echo/Echo"
LIMITS = [("grpc.max_receive_message_length", 64 << 20)]
CHANNEL = [*LIMITS, ("grpc.enable_http_proxy", 0)]


def echo_handler() -> Any:
    grpc = need("grpc")
    echo = grpc.unary_unary_rpc_method_handler(lambda request, context: request)
    return grpc.method_handlers_generic_handler("test.Echo", {"Echo": echo})


@contextmanager
def grpcio_server(listener: gossip.Listener, context: ssl.SSLContext | None) -> Iterator[None]:
    server = need("grpc").server(ThreadPoolExecutor(4), [echo_handler()], options=LIMITS)
    with Relay(listener, ssl=context) as relay:
        server.add_insecure_port(f"unix:{relay.path}")
        server.start()
        try:
            yield
        finally:
            server.stop(grace=DEADLINE).wait()


@contextmanager
def grpclib_server(listener: gossip.Listener, context: ssl.SSLContext | None) -> Iterator[None]:
    const, servers = need("grpclib.const"), need("grpclib.server")

    class Bytes(need("grpclib.encoding.base").CodecBase):  # type: ignore[misc]
        __content_subtype__ = "proto"

        def encode(self, message: bytes, message_type: object) -> bytes:
            return message

        decode = encode

    class Echo:
        async def echo(self, stream: Any) -> None:
            await stream.send_message(await stream.recv_message())

        def __mapping__(self) -> dict[str, Any]:
            return {METHOD: const.Handler(self.echo, const.Cardinality.UNARY_UNARY, bytes, bytes)}

    async def main(ending: asyncio.Event) -> None:
        asyncio.get_running_loop().set_debug(False)
        server = servers.Server([Echo()], codec=Bytes())
        await server.start(sock=listener, ssl=context)
        await ending.wait()
        server.close()
        await server.wait_closed()
        await connections_closed()

    with in_loop(main):
        yield


@pytest.mark.parametrize("uses_tls", [False, True])
@pytest.mark.parametrize("serve", [grpcio_server, grpclib_server], ids=lambda serve: serve.__name__)
def test_small_and_large_calls_are_answered(
    gossiping: gossip.Gossip,
    certificate: Path,
    serve: Callable[[gossip.Listener, ssl.SSLContext | None], AbstractContextManager[None]],
    uses_tls: bool,
) -> None:
    grpc, target = need("grpc"), "{}:{}".format(*gossiping.address)
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(certificate)
    context.set_alpn_protocols(["h2"])
    requests = [random.Random(size).randbytes(size) for size in (0, 1, 70_000, 1 << 20, 6 << 20)]

    def connect() -> Any:
        if uses_tls:
            return grpc.secure_channel(target, grpc.ssl_channel_credentials(certificate.read_bytes()), CHANNEL)
        return grpc.insecure_channel(target, CHANNEL)

    with (
        gossiping.listen_prefix(b"\x16\x03" if uses_tls else b"PRI * HTTP/2.0") as listener,
        serve(listener, context if uses_tls else None),
        connect() as channel,
    ):
        calls = [channel.unary_unary(METHOD).future(request, timeout=DEADLINE) for request in requests]
        assert [call.result() == request for call, request in zip(calls, requests, strict=True)] == [True] * 5
