"""`shop.py` of docs/start/service-python.md, the recipes that extend it, and the trap that each recipe names."""

import asyncio
import re
import shlex
import shutil
import signal
import subprocess
from collections.abc import Iterator
from contextlib import closing, contextmanager
from http.client import HTTPConnection
from pathlib import Path
from types import SimpleNamespace
from typing import Any
from unittest.mock import Mock

import gossip
import pytest
from connect.hosts import Host, new_address
from connect.hosts import host as host
from gossip import aio
from support import DEADLINE, ROOT, eventually, need, reserved_port

SERVICE = ROOT / "docs/start/service-python.md"
PAGES = "".join(page.read_text() for page in (SERVICE, *sorted(ROOT.glob("docs/**/python*.md"))))
BLOCKS: list[str] = re.findall(r"<!-- tested(?:: recipe| with uvicorn) -->\n```\w+\n(.*?)```", PAGES, re.DOTALL)

pool = gossip.connect("shop")


def recipe(word: str) -> str:
    (block,) = [block for block in BLOCKS if word in block]
    return block


def defined_by(word: str, **names: Any) -> SimpleNamespace:
    exec(recipe(word), names)
    return SimpleNamespace(**names)


def save_shop() -> None:
    need("fastapi")
    Path("shop.py").write_text("".join(map(recipe, ("app = FastAPI", "def invoice", "def live_price", "def chat"))))


def export_map_file(host: Host) -> None:
    name, value = recipe("export").splitlines()[0].removeprefix("export ").split("=")
    host.set(**{name: value.replace("$PWD", str(Path.cwd()))})


@contextmanager
def uvicorn(host: Host) -> Iterator[int]:
    need("uvicorn")
    with reserved_port() as port:
        server = host.start("-m", "uvicorn", "shop:app", f"--port={port}")
        server.says("Uvicorn running")
        yield port
        server.end(signal.SIGTERM)
    assert "Application shutdown complete" in server.output and "Traceback" not in server.output


def fetch(port: int, path: str, method: str = "GET") -> tuple[int, bytes]:
    with closing(HTTPConnection("127.0.0.1", port, timeout=DEADLINE)) as connection:
        connection.request(method, path)
        response = connection.getresponse()
        return response.status, response.read()


def wait_until_ready(port: int) -> None:
    eventually(lambda: fetch(port, "/readyz")[0] == 200)


def test_no_block_is_untested_or_longer_than_25_lines() -> None:
    assert len(BLOCKS) == 10
    assert max(block.count("\n") for block in BLOCKS) <= 25


def test_the_manual_has_only_the_web_service_that_the_tests_run() -> None:
    pages = [ROOT / "README.md", *ROOT.glob("docs/**/*.md")]
    found = [page for page in pages for _ in re.findall("def set_price", page.read_text())]
    assert found == [SERVICE]


def test_two_servers_share_their_prices_their_rooms_and_a_background_worker(host: Host) -> None:
    aiohttp, _ = map(need, ("aiohttp", "websockets"))
    save_shop()

    async def talk(ports: list[int]) -> None:
        async with aiohttp.ClientSession() as session, asyncio.timeout(DEADLINE):
            clients = [await session.ws_connect(f"ws://127.0.0.1:{port}/rooms/tea") for port in ports]
            other = await session.ws_connect(f"ws://127.0.0.1:{ports[0]}/rooms/teapot")
            assert [await client.receive_json() for client in (*clients, other)] == [{"reload": True}] * 3
            await other.send_str("elsewhere")
            assert await other.receive_json() == {"text": "elsewhere"}
            await clients[0].send_str("Zoë")
            assert [await client.receive_json() for client in clients] == [{"text": "Zoë"}] * 2
            for client in (*clients, other):
                await client.close()
            for count in range(40):
                async with session.ws_connect(f"ws://127.0.0.1:{ports[0]}/rooms/tea") as hasty:
                    for _ in range(count % 4):
                        await hasty.send_str("goodbye")

    async def watch(here: int, there: int) -> None:
        """A route that missed the close would keep uvicorn from stopping."""
        url = f"ws://127.0.0.1:{here}/prices/tea"
        async with asyncio.timeout(DEADLINE), aiohttp.ClientSession() as session, session.ws_connect(url) as client:
            assert await client.receive_str() == "unknown"
            fetch(there, "/prices/tea?price=4.50", "PUT")
            assert await client.receive_str() == "4.50"

    worker = host.start("-c", recipe("def make_invoice"))
    with uvicorn(host) as first, uvicorn(host) as second:
        wait_until_ready(first)
        wait_until_ready(second)
        asyncio.run(talk([first, second]))
        asyncio.run(watch(first, second))
        assert fetch(first, "/invoices/17", "POST") == (200, b'"invoice for 17"')
        assert worker.end(signal.SIGTERM) == -signal.SIGTERM


