"""Listeners and their servers under pressure: bursts, no descriptors, clients that go away, time limits."""

import asyncio
import errno
import multiprocessing
import os
import socket
import ssl
import struct
import threading
import time
from collections.abc import Callable
from contextlib import closing, suppress
from pathlib import Path
from typing import Any

import gossip
import pytest
from gossip import aio
from loops import Main, until
from machine import needs_ipv6_sockets
from support import DEADLINE, bound, config, eventually

from servers.test_servers import certificate

__all__ = ["certificate"]

ID = b"\x01\x01"


def secure(certificate: Path) -> ssl.SSLContext:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(certificate)
    return context


def connect(node: gossip.Gossip | aio.Gossip, data: bytes = b"") -> socket.socket:
    connection = socket.create_connection(node.address, timeout=DEADLINE)
    connection.sendall(ID + data)
    return connection


def test_a_burst_waits_for_the_server_unless_the_program_says_otherwise(node: gossip.Gossip) -> None:
    with node.listen(0x0101) as listener:
        burst = [connect(node) for _ in range(300)]
        eventually(lambda: listener.pending == 300)
        for connection in burst:
            connection.close()
    with node.listen(0x0101, backlog=7) as listener:
        assert listener.stats().limit == 7
    for chosen in (9, 128):
        with gossip.Gossip(config("b", listener_backlog=chosen)) as other, other.listen_tcp() as listener:
            assert listener.stats().limit == chosen


@pytest.mark.parametrize("prepare", [lambda one: one.settimeout(0.01), lambda one: one.setblocking(False)])
def test_the_time_limit_of_a_listener_does_not_end_its_share(
    node: gossip.Gossip, prepare: Callable[[gossip.Listener], None]
) -> None:
    with node.listen(0x0101) as listener:
        prepare(listener)
        with listener.share() as shared:
            shared.settimeout(0.1)
            with pytest.raises(TimeoutError):
                shared.accept()
            shared.settimeout(DEADLINE)
            with connect(node):
                shared.accept()[0].close()


def test_a_share_goes_on_when_too_many_connections_were_on_their_way(
    node: gossip.Gossip, monkeypatch: pytest.MonkeyPatch
) -> None:
    send, tried = socket.send_fds, []

    def full(*arguments: Any) -> int:
        tried.append(arguments)
        if len(tried) == 1:
            raise OSError(errno.ETOOMANYREFS, os.strerror(errno.ETOOMANYREFS))
        return send(*arguments)

    monkeypatch.setattr(socket, "send_fds", full)
    with node.listen(0x0101) as listener, listener.share() as shared, connect(node):
        shared.settimeout(DEADLINE)
        shared.accept()[0].close()
    assert len(tried) == 2


def test_a_server_goes_on_after_a_moment_without_descriptors(monkeypatch: pytest.MonkeyPatch) -> None:
    told: list[Any] = []

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        writer.write(b"served")
        writer.close()

    async def main() -> None:
        asyncio.get_running_loop().set_exception_handler(lambda loop, context: told.append(context["exception"]))
        async with aio.Gossip(config("a")) as node:
            listener = node.listen(0x0101)
            accept = listener.sync.accept

            def full() -> Any:
                monkeypatch.setattr(listener.sync, "accept", accept)
                raise OSError(errno.EMFILE, os.strerror(errno.EMFILE))

            monkeypatch.setattr(listener.sync, "accept", full)
            async with await aio.start_server(serve, listener):
                reader, writer = await node.open_connection(node.address, 0x0101)
                assert await reader.read() == b"served"
                writer.close()

    asyncio.run(asyncio.wait_for(main(), DEADLINE))
    assert [error.errno for error in told] == [errno.EMFILE]


@pytest.mark.parametrize("with_tls", [False, True])
def test_the_end_of_a_server_does_not_wait_for_connections_that_are_being_set_up(
    certificate: Path, with_tls: bool
) -> None:
    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        await reader.read()
        writer.close()

    async def main() -> None:
        async with aio.Gossip(config("a")) as node:
            context = secure(certificate) if with_tls else None
            async with await aio.start_server(serve, node.listen(0x0101), ssl=context) as server:
                clients = [connect(node) for _ in range(3)]
                while not server._connecting:
                    await asyncio.sleep(0)
        for client in clients:
            client.close()

    asyncio.run(asyncio.wait_for(main(), 30))


def test_a_client_that_is_gone_does_not_end_a_tls_listener(node: gossip.Gossip, certificate: Path) -> None:
    with node.listen(0x0101).wrap_tls(secure(certificate)) as listener:
        gone = connect(node, b"hello")
        eventually(lambda: listener.pending == 1)
        gone.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        gone.close()
        with connect(node, b"later") as later:
            listener.settimeout(DEADLINE)
            connection, peer = next(iter(listener))
            assert peer == later.getsockname()
            connection.close()


def test_a_context_that_can_not_serve_is_an_error(node: gossip.Gossip) -> None:
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname = False
    with node.listen(0x0101).wrap_tls(context) as listener, connect(node):
        listener.settimeout(DEADLINE)
        with pytest.raises(ssl.SSLError, match="server socket"):
            listener.accept()


