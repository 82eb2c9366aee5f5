"""`connect` at module level, under the real servers. The test's own node observes their workers."""

import os
import re
import signal
from contextlib import closing, suppress
from http.client import HTTPConnection
from pathlib import Path
from time import time

import gossip
import pytest
from rig.pausing import assert_quiet, without_pauses
from support import DEADLINE, ROOT, eventually, need, reserved_port

from connect.hosts import Host, Program, never_ready
from connect.hosts import host as host

pytestmark = pytest.mark.slow

pool = gossip.connect("shop")

COMMON = """
import gossip, os
pool = gossip.connect("shop", map_file="shop.map")

def start_worker(*_, **__):
    pool.start()
    pool.serve("pid", lambda _: b"%d" % os.getpid())
    os.write(1, b"serving\\n")
"""
FLASK = """
import flask
app = flask.Flask("shop")
app.get("/prices/<item>")(lambda item: pool.map[item])
"""
DJANGO = """
from django.http import HttpResponse
from django.urls import path
SECRET_KEY, DEBUG, ROOT_URLCONF = "test", True, "shop"
urlpatterns = [path("prices/<item>", lambda request, item: HttpResponse(pool.map[item]))]
"""
CELERY = """
import celery, celery.signals
app = celery.Celery("shop", broker="memory://")
app.conf.broker_transport_options = {"polling_interval": 0.05}
celery.signals.worker_process_init.connect(start_worker)
celery.signals.worker_ready.connect(lambda **_: copy_price.delay(), weak=False)

@app.task
def copy_price():
    pool.map["copy"] = pool.map["tea"]
"""


class Forgiven(Program):
    """A running program, without the warnings about pauses in its output."""

    def __init__(self, program: Program) -> None:
        self.process = program.process

    @property
    def output(self) -> str:
        return without_pauses(super().output)


def first_program(host: Host) -> str:
    """Returns the manual's `shop.py`, and sets the variable with which the manual runs it."""
    host.set(GOSSIP_MAP_FILE="shop.map")
    page = (ROOT / "docs/start/service-python.md").read_text()
    return str(re.findall(r"with uvicorn -->\n```python\n(.*?)```", page, re.DOTALL)[0])


def start(host: Host, source: str, command: str) -> tuple[Program, int]:
    need(command.split()[0])
    Path("shop.py").write_text(source)
    port = host.stack.enter_context(reserved_port())
    return host.start("-m", *command.format(port=port).split()), port


def request(port: int, method: str = "GET", path: str = "/prices/tea") -> bytes:
    """Waits for the server. Even its first response must be right."""
    responses: list[tuple[int, bytes]] = []

    def has_responded() -> bool:
        with suppress(ConnectionError), closing(HTTPConnection("127.0.0.1", port, timeout=DEADLINE)) as connection:
            connection.request(method, path)
            response = connection.getresponse()
            responses.append((response.status, response.read()))
        return bool(responses)

    eventually(has_responded)
    [(status, body)] = responses
    assert status == 200, body
    return body.strip(b'"')


def workers() -> set[int]:
    return {int(member.name.split("-")[-2]) for member in pool} - {os.getpid()}


def has_ended(pid: int) -> bool:
    try:
        os.kill(pid, 0)
    except ProcessLookupError:
        return True
    return False


def serving() -> set[int]:
    return {int(member.name.split("-")[-2]) for member in pool.servers("pid")}


def stop(server: Program, departures: int) -> None:
    server.end(signal.SIGTERM)
    eventually(lambda: not workers())
    assert pool.stats().members_left == departures
    assert not re.search(r"Traceback|gossip\b|-\d+-[0-9a-f]{6}", server.output.replace(os.getcwd(), ""))


