"""The manual's blocks of Python that aren't complete programs. Each test supplies the names that its block uses."""

import ast
import asyncio
import contextlib
import io
import logging
import os
import re
import signal
import socket
import ssl
import threading
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import gossip
import gossip.testing
import pytest
from gossip import aio
from loops import until
from servers.test_grpc import CHANNEL, METHOD, echo_handler, grpcio_server
from servers.test_servers import certificate, thread
from support import DEADLINE, ROOT, config, eventually, need, pool_config

__all__ = ["certificate"]

DOCS = ROOT / "docs"

FRAGMENTS: list[str] = [
    block
    for page in DOCS.rglob("python*.md")
    for block in re.findall(r"(?<!-->\n)```python\n(.*?)```", page.read_text(), re.DOTALL)
]


def fragment(word: str) -> str:
    (block,) = [block for block in FRAGMENTS if word in block]
    return block


def scope(**names: Any) -> dict[str, Any]:
    modules = (asyncio, contextlib, gossip, logging, os, pytest, signal)
    return {"aio": aio, **{module.__name__: module for module in modules}, **names}


def execute(code: str, names: dict[str, Any]) -> Any:
    """Runs the code, or returns a coroutine if it awaits something."""
    return eval(compile(code, "the manual", "exec", ast.PyCF_ALLOW_TOP_LEVEL_AWAIT), names)


async def greet(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    writer.write(await reader.readline())
    writer.close()


async def is_echoed(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> bool:
    writer.write(b"hello\n")
    answer = await reader.read()
    writer.close()
    await writer.wait_closed()
    return answer == b"hello\n"


def test_every_fragment_has_a_test() -> None:
    assert len(FRAGMENTS) == len([name for name in globals() if name.startswith("test_")]) - 1


def test_interrupt(node: gossip.Gossip, silent: socket.socket) -> None:
    def seeds() -> Any:
        names["request"].set()
        yield silent.getsockname()

    names = scope(pool=node.register_pool(pool_config()), seeds=seeds())

    with pytest.raises(gossip.InterruptError):
        execute(fragment("Interrupt()"), names)


def test_logging(monkeypatch: pytest.MonkeyPatch) -> None:
    logger = logging.getLogger("gossip")
    with monkeypatch.context() as patch, contextlib.ExitStack() as stack:
        patch.setattr(logging.root, "handlers", [])
        patch.setattr("sys.stderr", stderr := io.StringIO())
        stack.callback(logger.setLevel, logger.level)
        execute(fragment("setLevel"), scope())
        with gossip.Gossip(config("logged")) as node:
            node.register_pool(pool_config())
            eventually(lambda: re.search(r" gossip\.\S+ logged: ", stderr.getvalue()))


def test_sigterm(node: gossip.Gossip) -> None:
    pool = node.register_pool(gossip.PoolConfig.lan(1))

    async def main() -> None:
        names = scope(config=config("service"), handler=greet, delay=0)
        program = asyncio.create_task(execute(fragment("add_signal_handler"), names))
        await until(lambda: "server" in names or program.done())
        assert await is_echoed(*await asyncio.open_connection(*names["node"].address))
        await names["node"].register_pool(gossip.PoolConfig.lan(1)).join([node.address])
        await until(lambda: "service" in pool)
        idle = await names["node"].open_connection(names["node"].address)
        idle[1].write(b"an unfinished ")
        await until(lambda: names["server"]._tasks)
        assert signal.getsignal(signal.SIGTERM) is not signal.SIG_DFL
        signal.raise_signal(signal.SIGTERM)
        await until(lambda: not names["server"].is_serving())
        with names["node"].pool(1).sync.messages():
            await asyncio.to_thread(pool.send_reliable, "service", bytes(100_000), timeout=DEADLINE)
        idle[1].write(b"request\n")
        assert await idle[0].read() == b"an unfinished request\n"
        idle[1].close()
        await program
        assert names["node"].closed
        await until(lambda: pool.stats().members_left == 1)

    asyncio.run(asyncio.wait_for(main(), DEADLINE))


def test_tls(certificate: Path) -> None:
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.load_cert_chain(certificate)
    trusting = ssl.create_default_context(cafile=certificate)
    # The certificate only names an IP address.
    trusting.check_hostname = False

    async def main() -> None:
        async with aio.Gossip(config("ada")) as node:
            names = scope(node=node, member=node.address, handler=greet, context=context, trusting=trusting)
            await execute(fragment("server_hostname"), names)
            async with names["server"]:
                assert names["writer"].get_extra_info("ssl_object").server_hostname == "ada.example"
                assert await is_echoed(names["reader"], names["writer"])

    asyncio.run(asyncio.wait_for(main(), DEADLINE))


def test_grpcio(node: gossip.Gossip) -> None:
    grpc = need("grpc")
    # The block leaves it to the reader to add services.
    with_services = SimpleNamespace(server=lambda executor: grpc.server(executor, [echo_handler()]))
    names = scope(node=node, grpc=with_services, ThreadPoolExecutor=ThreadPoolExecutor, stopping=threading.Event())
    with thread(lambda: execute(fragment("add_insecure_port"), names)):
        eventually(node.listener_stats)
        try:
            with grpc.insecure_channel("{}:{}".format(*node.address), CHANNEL) as channel:
                assert channel.unary_unary(METHOD)(b"hello", timeout=DEADLINE) == b"hello"
        finally:
            names["stopping"].set()


def test_grpcio_sees_the_certificate_of_its_client(node: gossip.Gossip, certificate: Path) -> None:
    from gossip.contrib.relay import Relay

    grpc, pem = need("grpc"), certificate.read_bytes()
    who = grpc.unary_unary_rpc_method_handler(lambda _, call: call.auth_context()["x509_pem_cert"][0])
    server = grpc.server(ThreadPoolExecutor(), [grpc.method_handlers_generic_handler("test.Echo", {"Echo": who})])
    names = scope(node=node, grpc=grpc, server=server, Relay=Relay, key=pem, chain=pem, authority=pem)
    execute(fragment("add_secure_port"), names)

    def call(*identity: bytes) -> Any:
        credentials = grpc.ssl_channel_credentials(pem, *identity)
        with grpc.secure_channel("{}:{}".format(*node.address), credentials, CHANNEL) as channel:
            return channel.unary_unary(METHOD)(b"", timeout=DEADLINE)

    with names["relay"]:
        server.start()
        try:
            assert (seen := call(pem, pem)).startswith(b"-----BEGIN CERTIFICATE") and seen in pem
            with pytest.raises(grpc.RpcError):
                call()
        finally:
            server.stop(grace=DEADLINE).wait()


def test_grpcio_client(monkeypatch: pytest.MonkeyPatch) -> None:
    grpc = need("grpc")
    monkeypatch.setenv("no_grpc_proxy", "127.0.0.1")
    with gossip.Gossip(config("ada")) as ada, grpcio_server(ada.listen_prefix(b"PRI * HTTP/2.0"), None):
        names = scope(
            pool=ada.register_pool(pool_config()),
            grpc=grpc,
            EchoStub=lambda channel: SimpleNamespace(Say=channel.unary_unary(METHOD)),
            request=b"hello",
        )
        execute(fragment("insecure_channel"), names)

        assert names["reply"] == b"hello"


def test_seeds() -> None:
    execute(fragment("parametrize"), names := scope())
    test = names["test_my_service"]

    assert test.pytestmark[0].args == ("seed", gossip.testing.seeds(5))
    test(0)
