"""The order in which a service stops: it finishes its requests as a member, and is reachable until it has left."""

import asyncio
import os
import signal
import socket
import subprocess
import sys
import threading
from collections.abc import Callable
from contextlib import closing, suppress
from http.client import HTTPConnection
from itertools import count
from pathlib import Path
from typing import Any

import gossip
import pytest
from examples.test_examples import ENVIRONMENT
from gossip import aio
from rig.process import Process
from support import DEADLINE, bound, config, eventually, need

from servers.test_servers import asgi, get, wsgi


class Service:
    """A process of `stopping_service.py`."""

    def __init__(self, pool: gossip.Pool, folder: Path, process: Process) -> None:
        self.pool, self.folder, self.process = pool, folder, process
        pool.wait_for(2, timeout=DEADLINE)
        self.member = pool.member("web")

    def connect(self) -> HTTPConnection:
        return HTTPConnection(self.member.endpoint, timeout=DEADLINE)

    def get(self, path: str) -> int:
        with closing(self.connect()) as client:
            client.request("GET", path)
            return client.getresponse().status

    def wait_for(self, file: str) -> None:
        eventually((self.folder / file).exists, file)

    def receives_messages(self) -> None:
        self.pool.send_reliable(self.member, bytes(100_000), timeout=DEADLINE)

    def has_left(self) -> None:
        assert self.process.wait(DEADLINE) == 0
        eventually(lambda: self.pool.stats().members_left == 1)


Start = Callable[..., Service]


@pytest.fixture
def start(node: gossip.Gossip, tmp_path: Path) -> Start:
    pool = node.register_pool(gossip.PoolConfig.lan(1, map_size=1 << 20))
    program = str(Path(__file__).with_name("stopping_service.py"))

    def start(server: str, limit: int = 60) -> Service:
        if server != "exit_on_signals":
            need(server.split()[0])
        command = [sys.executable, program, server, pool.local_node.endpoint, str(limit)]
        # With its own group, a test can signal all processes of the service, as systemd does.
        return Service(pool, tmp_path, Process(*command, env=ENVIRONMENT, cwd=tmp_path, stdout="log", own_group=True))

    return start


@pytest.mark.parametrize("server", ["uvicorn", "uvicorn with a trigger", "gunicorn sync", "gunicorn gthread"])
def test_a_service_is_a_member_until_its_requests_have_ended(start: Start, server: str) -> None:
    service = start(server)
    with closing(service.connect()) as running:
        running.request("GET", "/wait")
        service.wait_for("waiting")
        service.process.terminate()

        def asks_clients_to_reconnect() -> bool:
            with closing(service.connect()) as late:
                late.request("GET", "/late")
                response = late.getresponse()
                assert response.status == 200
                return response.will_close

        eventually(asks_clients_to_reconnect)
        # A launcher repeats the signal, and systemd sends it to the workers too.
        os.killpg(service.process.pid, signal.SIGTERM)
        for _ in range(5):
            service.receives_messages()
            assert service.get("/late") == 200
        (service.folder / "go").touch()
        assert running.getresponse().status == 200

    service.has_left()
    if server.startswith("uvicorn"):
        assert set(service.pool.map) == {"/wait", "/late", "lifespan"}


@pytest.mark.parametrize("server", ["uvicorn", "gunicorn sync", "exit_on_signals"])
def test_a_node_that_leaves_is_reachable_and_ignores_sigterm(start: Start, server: str) -> None:
    service = start(server)
    (service.folder / "hold").touch()
    if server == "exit_on_signals":
        service.wait_for("waiting")
    else:
        assert service.get("/") == 200
    service.process.terminate()
    service.wait_for("leaving")

    service.process.terminate()
    service.receives_messages()

    (service.folder / "hold").unlink()
    service.has_left()


@pytest.mark.parametrize("server", ["uvicorn", "gunicorn sync"])
def test_a_request_that_never_ends_is_cut_off_at_the_limit(start: Start, server: str) -> None:
    service = start(server, limit=1)
    with closing(service.connect()) as running:
        running.request("GET", "/wait")
        service.wait_for("waiting")
        service.process.terminate()
        service.has_left()


def test_clients_that_keep_coming_can_write_until_they_are_refused(start: Start) -> None:
    service = start("uvicorn", limit=4)
    written, broken = {"lifespan"}, 0
    for number in count():
        try:
            assert service.get(f"/{number}") == 200
            written.add(f"/{number}")
        except ConnectionRefusedError:
            break
        except ConnectionError:
            broken += 1
        if number == 0:
            service.process.terminate()
        threading.Event().wait(0.02)

    service.has_left()
    # The kernel resets a connection that arrives between the last accept and the close.
    assert broken <= 1 and set(service.pool.map) == written