@pytest.mark.parametrize("timeout", [None, 0.0, 0.5])
def test_a_tls_listener_keeps_the_timeout(node: gossip.Gossip, timeout: float | None) -> None:
    plain = node.listen(0x0101)
    plain.settimeout(timeout)
    with plain.wrap_tls(ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)) as listener:
        assert listener.gettimeout() == timeout


def test_a_tls_listener_is_not_shared_without_tls(node: gossip.Gossip, certificate: Path) -> None:
    with node.listen(0x0101).wrap_tls(secure(certificate)) as listener, pytest.raises(TypeError, match="each worker"):
        listener.share()


def test_packets_that_are_not_there_are_a_timeout(node: gossip.Gossip) -> None:
    with node.packets() as packets:
        for timeout in (0, 0.01):
            with pytest.raises(TimeoutError):
                packets.get(timeout)
            with pytest.raises(TimeoutError):
                packets.recv_many(timeout=timeout)


def test_what_waits_in_a_listener_goes_to_the_next_node_over_the_same_sockets() -> None:
    kept = bound()

    def start() -> tuple[gossip.Gossip, gossip.Listener]:
        node = gossip.Gossip(gossip.Config(name="a"), sockets=[one.dup() for one in kept])
        listener = node.listen(0x0101)
        return node.start(), listener

    node, listener = start()
    with connect(node, b"still here") as waiting:
        eventually(lambda: listener.pending == 1)
        node.shutdown()
        listener.close()
        node, listener = start()
        listener.settimeout(DEADLINE)
        connection, peer = listener.accept()
        with connection:
            assert (peer, connection.recv(100)) == (waiting.getsockname(), b"still here")
    listener.close()
    node.close()
    for one in kept:
        one.close()


def test_connections_that_the_system_holds_are_accepted_before_the_port_closes() -> None:
    for _ in range(5):
        node = gossip.Gossip(config("a"))
        with node.listen(0x0101) as listener:
            clients = [connect(node) for _ in range(20)]
            node.start().stop_accepting()
            accepted = [connection for connection, _ in listener]
            assert len(accepted) == 20
            with pytest.raises(ConnectionRefusedError):
                connect(node)
        for connection in clients + accepted:
            connection.close()
        node.close()


def test_a_passed_connection_is_never_inherited(node: gossip.Gossip) -> None:
    with node.listen(0x0101) as listener, listener.share() as shared, connect(node):
        shared.settimeout(DEADLINE)
        # As the system gives it, before anything else is done with it.
        _, descriptor = shared._take()
        assert descriptor is not None
        assert not os.get_inheritable(descriptor)
        os.close(descriptor)


@pytest.mark.filterwarnings("ignore:.*fork:DeprecationWarning")
def test_a_new_worker_does_not_keep_a_connection_that_is_being_passed_on(
    node: gossip.Gossip, monkeypatch: pytest.MonkeyPatch
) -> None:
    send, passing, forked = socket.send_fds, threading.Event(), threading.Event()

    def slowly(*arguments: Any) -> int:
        passing.set()
        forked.wait(DEADLINE)
        return send(*arguments)

    monkeypatch.setattr(socket, "send_fds", slowly)
    with node.listen(0x0101) as listener, listener.share() as shared, connect(node) as client:
        assert passing.wait(DEADLINE)
        worker = multiprocessing.get_context("fork").Process(target=time.sleep, args=(2 * DEADLINE,))
        worker.start()
        try:
            forked.set()
            shared.settimeout(DEADLINE)
            shared.accept()[0].close()
            assert client.recv(1) == b""
        finally:
            worker.kill()
            worker.join()


def test_a_handler_can_still_write_after_its_tls_server_was_cancelled(certificate: Path) -> None:
    async def main() -> None:
        serving, told = asyncio.Event(), []
        asyncio.get_running_loop().set_exception_handler(lambda loop, context: told.append(context))

        async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            serving.set()
            await reader.read()
            writer.write(b"too late")

        async def run(node: aio.Gossip) -> None:
            async with await aio.start_server(serve, node.listen(0x0101), ssl=secure(certificate)) as server:
                await server.serve_forever()

        trusting = ssl.create_default_context(cafile=certificate)
        trusting.check_hostname = False
        async with aio.Gossip(config("a")) as node:
            running = asyncio.create_task(run(node))
            await asyncio.sleep(0)
            _, writer = await node.open_connection(node.address, 0x0101, ssl=trusting)
            await serving.wait()
            running.cancel()
            await asyncio.wait([running])
            writer.close()
        assert told == []

    asyncio.run(asyncio.wait_for(main(), DEADLINE))


def test_the_error_of_a_handler_that_has_closed_its_connection_is_reported() -> None:
    async def main() -> None:
        told: asyncio.Queue[dict[str, Any]] = asyncio.Queue()
        asyncio.get_running_loop().set_exception_handler(lambda loop, context: told.put_nowait(context))

        async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            # More than the kernel buffers.
            writer.write(bytes(16 << 20))
            writer.close()
            await writer.wait_closed()
            raise LookupError

        async with aio.Gossip(config("a")) as node, await aio.start_server(serve, node.listen(0x0101)):
            reader, writer = await node.open_connection(node.address, 0x0101)
            await reader.read()
            writer.close()
            assert isinstance((await told.get())["exception"], LookupError)

    asyncio.run(asyncio.wait_for(main(), DEADLINE))


