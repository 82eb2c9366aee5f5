"""The seed port reaches a worker that serves clients, on a busy host and in user namespaces."""

import os
import re
import shutil
import socket
import subprocess
import sys
import zlib
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

import pytest
from rig.evaluator import Evaluator
from support import DEADLINE, PACKAGE, eventually

from .hosts import new_address

pytestmark = [pytest.mark.slow, pytest.mark.skipif(sys.platform != "linux", reason="needs abstract Unix sockets")]

PORT = 18946
REFUSAL = "a process of another user asks for the seed port"
WORKER = """
import gossip, logging, os, resource
from contextlib import suppress

def use_all_files():
    resource.setrlimit(resource.RLIMIT_NOFILE, (256, 256))
    with suppress(OSError):
        while True:
            files.append(os.dup(2))

logging.basicConfig()
config, settings = gossip.connect_config("shop", bind_addr=hosts, bind_port=18946, **given)
node, files = gossip.Gossip(config), []
pool = node.register_pool(settings)
listener = role == "server" and node.listen_tcp()
node.start()
evaluate()
"""


class Worker(Evaluator):
    def holds_port(self) -> bool:
        return bool(self("node._core.holds_seed_port()"))


Start = Callable[..., Worker]


def new_host() -> str:
    return new_address().partition(":")[0]


def door(host: str) -> str:
    return f"\0gossip-seed-{host}:{PORT}-{zlib.crc32(b'shop'):08x}-ask"


def tickets(host: str, name: str) -> int:
    """The number of workers that are connected to the holder's door `ask` or `wait`."""
    sockets = Path("/proc/net/unix").read_text(errors="replace")
    return len(re.findall(rf" 0001 03 .*@gossip-seed-{host}:.*-{name}$", sockets, re.MULTILINE))


@pytest.fixture
def start() -> Start:
    environment = {name: value for name, value in os.environ.items() if not name.startswith("GOSSIP_")}
    environment["PYTHONPATH"] = str(PACKAGE / "src")
    # Some tests have workers of several users.
    environment["GOSSIP_KEY"] = "A" * 22 + "=="

    def start(role: str, *hosts: str, under: tuple[str, ...] = (), **settings: object) -> Worker:
        worker = Worker(f"role, hosts, given = {role, list(hosts), settings!r}{WORKER}", *under, env=environment)
        worker("None")
        return worker

    return start


def test_a_server_that_keeps_losing_the_race_keeps_asking(start: Start) -> None:
    """The test stands for idle workers, one of which has the port again whenever the server tries it."""
    host = new_host()
    with socket.create_server((host, PORT)), socket.socket(socket.AF_UNIX) as asked:
        asked.bind(door(host))
        asked.listen()
        asked.settimeout(DEADLINE)
        start("idle", host)
        server = start("server", host)

        for _ in range(20):
            asked.accept()[0].close()

    eventually(server.holds_port)
    assert "cannot open the seed port" not in server.log()


def test_a_server_that_cannot_bind_an_address_only_waits_until_it_can(start: Start) -> None:
    host, second = new_host(), new_host()
    holder = start("idle", host)
    with socket.create_server((second, PORT)):
        server = start("server", host, second)

        eventually(lambda: "cannot open the seed port" in server.log())
        eventually(lambda: (tickets(host, "ask"), tickets(host, "wait")) == (0, 1))
        assert holder.holds_port()

    eventually(server.holds_port)


@pytest.mark.parametrize("free", [0, 1])
def test_a_server_that_lacks_file_descriptors_only_waits_until_it_has_them(start: Start, free: int) -> None:
    # A watch that opens late would keep the only free file descriptor, and the server needs that one to wait at a door.
    holder = start("server", host := new_host(), crash_detection=False)
    server = start("server", host, crash_detection=False)
    eventually(lambda: tickets(host, "ask") == 1)
    server(f"use_all_files(), [os.close(files.pop()) for _ in range({free})]")

    holder("listener.close()")

    # A connection of the pool that was open a moment ago may have freed what the server lacked.
    eventually(lambda: (tickets(host, "ask"), tickets(host, "wait")) == (0, 1) or server.holds_port())
    server("[os.close(file) for file in files]")
    eventually(server.holds_port)


def test_a_holder_hears_a_request_that_came_while_it_had_no_file_descriptor(start: Start) -> None:
    holder = start("idle", host := new_host())
    eventually(lambda: door(host)[1:] in Path("/proc/net/unix").read_text(errors="replace"))
    holder("use_all_files()")
    with socket.socket(socket.AF_UNIX) as ticket:
        ticket.connect(door(host))
        ticket.settimeout(DEADLINE)
        # A round trip through the network threads.
        holder("pool.ping(pool.local_node)")

        holder("[os.close(file) for file in files]")

        with suppress(ConnectionResetError):
            assert ticket.recv(1) == b""


def as_user(user: int) -> tuple[str, ...]:
    """The capability lets it read the interpreter and the package, wherever they are."""
    ids = f"--reuid={user}", f"--regid={user}", "--clear-groups"
    return "setpriv", *ids, "--inh-caps=+dac_read_search", "--ambient-caps=+dac_read_search"


NOBODY_INSIDE = ("unshare", "--map-user=65534", "--map-group=65534")
OWN_PIDS = ("unshare", "--pid", "--kill-child")


@pytest.fixture
def namespaces() -> None:
    has_tools = os.getuid() == 0 and all(map(shutil.which, ["unshare", "nsenter", "setpriv"]))
    if not has_tools or subprocess.run([*NOBODY_INSIDE, "true"], check=False).returncode:
        pytest.skip("needs root and user namespaces")


@pytest.mark.usefixtures("namespaces")
@pytest.mark.parametrize("user", [1001, 65534])
@pytest.mark.parametrize("inside", [NOBODY_INSIDE, ("unshare", "--user")], ids=["nobody", "unmapped"])
def test_a_holder_in_a_user_namespace_refuses_unmapped_users(start: Start, inside: tuple[str, ...], user: int) -> None:
    holder = start("idle", host := new_host(), under=inside)
    server = start("server", host, under=as_user(user))

    eventually(lambda: REFUSAL in holder.log() or server.holds_port())

    assert holder.holds_port()


@pytest.mark.usefixtures("namespaces")
@pytest.mark.parametrize("pids", [(), OWN_PIDS], ids=["processes", "containers"])
def test_two_workers_of_nobody_hand_over_on_the_host(start: Start, pids: tuple[str, ...]) -> None:
    holder = start("idle", host := new_host(), under=(*pids, *as_user(65534)))

    eventually(start("server", host, under=(*pids, *as_user(65534))).holds_port)

    assert REFUSAL not in holder.log()


@pytest.mark.usefixtures("namespaces")
def test_two_workers_of_nobody_hand_over_in_one_user_namespace(start: Start) -> None:
    holder = start("idle", host := new_host(), under=NOBODY_INSIDE)
    beside = "nsenter", f"--target={holder.pid}", "--user", "--preserve-credentials"

    eventually(start("server", host, under=beside).holds_port)

    assert REFUSAL not in holder.log()