@pytest.mark.parametrize("server", ["uvicorn", "gunicorn gthread"])
def test_probes_do_not_close_the_port(start: Start, server: str) -> None:
    service = start(server)
    (service.folder / "hold").touch()
    assert service.get("/") == 200
    service.process.terminate()

    def probe_until_it_leaves() -> bool:
        for path, user_agent in (("/readyz", "curl/8"), ("/status", "kube-probe/1.33")):
            with suppress(ConnectionError), closing(service.connect()) as probe:
                probe.request("GET", path, headers={"User-Agent": user_agent})
                probe.getresponse().close()
        threading.Event().wait(0.1)
        return (service.folder / "leaving").exists()

    eventually(probe_until_it_leaves)
    service.receives_messages()

    (service.folder / "hold").unlink()
    service.has_left()


def test_a_node_on_inherited_sockets_leaves_new_clients_to_its_successor() -> None:
    need("uvicorn")
    from gossip.contrib.uvicorn import serve

    tcp, udp = bound()

    async def after_a_request() -> None:
        await asyncio.to_thread(get, tcp.getsockname())

    async def main() -> None:
        async with aio.Gossip(config("old"), sockets=[tcp.dup(), udp.dup()]) as node:
            await serve(asgi, node.listen_tcp(), log_config=None, shutdown_trigger=after_a_request)
            with socket.create_connection(node.address, DEADLINE) as client:
                client.sendall(b"GET")
                await node.leave()
                tcp.settimeout(DEADLINE)
                with tcp.accept()[0] as successor:
                    assert successor.recv(3) == b"GET"

    with tcp, udp:
        asyncio.run(asyncio.wait_for(main(), DEADLINE))


def test_a_trigger_that_fails_ends_uvicorn_with_its_error(node: gossip.Gossip) -> None:
    need("uvicorn")
    from gossip.contrib.uvicorn import serve

    async def failing() -> None:
        await asyncio.to_thread(get, node.address)
        raise LookupError

    with pytest.raises(LookupError):
        asyncio.run(serve(asgi, node.listen_tcp(), log_config=None, shutdown_trigger=failing))


def test_a_program_that_caught_the_exit_ends_at_a_later_signal() -> None:
    program = """if True:
        import gossip, signal, time
        gossip.exit_on_signals()
        try:
            signal.raise_signal(signal.SIGTERM)
        except SystemExit:
            print("caught")
        while True:
            signal.raise_signal(signal.SIGTERM)
            time.sleep(0.1)
    """
    assert subprocess.check_output([sys.executable, "-c", program], env=ENVIRONMENT, timeout=DEADLINE) == b"caught\n"


def test_the_end_of_a_server_cancels_handlers_that_still_wait(run: Any, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("gossip.aio._server.LINGER", 0.05)
    ended = []

    async def subscribe(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        try:
            writer.write(b"subscribed")
            await asyncio.Event().wait()
        finally:
            ended.append(True)

    async def main() -> None:
        async with asyncio.timeout(10), aio.Gossip(config("a")) as node:
            async with await aio.start_server(subscribe, node.listen(0x0101)):
                reader, writer = await node.open_connection(node.address, 0x0101)
                await reader.readexactly(10)
            assert ended
            writer.close()

    run(main)


@pytest.mark.parametrize("kind", ["gevent", "asgi", "eventlet", "uvicorn.workers.UvicornWorker", "no.such.Worker"])
def test_gunicorn_refuses_other_workers(node: gossip.Gossip, monkeypatch: pytest.MonkeyPatch, kind: str) -> None:
    need("gunicorn")
    from gossip.contrib import gunicorn

    monkeypatch.setattr(gunicorn, "_Arbiter", lambda *_: pytest.fail("gunicorn was started"))
    with node.listen_tcp() as listener, pytest.raises(ValueError, match=f"worker_class.*{kind}.*sync or gthread"):
        gunicorn.run(wsgi, listener, worker_class=kind)


@pytest.mark.parametrize(("limit", "closes_after"), [(None, 10), (8, 4)])
def test_a_long_request_does_not_keep_the_port_open_for_new_clients(
    monkeypatch: pytest.MonkeyPatch, limit: float | None, closes_after: float
) -> None:
    from gossip.contrib import _wind_down

    now = 100.0
    monkeypatch.setattr(_wind_down, "monotonic", lambda: now)
    with gossip.Gossip(config("a")) as node, node.listen_tcp() as listener:
        wind_down = _wind_down.WindDown(listener, limit)

        now += closes_after - 0.1
        assert not wind_down.is_over(oldest=90, latest=now)
        now += 0.2
        assert wind_down.is_over(oldest=90, latest=now)


def test_only_health_checks_are_probes() -> None:
    from gossip.contrib._wind_down import Probes

    probes = Probes(["/ping"])
    for request in ("GET", "/ping", ""), ("OPTIONS", "/", ""), ("GET", "/metrics", "Prometheus/3"):
        assert probes.include(*request)
    for request in ("POST", "/ping", ""), ("OPTIONS", "/", "Mozilla/5.0"), ("GET", "/health", "curl/8"):
        assert not probes.include(*request)
    with pytest.raises(ValueError, match="list of paths"):
        Probes("/ping")