def test_uvicorn_with_workers(host: Host) -> None:
    need("fastapi")
    command = "uvicorn shop:app --port={port} --workers=2 --timeout-worker-healthcheck=60"
    server, port = start(host, first_program(host), command)
    server.says("startup complete", 2)
    request(port, "PUT", "/prices/tea?price=4")
    pool.wait_for(lambda pool: pool.map.get("price/tea") == b"4" and len(workers()) == 2, timeout=DEADLINE)
    stop(Forgiven(server), departures=2)


def test_uvicorn_starts_and_stops_while_the_pool_is_not_ready(host: Host) -> None:
    need("fastapi")
    host.set(**never_ready())
    server, _ = start(host, first_program(host), "uvicorn shop:app --port={port}")
    server.says("Waiting for application startup")
    server.process.send_signal(signal.SIGINT)
    assert server.process.wait(10) == 0 and "Traceback" not in server.output


# If watchdog is installed, Flask would use it, and miss the change of time that the test makes.
WITHOUT_WATCHDOG = 'import sys\nsys.modules["watchdog"] = sys.modules["watchdog.observers"] = None\n'


@pytest.mark.parametrize("name", ["fastapi", "flask", "django"])
def test_a_reloader_has_no_node_in_its_parent(host: Host, name: str) -> None:
    need(name)
    # This process opens its node first, so it has no map file.
    pool.map["tea"] = pool.map["price/tea"] = b"4"
    source, command = {
        "fastapi": (first_program(host), "uvicorn shop:app --reload --port={port}"),
        "flask": (WITHOUT_WATCHDOG + COMMON + FLASK, "flask --app=shop run --debug --no-debugger --port={port}"),
        "django": (COMMON + DJANGO, "django runserver --settings=shop 127.0.0.1:{port}"),
    }[name]
    server, port = start(host, source, command)
    assert request(port) == b"4"
    eventually(workers)
    (old,) = workers()
    assert old != server.process.pid

    def has_reloaded() -> bool:
        # The reloader may not have seen the file yet.
        if not re.search("[Rr]eloading", server.output):
            os.utime("shop.py", (time(), time()))
        return old not in workers()

    eventually(has_reloaded)
    # The old process still accepts clients after it has left the pool, and its end would cut the response short.
    eventually(lambda: has_ended(old))
    assert request(port) == b"4" and pool.stats().members_left == 1
    server.end(signal.SIGINT)
    eventually(lambda: not workers())
    assert_quiet(*re.findall(r".*WARNING gossip.*", server.output))


def test_gunicorn_with_preload_serves_in_idle_workers_only(host: Host) -> None:
    need("flask")
    Path("gunicorn.conf.py").write_text("import shop\npost_worker_init = lambda worker: shop.start_worker()")
    pool.map["tea"] = b"4"
    command = "gunicorn shop:app --preload --workers=2 --no-control-socket --bind=127.0.0.1:{port}"
    server, port = start(host, COMMON + FLASK, command)
    eventually(lambda: len(serving()) == 2)
    old = workers()
    assert {int(result.data or b"") for result in pool.request_all("pid", b"")} == old
    assert server.process.pid not in old
    server.process.send_signal(signal.SIGHUP)
    eventually(lambda: len(serving() - old) == 2 and not workers() & old)
    assert request(port) == b"4"
    stop(Forgiven(server), departures=4)


def test_celery(host: Host) -> None:
    pool.map["tea"] = b"4"
    server, _ = start(host, COMMON + CELERY, "celery --app=shop worker --concurrency=2")
    eventually(lambda: pool.map.get("copy") == b"4" and len(serving()) == 2)
    assert server.process.pid not in workers()
    stop(Forgiven(server), departures=2)


def test_celery_keeps_its_child_while_the_pool_is_not_ready(host: Host) -> None:
    host.set(**never_ready())
    server, _ = start(host, COMMON + CELERY, "celery --app=shop worker --concurrency=1")
    server.says("'shop' is not ready")
    assert server.end(signal.SIGTERM) == 0 and server.output.count("serving\n") == 1