@pytest.mark.parametrize("min_hosts", ["1", "2"])
def test_an_outdated_host_waits_or_serves_its_old_price(host: Host, min_hosts: str) -> None:
    save_shop()
    addresses = {"old": new_address(), "new": new_address()}
    for age, address in addresses.items():
        host.set(GOSSIP_BIND=address, GOSSIP_MAP_FILE=age)
        with pool:
            pool.map["price/tea"] = age.encode()

    host.set(GOSSIP_SEEDS=",".join(addresses.values()), GOSSIP_MIN_HOSTS=min_hosts)
    host.set(GOSSIP_BIND=addresses["old"], GOSSIP_MAP_FILE="old")
    with uvicorn(host) as port:
        if min_hosts == "2":
            assert fetch(port, "/readyz") == fetch(port, "/prices/tea") == (503, b"")
        else:
            eventually(lambda: fetch(port, "/prices/tea") == (200, b'"old"'))
        host.set(GOSSIP_BIND=addresses["new"], GOSSIP_MAP_FILE="new")
        with pool:
            eventually(lambda: fetch(port, "/prices/tea") == (200, b'"new"'))
        assert fetch(port, "/prices/tea") == (200, b'"new"')


def test_the_background_worker_outlasts_an_outage(host: Host) -> None:
    first, second = new_address(), new_address()
    host.set(GOSSIP_SEEDS=f"{first},{second}", GOSSIP_MIN_HOSTS="2", GOSSIP_BIND=first)
    impatient = "from gossip._workers import connect, worker; connect.BLOCK_TIMEOUT = 0; worker.WARN_AFTER = 0.5\n"
    worker = host.start("-c", impatient + recipe("def make_invoice"))
    worker.says("min_hosts")

    host.set(GOSSIP_BIND=second)
    with pool:
        assert pool.call("invoice", b"17", timeout=DEADLINE).data == b"invoice for 17"


def test_the_test_does_not_see_the_development_server(host: Host) -> None:
    save_shop()
    with pool:
        host.script("with pool: pool.map['price/tea'] = b'1'").end()
        assert host.start("-c", recipe("def test_price") + "test_price()").end() == 0
        assert pool.map.copy() == {"price/tea": b"1"}


def test_a_cache_does_not_keep_an_overtaken_load(host: Host) -> None:
    export_map_file(host)

    def loads() -> Iterator[str]:
        writer.write("row", "new")
        yield from ("old", "new")

    database = Mock(load=Mock(side_effect=loads()))
    reader, writer = (defined_by("lru_cache", pool=pool, database=database) for _ in range(2))
    with pool:
        assert [reader.read("row") for _ in range(3)] == ["old", "new", "new"]
    database.store.assert_called_once_with("row", "new")


def test_a_user_is_online_until_the_last_connection_ends() -> None:
    async def main() -> None:
        async with aio.connect("shop") as shop:
            await shop.wait_for(1, timeout=DEADLINE)
            presence, sent = defined_by("def online", pool=shop, asyncio=asyncio), asyncio.Queue[object]()
            sending = asyncio.create_task(presence.send_users(SimpleNamespace(send_json=sent.put)))
            with presence.online("ann"):
                with presence.online("ann"), presence.online("a/b"):
                    assert await sent.get() == {"users": ["a/b", "ann"]}
                assert await sent.get() == {"users": ["ann"]}
            assert await sent.get() == {"users": []}
            sending.cancel()

    asyncio.run(asyncio.wait_for(main(), DEADLINE))


def test_a_script_fails_unless_its_flag_is_kept(host: Host) -> None:
    script = host.start("-c", recipe("payments"))
    assert script.end() == 1 and "WritesLostError" in script.output

    export_map_file(host)
    assert host.start("-c", recipe("payments")).end() == 0
    with pool:
        assert pool.map["payments"] == b"off"


def test_a_backup_replaces_newer_values(host: Host) -> None:
    export_map_file(host)
    dump, load = map(
        shlex.split, re.findall("(?m)^gossip map .*", (ROOT / "docs" / "operations/operations.md").read_text())
    )
    with pool:
        pool.map["payments"] = b"off"
        assert host.start("-m", *dump).end() == 0
        pool.map.update(payments=b"on", later=b"")

        assert host.start("-m", *load).end() == 0
        eventually(lambda: pool.map.copy() == {"payments": b"off", "later": b""})


@pytest.mark.slow
def test_the_variables_and_commands_of_the_checklist_work(host: Host) -> None:
    _, checklist, _, deployment, *_ = (ROOT / "docs/start/production.md").read_text().split("\n## ")
    checklist += deployment
    addresses = {name: new_address() for name in ("web1", "web2", "web3")}
    checklist = re.sub(r"(web\d)(:7946)?", lambda found: addresses[found[1]], checklist)
    (make_key,) = re.findall(r"`(\(umask .*?)`", checklist)
    subprocess.run(["sh", "-ec", make_key], check=True)
    for name in ("web1", "web2"):
        Path(name).mkdir()
        shutil.copy("shop.key", name)
        host.set(**dict(re.findall(r"(?m)^(GOSSIP_\w+)=(.*)", checklist.replace("/var/lib/shop", name))))
        host.set(GOSSIP_BIND=addresses[name], GOSSIP_NAME=name)
        host.start("-c", recipe("def make_invoice"))

    host.set(GOSSIP_NAME="script")
    with pool:
        pool.wait_for(lambda pool: len(pool.servers("invoice")) == 2, timeout=DEADLINE)
        assert pool.keyring.keys() and "gossip_pool_isolated" in pool.metrics()
    members, doctor = (host.start("-m", *line.split()) for line in re.findall("`(gossip .*?)`", checklist))
    assert (members.end(), doctor.end()) == (0, 0)
    assert "web1-" in members.output and "web2-" in members.output
