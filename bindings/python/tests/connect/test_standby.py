"""With its line from the manual, each real server is a member before its first request."""

import re
import signal
from pathlib import Path

import gossip
import pytest
from support import DEADLINE, ROOT, eventually, need, reserved_port

from connect.hosts import Host, Program, new_address
from connect.hosts import host as host
from connect.test_servers import request

pytestmark = pytest.mark.slow

pool = gossip.connect("shop")

SITE = """
import gossip, os, threading, time
from django.conf import settings
from django.core.{kind} import get_{kind}_application
from django.http import HttpResponse
from django.urls import path
from gossip.contrib.asgi import with_pool

pool = gossip.connect("shop")

def price(request, item):
    if request.method == "PUT":
        pool.map[item] = b"4.50"
    return HttpResponse(pool.map.get(item, b"none"))

urlpatterns = [path("prices/<item>", price)]
settings.configure(ROOT_URLCONF=__name__, ALLOWED_HOSTS=["*"])
application = get_{kind}_application()
{line}

def report_readiness():
    # It only looks, because any use would open the node.
    while not pool._lazy.ready:
        time.sleep(0.02)
    os.write(1, b"is a member")

threading.Thread(target=report_readiness, daemon=True).start()
"""

GUNICORN = "gunicorn wsgi --no-control-socket --bind=127.0.0.1:{port}"
COMMANDS = {
    "gunicorn,": GUNICORN,
    "gunicorn with": GUNICORN,
    "uWSGI": "pyuwsgi --master --die-on-term --need-app --module wsgi --http-socket 127.0.0.1:{port}",
    "Django under uvicorn": "uvicorn asgi:application --port={port}",
    "daphne": "daphne --bind=127.0.0.1 --port={port} asgi:application",
}
"""By the start of the row in the manual, which adds the options."""


def start(host: Host, server: str) -> tuple[Program, int]:
    page = (ROOT / "docs/languages/python.md").read_text()
    [(title, line, kind)] = re.findall(rf"^\| ({server}.*?) \| `(.*?)` \| `(.sgi)\.py`", page, re.MULTILINE)
    if not (file := Path(f"{kind}.py")).exists():
        file.write_text(SITE.format(kind=kind, line=line))
    port = host.stack.enter_context(reserved_port())
    module, *options = COMMANDS[server].format(port=port).split()
    need(module)
    program = ["-c", "import pyuwsgi, sys; pyuwsgi.run(sys.argv[1:])"] if module == "pyuwsgi" else ["-m", module]
    return host.start(*program, *options, *re.findall(r"--[\w-]+", title)), port


@pytest.mark.parametrize("server", COMMANDS)
def test_an_idle_host_takes_over_and_leaves_at_its_stop(host: Host, server: str) -> None:
    need("django")
    first, second = new_address(), new_address()
    host.set(GOSSIP_SEEDS=f"{first},{second}", GOSSIP_BIND=first, GOSSIP_MAP_FILE="first.map")
    active, active_port = start(host, server)
    host.set(GOSSIP_BIND=second, GOSSIP_MAP_FILE="second.map")
    standby, standby_port = start(host, server)
    active.says("is a member")
    standby.says("is a member")

    assert request(active_port, "PUT") == b"4.50"
    eventually(lambda: any(b"4.50" in file.read_bytes() for file in Path().glob("second.map")), "the standby's copy")
    active.kill()
    assert request(standby_port) == b"4.50"

    with pool, pool.events(gossip.MemberLeft) as departures:
        staying = {each.name for each in pool if second.startswith(f"{each.host}:")} - {pool.local_node.name}
        assert staying
        standby.end(signal.SIGTERM)
        while staying:
            event = departures.get(DEADLINE)
            assert not (event.failed and event.member.name in staying)
            staying.discard(event.member.name)
    assert "Traceback" not in standby.output