@pytest.mark.parametrize("uses_tls", [False, True])
def test_a_connection_that_is_closed_as_it_opens_sends_its_data(
    run: Callable[[Main], None], certificate: Path, uses_tls: bool
) -> None:
    # More than the kernel buffers.
    data = bytes(16 << 20)
    trusting = ssl.create_default_context(cafile=certificate)
    trusting.check_hostname = False

    writers: list[asyncio.StreamWriter] = []

    async def main() -> None:
        def greet(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            # Newer versions of Python close a writer that is dropped, with a warning.
            writers.append(writer)
            writer.write(data)
            server.close_clients()

        async with (
            aio.Gossip(config("a")) as node,
            await aio.start_server(greet, node.listen(0x0101), ssl=secure(certificate) if uses_tls else None) as server,
        ):
            reader, writer = await node.open_connection(node.address, 0x0101, ssl=trusting if uses_tls else None)
            received = len(await reader.read())
            writer.close()
            assert received == len(data)

    run(main)


@pytest.mark.parametrize("is_coroutine", [False, True])
def test_a_handler_that_fails_a_test_has_its_connection_closed(run: Callable[[Main], None], is_coroutine: bool) -> None:
    def fail(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        # Its exception is outside the class `Exception`.
        pytest.fail("in the handler")

    async def serve(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        fail(reader, writer)

    async def main() -> None:
        told: asyncio.Queue[dict[str, Any]] = asyncio.Queue()
        asyncio.get_running_loop().set_exception_handler(lambda loop, context: told.put_nowait(context))
        async with (
            aio.Gossip(config("a")) as node,
            await aio.start_server(serve if is_coroutine else fail, node.listen(0x0101)),
        ):
            reader, writer = await node.open_connection(node.address, 0x0101)
            assert await reader.read() == b""
            writer.close()
            assert isinstance((await told.get())["exception"], pytest.fail.Exception)

    run(main)


@needs_ipv6_sockets
def test_a_dial_to_a_link_local_address_keeps_its_interface(
    run: Callable[[Main], None], monkeypatch: pytest.MonkeyPatch
) -> None:
    tried: list[Any] = []

    def refuse(connection: socket.socket, address: Any) -> None:
        tried.append(address)
        raise ConnectionRefusedError

    async def main() -> None:
        monkeypatch.setattr(socket.socket, "connect_ex", refuse)
        with pytest.raises(ConnectionRefusedError):
            await aio.dial(("fe80::1%1", 9))

    run(main)
    assert tried == [("fe80::1", 9, 0, 1)]


@pytest.mark.parametrize("kind", [FileNotFoundError, pytest.fail.Exception])
@pytest.mark.parametrize("is_factory", [False, True])
def test_an_error_as_a_tls_connection_opens_is_reported(
    run: Callable[[Main], None], certificate: Path, kind: type[BaseException], is_factory: bool
) -> None:
    trusting = ssl.create_default_context(cafile=certificate)
    trusting.check_hostname = False

    def fail(*_: object) -> Any:
        raise kind("in the program")

    async def main() -> None:
        told: list[dict[str, Any]] = []
        asyncio.get_running_loop().set_exception_handler(lambda loop, context: told.append(context))
        serve = aio.create_server if is_factory else aio.start_server
        async with aio.Gossip(config("a")) as node, await serve(fail, node.listen(0x0101), ssl=secure(certificate)):
            with suppress(ConnectionError):
                reader, writer = await node.open_connection(node.address, 0x0101, ssl=trusting)
                with closing(writer):
                    assert await reader.read() == b""
        assert [type(context["exception"]) for context in told] == [kind]

    run(main)


def test_the_end_of_a_server_closes_its_tls_connections(run: Callable[[Main], None], certificate: Path) -> None:
    trusting = ssl.create_default_context(cafile=certificate)
    trusting.check_hostname = False

    async def echo(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        while line := await reader.readline():
            writer.write(line)

    async def main() -> None:
        async with aio.Gossip(config("a")) as node:
            async with await aio.start_server(echo, node.listen(0x0101), ssl=secure(certificate)) as server:
                reader, writer = await node.open_connection(node.address, 0x0101, ssl=trusting)
                writer.write(b"hello\n")
                assert await reader.readline() == b"hello\n"
            assert await reader.read() == b""
            writer.close()
            # The server must not keep closed connections.
            await until(lambda: not server._by_socket)

    run(main)


def test_a_factory_that_meets_a_cancelled_future_has_its_connection_closed(run: Callable[[Main], None]) -> None:
    async def main() -> None:
        future = asyncio.get_running_loop().create_future()
        future.cancel()
        async with aio.Gossip(config("a")) as node, await aio.create_server(future.result, node.listen(0x0101)):
            reader, writer = await node.open_connection(node.address, 0x0101)
            with closing(writer):
                assert await reader.read() == b""

    run(main)
