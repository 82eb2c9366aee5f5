"""The manual's recipes, with the real servers and commands."""

import signal
from http.client import HTTPConnection

import gossip
import pytest
from rig.pausing import assert_quiet
from support import DEADLINE, need

from frameworks.sites import Site
from frameworks.sites import site as site


@pytest.mark.parametrize("name", ["daphne", "uvicorn"])
def test_a_site_without_websockets_runs_jobs_and_stops_quietly(site: Site, name: str) -> None:
    site.settings |= {"seeds": ["127.0.0.1"], "bind_addr": "127.0.0.1"}
    server = site.python("-m", name, "--port", "0", "asgi:application")
    server.url()
    worker = site.python("manage.py", "runworker", "jobs", bind_addr="127.0.0.2")
    observer = site.observer()
    observer.wait_for(lambda pool: pool.servers("channels:asgi:jobs"), timeout=DEADLINE)

    status, output = site.command("job", bind_addr="127.0.0.3").end()
    assert status == 0, output
    worker.says("job done")
    observer.wait_for(lambda pool: len(pool) == 3, timeout=DEADLINE)
    left = observer.events(gossip.MemberLeft)
    assert worker.stop() == 0
    server.stop()
    assert not any(left.get(DEADLINE).failed for _ in range(2))
    assert_quiet(output, *worker.warnings(), *server.warnings())


def test_a_first_server_without_the_recipe_sends_quietly(site: Site) -> None:
    asgi = site.folder / "asgi.py"
    asgi.write_text(asgi.read_text().replace("open_layers()", ""))
    server = site.python("-m", "uvicorn", "--port", "0", "--lifespan", "off", "asgi:application")
    client = HTTPConnection(server.url().removeprefix("http://"), timeout=DEADLINE)
    site.stack.callback(client.close)
    client.request("GET", "/say")

    assert client.getresponse().status == 200
    assert site.observer().wait_ready(DEADLINE)
    assert_quiet(*server.warnings())


def test_an_interrupted_migration_fails(site: Site) -> None:
    migration = site.python("manage.py", "migrate")
    migration.says("migrating")

    assert migration.stop() == -signal.SIGTERM


@pytest.mark.parametrize("module", ["alone", "wrapped"])
def test_the_lifespan_of_socketio_joins_and_leaves(site: Site, module: str) -> None:
    need("fastapi")
    server = site.python("-m", "uvicorn", "--port", "0", f"{module}:app")
    server.url()
    observer = site.observer()
    observer.wait_for(2, timeout=DEADLINE)
    left = observer.events(gossip.MemberLeft)
    server.stop()

    assert not left.get(DEADLINE).failed
    assert_quiet(*server.warnings())
